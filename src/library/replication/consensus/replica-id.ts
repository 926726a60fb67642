// Who is who among replicas. A process group knows its members by node and process; a process that was killed and comes
// back may have both numbers again, so each replica also has a random incarnation.

import type { FieldReader, FieldWriter } from '../../codecs/fields.js'

export interface ReplicaAddress {
  readonly nodeId: number
  readonly pid: number
}

export interface ReplicaId extends ReplicaAddress {
  readonly incarnation: number
}

export const REPLICA_ID_BYTES = 12

/**
 * Incarnations from here on are those of witnesses: they follow the log and vote, and have neither the state nor the
 * bytes of commands.
 */
export const FIRST_WITNESS = 2 ** 31

export function keepsState({ incarnation }: Pick<ReplicaId, 'incarnation'>): boolean {
  return incarnation < FIRST_WITNESS
}

/** Names nobody. */
export const NO_REPLICA: ReplicaId = { nodeId: 0, pid: 0, incarnation: 0 }

/** In the order of the group. */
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
