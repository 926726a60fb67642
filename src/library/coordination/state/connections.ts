// Programs for which a replica acts, as owners of their own (tickets.ts): a lock of one program is not freed with
// another one, and all are when their replica goes. In: commands with the program that they come from, replicas that
// have left. Out: calls of a service's machine, and word of them, so that programs can follow the state without being
// replicas.
//
// A command begins with the connection of its program, u32, and the number that the program gave it, f64. Connection 0
// is the replica itself, and has no number. A connection without a command has ended.

import { FieldReader, FieldWriter } from '../../codecs/fields.js'
import { pooledBytes } from '../../codecs/pooled-bytes.js'
import { type Owner, ownerKey } from './tickets.js'

/** Connections are owners in place of processes, whose ids stay far below. */
export const FIRST_CONNECTION = 2 ** 31

export interface OwnedMachine<Result> {
  apply(command: Uint8Array, owner: Owner): Result
  /** These owners have gone. */
  left(owners: readonly Owner[]): void
  snapshot(): Uint8Array
  restore(snapshot: Uint8Array): void
}

export interface MachineFollower {
  /** `number`: that of the program, if it is one that a replica acts for. */
  applied(owner: Owner, number: number, command: Uint8Array): void
  left(owners: readonly Owner[]): void
}

/** Of the replica itself. */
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

export class ConnectedMachine<Result> {
  readonly #machine: OwnedMachine<Result>
  readonly #follower: MachineFollower
  /** Connections by replica. */
  readonly #connections = new Map<string, Set<number>>()

  constructor(machine: OwnedMachine<Result>, follower: MachineFollower) {
    this.#machine = machine
    this.#follower = follower
  }

  /** Undefined for the end of a connection. */
  apply(bytes: Uint8Array, replica: Owner): Result | undefined {
    const fields = new FieldReader(bytes)
    const connection = fields.u32()
    if (connection === 0) return this.#apply(replica, 0, fields.rest())
    const number = fields.u53()
    const command = fields.rest()
    if (!fields.isWhole) throw new RangeError('the command contradicts itself')
    const owner = { nodeId: replica.nodeId, pid: connection }
    const connections = this.#connections.get(ownerKey(replica)) ?? new Set()
    this.#connections.set(ownerKey(replica), connections)
    if (command.length === 0) {
      connections.delete(connection)
      this.#left([owner])
      return undefined
    }
    connections.add(connection)
    return this.#apply(owner, number, command)
  }

  /** These replicas have gone, with the programs for which they acted. */
  left(replicas: readonly Owner[]): void {
    const owners = replicas.flatMap(replica => {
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
  }

  #apply(owner: Owner, number: number, command: Uint8Array): Result {
    try {
      return this.#machine.apply(command, owner)
    } finally {
      this.#follower.applied(owner, number, command)
    }
  }

  #left(owners: readonly Owner[]): void {
    this.#machine.left(owners)
    this.#follower.left(owners)
  }
}
