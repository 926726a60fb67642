// A service's state machine as a replica runs it, with one client of the coordination server that follows it. Every
// step asserts that the client's copy, which knows nothing of the gate or the size limit, has the same state.

import assert from 'node:assert/strict'
import type { GateCommand } from '../../../src/coordination/fencing/grant-gate.js'
import { ConnectedMachine } from '../../../src/coordination/state-machine/connections.js'
import {
  controlCommand,
  directCommand,
  gateCommand,
  stampedCommand,
} from '../../../src/coordination/state-machine/envelope.js'
import type { OwnedMachine } from '../../../src/coordination/state-machine/owned-machine.js'
import { V0_1_LEVEL } from '../../../src/replication/consensus/feature-rules.js'

/** An output that ignores every call. */
export const IGNORED: never = new Proxy({}, { get: () => () => {} }) as never

/** The availability manager's snapshot is JSON, in which the order of keys does not matter. */
function comparable(snapshot: Uint8Array): unknown {
  const text = new TextDecoder().decode(snapshot)
  return text.startsWith('{') ? JSON.parse(text) : snapshot
}

export class ServedMachine<Machine extends OwnedMachine<unknown>> {
  readonly table: Machine
  readonly connected: ConnectedMachine<unknown>
  readonly #create: () => Machine
  readonly #copy: Machine
  #pid = 100

  constructor(create: () => Machine, { level = V0_1_LEVEL, limitBytes }: { level?: number; limitBytes?: number } = {}) {
    this.#create = create
    this.table = create()
    const copy = create()
    this.#copy = copy
    this.connected = new ConnectedMachine(
      this.table,
      {
        applied: (owner, _, command) => copy.apply(command, owner),
        left: owners => copy.left(owners),
        levelChanged: to => copy.featureLevelChanged?.(to),
        advanced: micros => copy.advance?.(micros),
      },
      () => copy.restore(this.table.snapshot()),
      limitBytes,
    )
    this.connected.featureLevelChanged(level)
  }

  apply(command: Uint8Array, nodeId = 1): ReturnType<Machine['apply']> {
    try {
      return this.connected.apply(directCommand(command), { nodeId, pid: this.#pid }) as ReturnType<Machine['apply']>
    } finally {
      this.#compare()
    }
  }

  /** Sets the service time. */
  advance(micros: number): void {
    const command = stampedCommand({ reading: micros, timeOfDay: micros }, controlCommand({ kind: 'tell', ids: [] }))
    this.connected.apply(command, { nodeId: 1, pid: this.#pid })
  }

  gate(command: GateCommand): void {
    this.connected.apply(gateCommand(command), { nodeId: 1, pid: this.#pid })
  }

  /** The replica of that node leaves, and the others stay. */
  leave(nodeId: number): void {
    const members = this.#replicas().filter(replica => replica.nodeId !== nodeId)
    this.connected.membersChanged({ members, left: [{ nodeId, pid: this.#pid }], joined: [] })
    this.#compare()
  }

  /** All nodes stop, and continue from a snapshot. */
  restartAll(): void {
    this.connected.restore(this.connected.snapshot().slice())
    const left = this.#replicas()
    this.#pid++
    this.connected.membersChanged({ members: this.#replicas(), left, joined: this.#replicas() })
    this.#compare()
  }

  /** A new cluster from a backup of this one. */
  restored(floorMicros: number): ServedMachine<Machine> {
    const next = new ServedMachine(this.#create)
    const offline = new ConnectedMachine(this.#create(), { applied: () => {}, left: () => {} }, () => {})
    offline.featureLevelChanged(4)
    offline.restore(this.connected.snapshot())
    offline.prepareRestore(floorMicros)
    next.connected.restore(offline.snapshot())
    return next
  }

  #replicas(): readonly { nodeId: number; pid: number }[] {
    return [1, 2, 3].map(nodeId => ({ nodeId, pid: this.#pid }))
  }

  /** The size must not depend on how a replica got its state. */
  #compare(): void {
    const snapshot = this.table.snapshot()
    assert.deepEqual(comparable(this.#copy.snapshot()), comparable(snapshot))
    const late = this.#create()
    late.restore(snapshot)
    assert.equal(late.stored?.bytes, this.table.stored?.bytes)
    assert.equal(late.stored?.overhead?.bytes, this.table.stored?.overhead?.bytes)
  }
}
