// The cluster-wide list of group members, identical on every node. "Record order" means sorted by node id, then by
// process id (spec: services 2.6). In: joins and leaves. Out: lists in record order.

import type { KnownGroup } from './groups.js'

export interface MemberRecord<Listener> {
  readonly nodeId: number
  readonly pid: number
  readonly group: KnownGroup<Listener>
  /** The last synchronisation round in which the member's node reported it. */
  confirmedIn: number
}

export class MemberRecords<Listener> {
  /** All member records in insertion order, which breaks ties between records with the same node id and pid. */
  readonly #inserted = new Set<MemberRecord<Listener>>()
  /**
   * Each group's records, sorted by node id and pid. With one list per group, the cost of a join or leave does not
   * depend on other groups.
   */
  readonly #byGroup = new Map<KnownGroup<Listener>, MemberRecord<Listener>[]>()
  #sorted: readonly MemberRecord<Listener>[] | undefined

  /** All member records, sorted by node id and pid. The result is valid only until the next change. */
  get all(): readonly MemberRecord<Listener>[] {
    this.#sorted ??= [...this.#inserted].sort((a, b) => a.nodeId - b.nodeId || a.pid - b.pid)
    return this.#sorted
  }

  of(group: KnownGroup<Listener>): MemberRecord<Listener>[] {
    // rule: member-order
    return [...(this.#byGroup.get(group) ?? [])]
  }

  find(nodeId: number, pid: number, group: KnownGroup<Listener>): MemberRecord<Listener> | undefined {
    const list = this.#byGroup.get(group)
    const record = list?.[lowerBound(list, nodeId, pid)]
    return record?.nodeId === nodeId && record.pid === pid ? record : undefined
  }

  /** Adds a new member, after any existing records of the same process. */
  insert(nodeId: number, pid: number, group: KnownGroup<Listener>): MemberRecord<Listener> {
    const record: MemberRecord<Listener> = { nodeId, pid, group, confirmedIn: 0 }
    const list = this.#byGroup.get(group) ?? []
    this.#byGroup.set(group, list)
    list.splice(lowerBound(list, nodeId, pid), 0, record)
    this.#inserted.add(record)
    this.#sorted = undefined
    group.membersByNode.set(nodeId, (group.membersByNode.get(nodeId) ?? 0) + 1)
    return record
  }

  /** Removes a record, which must exist. */
  remove(record: MemberRecord<Listener>): void {
    const { nodeId, pid, group } = record
    const list = this.#byGroup.get(group)!
    list.splice(lowerBound(list, nodeId, pid), 1)
    if (list.length === 0) this.#byGroup.delete(group)
    this.#inserted.delete(record)
    this.#sorted = undefined
    const members = group.membersByNode.get(nodeId)! - 1
    if (members > 0) group.membersByNode.set(nodeId, members)
    else group.membersByNode.delete(nodeId)
  }
}

function lowerBound<Listener>(list: readonly MemberRecord<Listener>[], nodeId: number, pid: number): number {
  let low = 0
  let high = list.length
  while (low < high) {
    const middle = (low + high) >>> 1
    const record = list[middle]!
    if (record.nodeId < nodeId || (record.nodeId === nodeId && record.pid < pid)) low = middle + 1
    else high = middle
  }
  return low
}
