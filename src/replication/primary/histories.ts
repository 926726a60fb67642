// What the reports of one round know about each history, and which of its sessions they have a quorum of. The functions
// are pure.

import type { FormerHosts } from '../consensus/context.js'
import { formerSelves, identitiesIn } from './identities.js'
import type { NodeReport, PrimaryHistory, PrimarySession } from './records.js'

type Members = PrimarySession['members']

/** All that these records know about one history. */
export function merged(histories: readonly PrimaryHistory[]): PrimaryHistory {
  const byNumber = (a: PrimarySession, b: PrimarySession): number => a.number - b.number
  const last = histories
    .flatMap(each => each.last ?? [])
    .sort(byNumber)
    .at(-1)
  const later = histories.flatMap(({ ambiguous }) => ambiguous).filter(({ number }) => number > (last?.number ?? 0))
  return {
    ...histories[0]!,
    peak: Math.max(...histories.map(({ peak }) => peak)),
    founders: histories.find(({ founders }) => founders.length > 0)?.founders ?? [],
    last,
    ambiguous: [...new Map(later.sort(byNumber).map(session => [membersKey(session.members), session])).values()],
  }
}

/** Empty if the reports have a quorum of every session that may be the latest primary. */
export function missingNodes(history: PrimaryHistory, reports: readonly NodeReport[]): readonly number[] {
  const missing = sessionsOf(history).flatMap(session => {
    const absent = lackingNodes(history, session, reports)
    return hasQuorum(session, absent) ? [] : absent
  })
  return [...new Set(missing)].sort((a, b) => a - b)
}

function lackingNodes(
  history: PrimaryHistory,
  session: PrimarySession,
  reports: readonly NodeReport[],
): readonly number[] {
  // rule: abandoned-history-does-not-count
  const forgetful = formerMembers(history, session, reports)
  return [...absentNodes(session.members, reports), ...forgetful]
}

/**
 * Like `missingNodes`, but a session may also have all its members present, some of them at new node ids. Those must
 * include a quorum that can store the next attempt.
 */
export function missingBesideMoves(history: PrimaryHistory, reports: readonly NodeReport[]): readonly number[] {
  const storing = reports.filter(({ canStore }) => canStore)
  const missing = sessionsOf(history).flatMap(session => {
    if (hasQuorum(session, lackingNodes(history, session, storing))) return []
    const lackingAmong = (some: readonly NodeReport[]): readonly number[] =>
      lackingNodes(history, session, asMembersOf(session.members, some))
    // rule: moved-disk-needs-all-members
    const absent = lackingAmong(reports)
    const othersOf = (node: number): readonly number[] =>
      session.members.map(({ nodeId }) => nodeId).filter(other => other !== node)
    const copied = lackingAmong(onlyFrom('same host', reports)).filter(node => hasQuorum(session, othersOf(node)))
    const inNewHosts = lackingAmong(onlyFrom('same or unknown host', reports))
    // Suppose that 1 of the primary 1, 2 is partitioned, and continues. If its clone starts beside 2, all members seem
    // to be present.
    // rule: one-clone-makes-no-second-primary
    if (copied.length > 0 && inNewHosts.every(node => copied.includes(node))) return copied
    return absent.length > 0 || hasQuorum(session, lackingAmong(storing)) ? absent : lackingAmong(storing)
  })
  return [...new Set(missing)].sort((a, b) => a - b)
}

function onlyFrom(hosts: FormerHosts, reports: readonly NodeReport[]): readonly NodeReport[] {
  return reports.map(({ details, ...report }) => ({
    ...report,
    details: details && { ...details, identities: identitiesIn(hosts, details.identities) },
  }))
}

/** Each report under the latest of its identities that is one of these members. A disk stands for one member only. */
export function asMembersOf(members: Members, reports: readonly NodeReport[]): readonly NodeReport[] {
  return reports.map(report => {
    const { nodeId, record, details } = report
    const selves = [{ nodeId, recordId: record.id }, ...formerSelves(record.id, details?.identities ?? [])]
    const self = selves.find(a => members.some(b => a.nodeId === b.nodeId && a.recordId === b.recordId))
    return self === undefined ? report : { ...report, nodeId: self.nodeId, record: { ...record, id: self.recordId } }
  })
}

/** False if the members that have not given up the history are no quorum. */
export function isViable(history: PrimaryHistory, reports: readonly NodeReport[]): boolean {
  return sessionsOf(history).every(session => hasQuorum(session, formerMembers(history, session, reports)))
}

function sessionsOf({ last, ambiguous }: PrimaryHistory): readonly PrimarySession[] {
  return last === undefined ? ambiguous : [last].concat(/* rule: ambiguous-attempts-count */ ambiguous)
}

function hasQuorum({ members }: PrimarySession, absent: readonly number[]): boolean {
  // rule: half-needs-tie-breaker
  const hasTieBreaker = !absent.includes(members[0]!.nodeId)
  // rule: primary-needs-majority
  return 2 * absent.length < members.length + Number(hasTieBreaker)
}

/** The members whose record is not among the reports. */
export function absentNodes(members: Members, reports: readonly NodeReport[]): readonly number[] {
  return members.flatMap(({ nodeId, recordId }) =>
    reports.some(each => each.nodeId === nodeId && /* rule: new-record-does-not-count */ each.record.id === recordId)
      ? []
      : nodeId,
  )
}

/** The members that have since given up this history, and with it the attempts that they knew. */
function formerMembers(
  { root }: PrimaryHistory,
  { number, members }: PrimarySession,
  reports: readonly NodeReport[],
): readonly number[] {
  const gone = reports.filter(({ record }) =>
    record.abandoned.some(each => each.root === root && each.number >= number),
  )
  const others = absentNodes(members, gone)
  return members.map(({ nodeId }) => nodeId).filter(node => !others.includes(node))
}

export function highestNumber({ last, ambiguous }: PrimaryHistory): number {
  return Math.max(last?.number ?? 0, ...ambiguous.map(({ number }) => number))
}

export function membersKey(members: Members | undefined): string {
  return JSON.stringify(members)
}
