// Turns member records into the address lists of membership events.

import type { LocalConnection } from './connection.js'
import { compareNames, type KnownGroup } from './groups.js'
import type { MemberRecord } from './records.js'
import { type CpgAddress, CpgReason, type CpgReasonCode } from './types.js'

export type LocalGroup = KnownGroup<LocalConnection>
export type LocalRecord = MemberRecord<LocalConnection>

export function address(record: LocalRecord, reason: CpgReasonCode): CpgAddress {
  return { nodeId: record.nodeId, pid: record.pid, reason }
}

export function reasonOf(reason: number): CpgReasonCode {
  return reason <= CpgReason.PROCDOWN ? (reason as CpgReasonCode) : CpgReason.UNDEFINED
}

export function addressesByGroup(
  records: readonly LocalRecord[],
  reason: CpgReasonCode,
): Map<LocalGroup, CpgAddress[]> {
  const byGroup = new Map<LocalGroup, CpgAddress[]>()
  for (const record of records) {
    const list = byGroup.get(record.group)
    if (list === undefined) byGroup.set(record.group, [address(record, reason)])
    else list.push(address(record, reason))
  }
  return byGroup
}

export function inNameOrder(byGroup: ReadonlyMap<LocalGroup, unknown>): LocalGroup[] {
  return [...byGroup.keys()].sort((a, b) => compareNames(a.name, b.name))
}
