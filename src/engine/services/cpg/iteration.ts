// Orders the members of all process groups for listing by tools (spec: services 2.9). In: member records, sorted by
// node id and pid. Out: entries in listing order.

import { sameName } from './groups.js'

export const CpgIteration = { NAME_ONLY: 1, ONE_GROUP: 2, ALL: 3 } as const
export type CpgIterationType = (typeof CpgIteration)[keyof typeof CpgIteration]

export interface CpgIterationEntry {
  readonly group: Uint8Array
  /** The member's node id. Like `pid`, it is 0 if only group names were requested. */
  readonly nodeId: number
  readonly pid: number
}

/**
 * Orders entries for listing: groups in reverse order of first appearance, and within each group its first member
 * followed by the others in reverse. With ONE_GROUP, only the members of `group` are listed.
 */
export function iterationOrder(
  records: readonly CpgIterationEntry[],
  type: CpgIterationType,
  group?: Uint8Array,
): CpgIterationEntry[] {
  const groups = new Map<string, CpgIterationEntry[]>()
  for (const record of records) {
    if (type === CpgIteration.ONE_GROUP && !(group !== undefined && sameName(record.group, group))) continue
    const name = String.fromCharCode(...record.group)
    const known = groups.get(name)
    if (known === undefined) {
      groups.set(name, [type === CpgIteration.NAME_ONLY ? { group: record.group, nodeId: 0, pid: 0 } : record])
    } else if (type !== CpgIteration.NAME_ONLY) known.push(record)
  }
  const list: CpgIterationEntry[] = []
  for (const members of [...groups.values()].reverse()) {
    list.push(members[0]!)
    for (let i = members.length - 1; i > 0; i--) list.push(members[i]!)
  }
  return list
}
