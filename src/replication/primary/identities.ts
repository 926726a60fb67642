// The identities under which a node's disk has voted. A disk at a new node id may be a clone, so it takes a new
// identity there: its record and its directories get ids that no session or log knows yet. In: stored ids, and
// identities. Out: the ids that the other nodes see.

import type { FormerHosts } from '../consensus/context.js'
import type { ReplicaId } from '../consensus/replica-id.js'
import type { NodeIdentity, PrimaryRecord, PrimarySession } from './records.js'

/** A disk that has moved more often without a primary forgets the oldest identity that no session has. */
const IDENTITIES_MAX = 16

/** The same function also recovers the stored id. */
export function saltedId(id: number, { salt }: Pick<NodeIdentity, 'salt'>): number {
  return (id ^ salt) >>> 0
}

export function saltedDirectoryId(stored: ReplicaId, identity: Omit<NodeIdentity, 'hardware'>): ReplicaId {
  return { nodeId: identity.nodeId, pid: stored.pid, incarnation: saltedId(stored.incarnation, identity) }
}

/** The identities that the disk had in those hosts. In another host, its original may still run. */
export function identitiesIn(hosts: FormerHosts, identities: readonly NodeIdentity[]): readonly NodeIdentity[] {
  const current = identities.at(-1)
  return identities.filter(each => {
    if (each === current || hosts === 'any host') return true
    // rule: unknown-host-proves-nothing
    if (each.hardware === 0 || current!.hardware === 0) return hosts === 'same or unknown host'
    return each.hardware === current!.hardware
  })
}

/** The members that a record has been under its earlier identities, the latest first. */
export function formerSelves(recordId: number, identities: readonly NodeIdentity[]): PrimarySession['members'] {
  return identities
    .slice(0, -1)
    .map(each => ({ nodeId: each.nodeId, recordId: saltedId(saltedId(recordId, identities.at(-1)!), each) }))
    .reverse()
}

/** The same for a directory. */
export function formerDirectoryIds(directoryId: ReplicaId, identities: readonly NodeIdentity[]): readonly ReplicaId[] {
  return identities
    .slice(0, -1)
    .map(each => saltedDirectoryId(saltedDirectoryId(directoryId, identities.at(-1)!), each))
}

/** The identities of a disk that starts as `next.nodeId`, the current one last. `record` has the stored id. */
export function identitiesAt(
  next: NodeIdentity,
  identities: readonly NodeIdentity[],
  { id, history }: PrimaryRecord,
): readonly NodeIdentity[] {
  if (identities.at(-1)?.nodeId === next.nodeId) return identities
  const members = [history?.last ?? [], history?.ambiguous ?? []].flat().flatMap(({ members }) => members)
  const isMember = (each: NodeIdentity): boolean =>
    members.some(({ nodeId, recordId }) => nodeId === each.nodeId && recordId === saltedId(id, each))
  const latest = identities.findLast(isMember)
  // It has voted nowhere else meanwhile.
  if (latest?.nodeId === next.nodeId) return [...identities.filter(each => each !== latest), latest]
  const oldest =
    identities.length < IDENTITIES_MAX ? undefined : (identities.find(each => !isMember(each)) ?? identities[0])
  return [...identities.filter(each => each !== oldest), next]
}
