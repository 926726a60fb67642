// Makes a service's state machine a replicated one, in which each client of a coordination server is an owner of its
// own (tickets.ts). A client that disconnects loses only its own locks; all clients lose theirs when the server leaves.
// In: committed commands, membership changes. Out: calls of the state machine, and the same for its followers.
//
// A command starts with the client's connection (u32) and the client's number for it (f64). Connection 0 is the replica
// itself, and has no number. A header without a command means that the connection has closed.

import { FieldReader, FieldWriter } from '../../codecs/fields.js'
import { pooledBytes } from '../../codecs/pooled-bytes.js'
import type { ReplicasChange, StateMachine } from '../../replication/machine/types.js'
import { type Owner, ownerKey } from './tickets.js'

/** Connection numbers take the place of process ids, which stay far below. */
export const FIRST_CONNECTION = 2 ** 31

export interface OwnedMachine<Result> {
  apply(command: Uint8Array, owner: Owner): Result
  /** Releases everything that these owners held. */
  left(owners: readonly Owner[]): void
  snapshot(): Uint8Array
  restore(snapshot: Uint8Array): void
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

export class ConnectedMachine<Result> implements StateMachine<Result | undefined> {
  readonly #machine: OwnedMachine<Result>
  readonly #follower: MachineFollower
  readonly #onRestored: () => void
  /** The open connections of each replica. */
  readonly #connections = new Map<string, Set<number>>()

  constructor(machine: OwnedMachine<Result>, follower: MachineFollower, onRestored: () => void) {
    this.#machine = machine
    this.#follower = follower
    this.#onRestored = onRestored
  }

  /** Returns undefined for the command that closes a connection. */
  apply(bytes: Uint8Array, replica: Owner): Result | undefined {
    const fields = new FieldReader(bytes)
    const connection = fields.u32()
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
    try {
      return this.#machine.apply(command, owner)
    } finally {
      this.#follower.applied(owner, number, command)
    }
  }

  /** Replicas that leave take their clients with them. */
  membersChanged({ left }: ReplicasChange): void {
    const owners = left.flatMap(replica => {
      const key = ownerKey(replica)
      const connections = [...(this.#connections.get(key) ?? [])]
      this.#connections.delete(key)
      return [replica, ...connections.map(connection => ({ nodeId: replica.nodeId, pid: connection }))]
    })
    this.#left(owners)
  }

  snapshot(): Uint8Array {
    const fields = new FieldWriter()
    fields.list([...this.#connections], ([replica, connections]) => {
      fields.text(replica)
      fields.list([...connections], connection => fields.u32(connection))
    })
    fields.raw(this.#machine.snapshot())
    return fields.finish()
  }

  restore(snapshot: Uint8Array): void {
    const fields = new FieldReader(snapshot)
    const readReplica = (): [string, number[]] => [fields.text(), fields.list(4, () => fields.u32())]
    const connections = fields.list(8, readReplica)
    this.#machine.restore(fields.rest())
    this.#connections.clear()
    for (const [replica, own] of connections) this.#connections.set(replica, new Set(own))
    this.#onRestored()
  }

  #left(owners: readonly Owner[]): void {
    this.#machine.left(owners)
    this.#follower.left(owners)
  }
}
