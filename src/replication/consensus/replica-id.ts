// The identity of a replica. A process group identifies its members by node id and process id. A restarted process may
// get both again, so each replica also has a random incarnation. In a container, the process id is always the same, so
// the commands of a new process would otherwise be mistaken for those of the old one.

import type { FieldReader, FieldWriter } from '../../connection/codecs/fields.js'

export interface ReplicaAddress {
  readonly nodeId: number
  readonly pid: number
}

export interface ReplicaId extends ReplicaAddress {
  readonly incarnation: number
}

export const REPLICA_ID_BYTES = 12

/**
 * Incarnations from this number up belong to witnesses, which follow the log and vote, but keep neither the state nor
 * command payloads.
 */
export const FIRST_WITNESS = 2 ** 31

export function keepsState({ incarnation }: Pick<ReplicaId, 'incarnation'>): boolean {
  return incarnation < FIRST_WITNESS
}

/** A placeholder id that matches no replica. */
export const NO_REPLICA: ReplicaId = { nodeId: 0, pid: 0, incarnation: 0 }

/** Orders replicas by node id, then by process id. */
export function compareAddresses(a: ReplicaAddress, b: ReplicaAddress): number {
  return a.nodeId - b.nodeId || a.pid - b.pid
}

export function addressKey({ nodeId, pid }: ReplicaAddress): string {
  return `${nodeId}:${pid}`
}

export function sameReplica(a: ReplicaId, b: ReplicaId): boolean {
  return a.nodeId === b.nodeId && a.pid === b.pid && a.incarnation === b.incarnation
}

/** One number for each replica: its incarnation, and the low bits of its address. */
export function replicaNumber({ incarnation, nodeId, pid }: ReplicaId): number {
  // rule: incarnation-in-replica-number
  return incarnation * 0x200000 + ((nodeId ^ pid) & 0x1fffff)
}

export function writeReplicaId(fields: FieldWriter, id: ReplicaId): void {
  fields.u32(id.nodeId)
  fields.u32(id.pid)
  fields.u32(id.incarnation)
}

export function readReplicaId(fields: FieldReader): ReplicaId {
  return { nodeId: fields.u32(), pid: fields.u32(), incarnation: fields.u32() }
}
