// The rules of dynamic linear voting (Yeger Lotem, Keidar and Dolev, 1997). In: the reports of one round. Out: whether
// these nodes are the primary component, and the next session to attempt. The functions are pure, so all nodes with
// the same reports decide alike.

import type { PrimaryHistory, PrimaryRecord, PrimaryReport, PrimarySession } from './records.js'

/** A record fits into one page. It gives up a history only in a merge of two clusters, or in a forced recovery. */
const ABANDONED_MAX = 16

export interface NodeReport extends PrimaryReport {
  readonly nodeId: number
}

export interface PrimaryDecision {
  /** It includes `attempt`. Undefined if no node has a history, and none may start one. */
  readonly history: PrimaryHistory | undefined
  readonly isQuorate: boolean
  /** The nodes that the sessions without a quorum lack. */
  readonly missing: readonly number[]
  readonly attempt?: PrimarySession
}

/** `root` names a new history, if one starts. */
export function decidePrimary(reports: readonly NodeReport[], root: number): PrimaryDecision {
  const known = bestHistory(reports)
  const missing = known === undefined ? [] : missingNodes(known, reports)
  const storing = reports.filter(({ canStore }) => canStore)
  if (known !== undefined && missing.length === 0) {
    const members = missingNodes(known, storing).length === 0 ? membersOf(known, storing) : []
    const isSettled = known.ambiguous.length === 0 && keyOf(members) === keyOf(known.last?.members)
    return members.length === 0 || isSettled
      ? { history: known, isQuorate: true, missing }
      : attempt(known, members, storing)
  }
  // A new history would run beside the one in that folder, as soon as its node starts from there.
  // rule: other-folder-allows-no-new-history
  if (reports.some(({ hasOtherFolder }) => hasOtherFolder)) return { history: known, isQuorate: false, missing }
  const isForced = reports.some(({ forcesRecovery }) => forcesRecovery)
  const hasLostRecord = reports.some(({ isDurable, mayHaveRecord }) => isDurable && mayHaveRecord)
  // rule: restarted-node-founds-nothing
  const mayFound = known === undefined && !hasLostRecord && storing.some(({ mayHaveRecord }) => !mayHaveRecord)
  const era = known === undefined ? 0 : known.era + 1
  const first: PrimaryHistory = { root, era, peak: 0, founders: [], last: undefined, ambiguous: [] }
  const members = mayFound || isForced ? membersOf(first, storing) : []
  return members.length > 0 ? attempt(first, members, storing) : { history: known, isQuorate: false, missing }
}

function attempt(
  history: PrimaryHistory,
  members: PrimarySession['members'],
  reports: readonly NodeReport[],
): PrimaryDecision {
  // rule: attempt-has-highest-number
  const number = highestNumber(history) + 1
  const session = { number, members }
  const isFirstOnDisks = history.founders.length === 0 && reports.some(({ isDurable }) => isDurable)
  const founders = isFirstOnDisks ? members : history.founders
  const next = merged([
    { ...history, founders },
    { ...history, peak: members.length, ambiguous: [session] },
  ])
  return { history: next, isQuorate: true, missing: [], attempt: session }
}

/** Among independent histories, a node that has started alone never outranks a cluster, or even a part of it. */
function bestHistory(reports: readonly NodeReport[]): PrimaryHistory | undefined {
  const all = reports.flatMap(({ record }) => record.history ?? [])
  const ranked = [...new Set(all.map(({ root }) => root))].map(root => {
    const history = merged(all.filter(each => each.root === root))
    const isQuorate = missingNodes(history, reports).length === 0
    // rule: abandoned-history-ranks-last
    const isViable = sessionsOf(history).every(session => hasQuorum(session, formerMembers(history, session, reports)))
    // rule: larger-history-wins
    const size = history.peak
    return {
      history,
      rank: [
        history.era,
        Number(isViable),
        Math.sign(history.founders.length),
        size,
        Number(isQuorate),
        highestNumber(history),
        root,
      ],
    }
  })
  return ranked.sort((a, b) => b.rank.map((value, i) => value - a.rank[i]!).find(Boolean) ?? 0)[0]?.history
}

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
    ambiguous: [...new Map(later.sort(byNumber).map(session => [keyOf(session.members), session])).values()],
  }
}

/** Empty if the reports have a quorum of every session that may be the latest primary. */
function missingNodes(history: PrimaryHistory, reports: readonly NodeReport[]): readonly number[] {
  const missing = sessionsOf(history).flatMap(session => {
    // rule: abandoned-history-does-not-count
    const forgetful = formerMembers(history, session, reports)
    const absent = [...absentNodes(session.members, reports), ...forgetful]
    return hasQuorum(session, absent) ? [] : absent
  })
  return [...new Set(missing)].sort((a, b) => a - b)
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
export function absentNodes(members: PrimarySession['members'], reports: readonly NodeReport[]): readonly number[] {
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

/** One record for each node that stays. Once a node has its record on disk, only such nodes are members. */
function membersOf({ founders, last }: PrimaryHistory, reports: readonly NodeReport[]): PrimarySession['members'] {
  const needsDisk = founders.length > 0 || reports.some(({ isDurable }) => isDurable)
  const nodes = [...new Set(reports.map(({ nodeId }) => nodeId))].sort((a, b) => a - b)
  return nodes.flatMap(nodeId => {
    const own = reports.filter(report => report.nodeId === nodeId)
    // rule: leaver-resigns
    if (own.some(({ isLeaving, hasDirectory }) => isLeaving && (hasDirectory || !needsDisk))) return []
    const ids = own.filter(({ isDurable }) => isDurable || !needsDisk).map(({ record }) => record.id)
    const recordId = ids.find(id => last?.members.some(member => member.recordId === id)) ?? ids[0]
    return recordId === undefined ? [] : { nodeId, recordId }
  })
}

/** The record after a decision. Only a quorum may replace its history by another. */
export function recordAfter(record: PrimaryRecord, { history, isQuorate }: PrimaryDecision): PrimaryRecord {
  const own = record.history
  if (history === undefined) return record
  if (own === undefined) return { ...record, history }
  if (own.root === history.root) return { ...record, history: merged([history, own]) }
  if (!isQuorate) return record
  const others = record.abandoned.filter(({ root }) => root !== history.root)
  return {
    ...record,
    history,
    abandoned: [...others, { root: own.root, number: highestNumber(own) }].slice(-ABANDONED_MAX),
  }
}

function highestNumber({ last, ambiguous }: PrimaryHistory): number {
  return Math.max(last?.number ?? 0, ...ambiguous.map(({ number }) => number))
}

function keyOf(members: PrimarySession['members'] | undefined): string {
  return JSON.stringify(members)
}
