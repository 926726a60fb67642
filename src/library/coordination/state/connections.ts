// Makes a service's state machine a replicated one, in which each client of a coordination server is an owner of its
// own (tickets.ts). A client that disconnects loses only its own locks; all clients lose theirs when the server leaves.
// In: committed commands, membership changes. Out: calls of the state machine, and the same for its followers.
//
// A command starts with the client's connection (u32) and the client's number for it (f64). Connection 0 is the replica
// itself, and has no number. A header without a command means that the connection has closed.
//
// The rules of feature level 2 are applied here, before a command reaches the state machine and its followers. Clients
// of an older release therefore compute the same results from the commands and snapshots that they receive.

import { listOf, recordOf, U53 } from '../../codecs/codecs.js'
import { checkRead, FieldReader, FieldWriter } from '../../codecs/fields.js'
import { pooledBytes } from '../../codecs/pooled-bytes.js'
import type { ReplicasChange, StateMachine } from '../../replication/machine/types.js'
import { encodeGateCommand, GATE_STATE, type GateCommand, type GatedLocks, GrantGate, OPEN_GATE } from './grant-gate.js'
import { checkStateSize, STATE_BYTES_MAX, type StateSize } from './size-limit.js'
import { type Owner, ownerKey } from './tickets.js'

/** Connection numbers take the place of process ids, which stay far below. */
export const FIRST_CONNECTION = 2 ** 31
/** In the place of a connection: a command of the grant gate, which followers do not get. */
const GATE_CONNECTION = 1
const DURABLE_LEVEL = 2
/** A snapshot that starts with this number has an extension. No list of replicas is that long. */
const EXTENDED = 0xffff_ffff
/** The replicated state of feature level 2, which followers do not get. */
const EXTENSION = recordOf({ gate: GATE_STATE, retained: listOf(recordOf({ id: U53, since: U53 })) })

export interface OwnedMachine<Result> {
  apply(command: Uint8Array, owner: Owner): Result
  /** Releases everything that these owners held. */
  left(owners: readonly Owner[]): void
  snapshot(): Uint8Array
  restore(snapshot: Uint8Array): void
  /** Prepares the state of a backup for a new cluster: all owners leave, and counters continue above `floorMicros`. */
  prepareRestore?(floorMicros: number): void
  /**
   * The state continues with these replicas after all earlier ones have stopped, and their owners have left. Returns
   * true if the call has changed the state.
   */
  restarted?(replicas: readonly Owner[]): boolean
  /** True for a command that stores no data, such as opening a handle. It does not make its side win a merge. */
  isBookkeeping?(command: Uint8Array): boolean
  /** Present if the size limit applies. */
  readonly stored?: StateSize
  /** Present in lock services. */
  readonly gated?: GatedLocks
  /**
   * When retention times began, in microseconds, by the id of what is retained. It is kept here for state machines
   * whose snapshots cannot tell. It affects only local timers, so replicas may differ in it.
   */
  readonly retainedSince?: Map<number, number>
}

export interface MachineFollower {
  /** `number` is the client's number for the command, or 0 for a command of a replica. */
  applied(owner: Owner, number: number, command: Uint8Array): void
  left(owners: readonly Owner[]): void
}

/** A command of the replica itself. */
export function directCommand(command: Uint8Array): Uint8Array {
  const bytes = pooledBytes(4 + command.length)
  bytes.set(command, 4)
  return bytes
}

export function connectionCommand(connection: number, number: number, command: Uint8Array): Uint8Array {
  const fields = new FieldWriter(12 + command.length)
  fields.u32(connection)
  fields.u53(number)
  fields.raw(command)
  return fields.finish()
}

export function connectionEndCommand(connection: number): Uint8Array {
  return connectionCommand(connection, 0, new Uint8Array())
}

export function gateCommand(command: GateCommand): Uint8Array {
  const fields = new FieldWriter()
  fields.u32(GATE_CONNECTION)
  fields.raw(encodeGateCommand(command))
  return fields.finish()
}

/**
 * Turns a snapshot of a ConnectedMachine from a backup into the first one of a new cluster. `machine` is an unused
 * state machine of the service. Throws a RangeError for a malformed snapshot.
 */
export function restoredSnapshot(
  machine: OwnedMachine<unknown>,
  snapshot: Uint8Array,
  floorMicros: number,
): Uint8Array {
  const connected = new ConnectedMachine(machine, { applied: () => {}, left: () => {} }, () => {})
  connected.featureLevelChanged(DURABLE_LEVEL)
  connected.restore(snapshot)
  connected.prepareRestore(floorMicros)
  return connected.snapshot()
}

export class ConnectedMachine<Result> implements StateMachine<Result | undefined> {
  /** Undefined for a service without locks. */
  readonly gate: GrantGate | undefined
  readonly #machine: OwnedMachine<Result>
  readonly #follower: MachineFollower
  readonly #onReplaced: () => void
  readonly #limitBytes: number
  /** The open connections of each replica. */
  readonly #connections = new Map<string, Set<number>>()
  #level = 1

  /** `onReplaced`: the state has changed other than by a command or a departure, so followers need a snapshot. */
  constructor(
    machine: OwnedMachine<Result>,
    follower: MachineFollower,
    onReplaced: () => void,
    limitBytes = STATE_BYTES_MAX,
  ) {
    this.gate = machine.gated && new GrantGate(machine.gated)
    this.#machine = machine
    this.#follower = follower
    this.#onReplaced = onReplaced
    this.#limitBytes = limitBytes
  }

  featureLevelChanged(level: number): void {
    this.#level = level
  }

  isBookkeeping(bytes: Uint8Array): boolean {
    const fields = new FieldReader(bytes)
    const connection = fields.u32()
    if (connection === GATE_CONNECTION) return true
    if (connection !== 0) fields.u53()
    const command = fields.rest()
    return command.length === 0 || (this.#machine.isBookkeeping?.(command) ?? false)
  }

  /** Returns undefined for commands of the gate, and for the command that closes a connection. */
  apply(bytes: Uint8Array, replica: Owner): Result | undefined {
    const fields = new FieldReader(bytes)
    const connection = fields.u32()
    if (connection === GATE_CONNECTION) {
      this.gate?.apply(fields.rest())
      return undefined
    }
    const number = connection === 0 ? 0 : fields.u53()
    const command = fields.rest()
    const owner = { nodeId: replica.nodeId, pid: connection === 0 ? replica.pid : connection }
    if (connection !== 0) {
      if (!fields.isWhole) throw new RangeError('the command contradicts itself')
      const connections = this.#connections.get(ownerKey(replica)) ?? new Set()
      this.#connections.set(ownerKey(replica), connections)
      if (command.length === 0) {
        connections.delete(connection)
        this.#left([owner])
        return undefined
      }
      connections.add(connection)
    }
    // rule: rules-begin-at-switch
    const admitted = this.#level < DURABLE_LEVEL ? command : this.#admit(command)
    try {
      return this.#machine.apply(admitted, owner)
    } finally {
      this.#follower.applied(owner, number, admitted)
      this.gate?.review()
    }
  }

  /** Throws on every replica alike if the command is refused. */
  #admit(command: Uint8Array): Uint8Array {
    const { stored } = this.#machine
    // rule: size-limit
    if (stored !== undefined) checkStateSize(stored, command, this.#limitBytes)
    return this.gate?.admit(command) ?? command
  }

  /** Replicas that leave take their clients with them. */
  membersChanged({ members, left, joined }: ReplicasChange): void {
    // No replica has stayed: the state is new, or all nodes have stopped.
    const isRestart = this.#level >= DURABLE_LEVEL && joined.length > 0 && joined.length === members.length
    // First, so that the departures grant no lock.
    // rule: restart-pauses-grants
    if (isRestart) this.recovered()
    const owners = left.flatMap(replica => {
      const key = ownerKey(replica)
      const connections = [...(this.#connections.get(key) ?? [])]
      this.#connections.delete(key)
      return [replica, ...connections.map(connection => ({ nodeId: replica.nodeId, pid: connection }))]
    })
    this.#left(owners)
    if (isRestart && this.#machine.restarted?.(members)) this.#onReplaced()
  }

  recovered(): void {
    if (this.gate === undefined) return
    this.gate.recover()
    this.#onReplaced()
  }

  /** See `restoredSnapshot`. */
  prepareRestore(floorMicros: number): void {
    this.#connections.clear()
    // rule: restore-recovers-gate
    this.gate?.recover()
    this.#machine.prepareRestore?.(floorMicros)
  }

  snapshot(): Uint8Array {
    const fields = new FieldWriter()
    if (this.#level >= DURABLE_LEVEL) {
      const retained = Array.from(this.#machine.retainedSince ?? [], ([id, since]) => ({ id, since }))
      fields.u32(EXTENDED)
      EXTENSION.write(fields, { gate: this.gate?.state ?? OPEN_GATE, retained })
    }
    fields.list([...this.#connections], ([replica, connections]) => {
      fields.text(replica)
      fields.list([...connections], connection => fields.u32(connection))
    })
    fields.raw(this.#machine.snapshot())
    return fields.finish()
  }

  restore(snapshot: Uint8Array): void {
    const isExtended = new FieldReader(snapshot).u32() === EXTENDED
    const fields = new FieldReader(isExtended ? snapshot.subarray(4) : snapshot)
    const { gate, retained } = isExtended ? EXTENSION.read(fields) : { gate: OPEN_GATE, retained: [] }
    const readReplica = (): [string, number[]] => [fields.text(), fields.list(4, () => fields.u32())]
    const connections = fields.list(8, readReplica)
    const state = fields.rest()
    checkRead(fields)
    this.#machine.restore(state)
    for (const { id, since } of retained) this.#machine.retainedSince?.set(id, since)
    this.#connections.clear()
    for (const [replica, own] of connections) this.#connections.set(replica, new Set(own))
    if (this.gate !== undefined) this.gate.state = gate
    this.#onReplaced()
  }

  #left(owners: readonly Owner[]): void {
    this.#machine.left(owners)
    this.#follower.left(owners)
  }
}
