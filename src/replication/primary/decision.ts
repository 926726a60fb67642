// The rules of dynamic linear voting (Yeger Lotem, Keidar and Dolev, 1997). In: the reports of one round. Out: whether
// these nodes are the primary component, and the next session to attempt. The functions are pure, so all nodes with
// the same reports decide alike.

import { highestNumber, membersKey, merged, missingBesideMoves, missingNodes } from './histories.js'
import { bestHistory, descendantProfile, newProfile } from './ranking.js'
import type { HistoryProfile, NodeReport, PrimaryHistory, PrimaryRecord, PrimarySession } from './records.js'

/** A record fits into one page. It gives up a history only in a merge, a forced recovery, or a move of its quorum. */
const ABANDONED_MAX = 16

export interface PrimaryDecision {
  /** It includes `attempt`. Undefined if no node has a history, and none may start one. */
  readonly history: PrimaryHistory | undefined
  /** Defined with `history`. */
  readonly profile: HistoryProfile | undefined
  readonly isQuorate: boolean
  /** The nodes that the sessions without a quorum lack. */
  readonly missing: readonly number[]
  readonly attempt?: PrimarySession
}

/** `root` names a new history, if one starts. */
export function decidePrimary(reports: readonly NodeReport[], root: number): PrimaryDecision {
  const best = bestHistory(reports)
  const { history: known, profile } = best ?? {}
  const storing = reports.filter(({ canStore }) => canStore)
  let missing = known === undefined ? [] : missingNodes(known, reports)
  if (known !== undefined && missing.length === 0) {
    const members = missingNodes(known, storing).length === 0 ? membersOf(known, storing) : []
    const isSettled = known.ambiguous.length === 0 && membersKey(members) === membersKey(known.last?.members)
    return members.length === 0 || isSettled
      ? { history: known, profile, isQuorate: true, missing }
      : attempt(known, profile!, members, storing)
  }
  if (best !== undefined) {
    const lacking = missingBesideMoves(best.history, reports)
    const members = lacking.length === 0 ? membersOf(best.history, storing) : []
    // If the moved disks are clones, the originals may have continued. A root of its own lets a merge choose then.
    if (members.length > 0) return attempt({ ...best.history, root }, descendantProfile(best, root), members, storing)
    if (lacking.length > 0 && reports.some(({ details }) => details.identities.length > 1)) missing = lacking
  }
  const refusal = { history: known, profile, isQuorate: false, missing }
  // A new history would run beside the one in that folder, as soon as its node starts from there.
  // rule: other-folder-allows-no-new-history
  if (reports.some(({ hasOtherFolder }) => hasOtherFolder)) return refusal
  // A recovery continues the winner, so it would replace the data of the node that asks for it.
  const wouldLoseData = ({ record, details }: NodeReport): boolean =>
    record.history !== undefined &&
    /* rule: recovery-keeps-own-data */ details.profile?.hasData === true &&
    details.profile.origin !== profile?.origin
  const isForced = reports.some(report => report.forcesRecovery && !wouldLoseData(report))
  const hasLostRecord = reports.some(({ isDurable, mayHaveRecord }) => isDurable && mayHaveRecord)
  // Otherwise 3 could restart in a partition, and serve alone.
  // rule: restarted-node-founds-nothing
  const mayFound = known === undefined && !hasLostRecord && storing.some(({ mayHaveRecord }) => !mayHaveRecord)
  const era = known === undefined ? 0 : known.era + 1
  const first: PrimaryHistory = { root, era, peak: 0, founders: [], last: undefined, ambiguous: [] }
  const members = mayFound || isForced ? membersOf(first, storing) : []
  if (members.length === 0) return refusal
  return attempt(first, best === undefined ? newProfile(root) : descendantProfile(best, root), members, storing)
}

function attempt(
  history: PrimaryHistory,
  profile: HistoryProfile,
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
  return { history: next, profile, isQuorate: true, missing: [], attempt: session }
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
