// Chooses among the histories that meet in a round, once for all services. In: the reports. Out: the winner, and its
// profile, which names the histories whose logs it replaces. The functions are pure, and use no wall clock.
//
// Of separately founded histories, the later restore of a backup wins, then the one with data, then the one on disks,
// then the longer running time. Locks, sessions, the availability manager and readiness checks are no data. The
// services of a history that loses to a restore stop with an error. If the restored node was only a spare host, the
// operator stops and empties it, restarts the others, and forces a recovery.

import type { LogContents } from '../consensus/log.js'
import { highestNumber, isViable, merged, missingNodes } from './histories.js'
import type { HistoryProfile, NodeReport, PrimaryHistory } from './records.js'

/** A profile names at most this many ancestors and defeated histories, the latest ones. */
const ROOTS_MAX = 32

export interface RankedHistory {
  readonly history: PrimaryHistory
  readonly profile: HistoryProfile
}

interface Candidate extends RankedHistory {
  /** Unknown is not empty, so this is true if only release 0.3.0 has stored the history. */
  readonly mayHaveData: boolean
  readonly isQuorate: boolean
  readonly isViable: boolean
  /** Another history has continued from all sessions that this one is known to have formed. */
  readonly isContinued: boolean
}

export function newProfile(root: number, isOfOlderRelease = false): HistoryProfile {
  return { root, origin: root, ageMs: 0, hasData: false, restoredAt: 0, isOfOlderRelease, ancestors: [], defeated: [] }
}

/** The profile of the history `root`, which continues another after a forced recovery or a move. */
export function descendantProfile({ history, profile }: RankedHistory, root: number): HistoryProfile {
  const ancestors = [...profile.ancestors, { root: history.root, number: highestNumber(history) }]
  return { ...profile, root, ancestors: ancestors.slice(-ROOTS_MAX) }
}

export function mergedContents(all: readonly LogContents[]): LogContents {
  return { hasData: all.some(each => each.hasData), restoredAt: Math.max(0, ...all.map(each => each.restoredAt)) }
}

/** All that these profiles know about one history. */
export function mergedProfile(profiles: readonly HistoryProfile[]): HistoryProfile {
  const first = profiles.find(({ root, origin }) => root !== origin) ?? profiles[0]!
  const defeated = [...new Set(profiles.flatMap(each => each.defeated))].slice(-ROOTS_MAX)
  const ancestors = new Map(profiles.flatMap(each => each.ancestors).map(each => [each.root, each]))
  return {
    root: first.root,
    origin: first.origin,
    ageMs: Math.max(...profiles.map(({ ageMs }) => ageMs)),
    ...mergedContents(profiles),
    isOfOlderRelease: profiles.some(({ isOfOlderRelease }) => isOfOlderRelease),
    ancestors: [...ancestors.values()].filter(({ root }) => !defeated.includes(root)).slice(-ROOTS_MAX),
    defeated,
  }
}

/** The winner, whose profile includes the outcome of this merge. Undefined if no report has a history. */
export function bestHistory(reports: readonly NodeReport[]): RankedHistory | undefined {
  const all = candidatesOf(reports)
  if (all.length < 2) return all[0]
  const isBetter = (a: Candidate, b: Candidate): number => compareRanks(rankOf(a, all), rankOf(b, all))
  const [winner, ...losers] = all.toSorted(isBetter)
  const { history, profile } = winner!
  // The eras and terms of the logs decide within one line of descent, unless it has forked.
  const isRival = (loser: Candidate): boolean =>
    loser.profile.origin !== profile.origin || (loser.history.era === history.era && !loser.isContinued)
  // Release 0.3.0 has not stored whether it has data. Between two of its histories, the logs keep deciding.
  const isWinnerUnknown = !reports.some(({ details }) => details.profile?.root === history.root)
  const isSpared = ({ profile }: Candidate): boolean => isWinnerUnknown && profile.isOfOlderRelease && profile.hasData
  const defeated = losers.filter(loser => isRival(loser) && !isSpared(loser) && isBetter(winner!, loser) < 0)
  const isShared = (root: number): boolean =>
    root === history.root || profile.ancestors.some(each => each.root === root)
  const rootsOf = ({ profile }: Candidate): readonly number[] => [
    ...profile.ancestors.map(({ root }) => root).filter(root => !isShared(root)),
    profile.root,
  ]
  // Only the loser may know of an earlier merge that was interrupted.
  // rule: defeat-outlasts-merge
  const earlier = losers.flatMap(loser => loser.profile.defeated).filter(root => !isShared(root))
  const absorbed = losers.flatMap(loser => (defeated.includes(loser) ? [] : rootsOf(loser)))
  const outcome = {
    ancestors: absorbed.filter(root => !isShared(root)).map(root => ({ root, number: 0 })),
    defeated: [...earlier, ...defeated.flatMap(rootsOf)],
  }
  return { history, profile: mergedProfile([profile, { ...profile, ...outcome }]) }
}

function candidatesOf(reports: readonly NodeReport[]): readonly Candidate[] {
  const histories = reports.flatMap(({ record }) => record.history ?? [])
  const profiles = reports.flatMap(({ details }) => details.profile ?? [])
  return [...new Set(histories.map(({ root }) => root))].map(root => {
    const history = merged(histories.filter(each => each.root === root))
    const known = profiles.filter(each => each.root === root)
    const profile = known.length > 0 ? mergedProfile(known) : newProfile(root, true)
    const isQuorate = missingNodes(history, reports).length === 0
    const ancestors = profiles.flatMap(each => each.ancestors).filter(each => each.root === root && each.number > 0)
    const isContinued = !isQuorate && ancestors.some(({ number }) => number >= (history.last?.number ?? 0))
    // Release 0.3.0 has not stored which history a forced recovery has replaced, so its era must keep deciding.
    const mayHaveData = profile.hasData || known.length === 0 || (profile.isOfOlderRelease && history.era > 0)
    // rule: abandoned-history-ranks-last
    const viable = isViable(history, reports)
    return { history, profile, mayHaveData, isQuorate, isViable: viable, isContinued }
  })
}

/** Ranks first the families of histories with one origin, and then the histories of one family. */
function rankOf(candidate: Candidate, all: readonly Candidate[]): readonly number[] {
  const family = all.filter(({ profile }) => profile.origin === candidate.profile.origin)
  const highest = (value: (each: Candidate) => number | boolean): number => Math.max(...family.map(value).map(Number))
  // rule: older-release-is-older
  const isOfOlderRelease = highest(({ profile }) => profile.isOfOlderRelease)
  const { history, profile, isViable, isQuorate, isContinued } = candidate
  // The attempt after a move has failed, and the disks have continued at their old ids.
  // rule: unformed-descendant-ranks-last
  const isVoid = profile.ancestors.some(
    ({ root, number }) =>
      history.last !== undefined &&
      history.last.number <= number &&
      family.some(
        each => each.history.root === root && each.history.era === history.era && each.isViable && !each.isContinued,
      ),
  )
  return [
    highest(each => each.isViable),
    // The logs of a restored cluster never give way to the old one.
    highest(each => /* rule: restored-history-wins */ each.profile.restoredAt),
    highest(each => /* rule: data-beats-unused-history */ each.mayHaveData),
    highest(each => each.history.founders.length > 0),
    isOfOlderRelease,
    // The running time before an upgrade is unknown.
    isOfOlderRelease ? highest(each => each.history.era) : 0,
    isOfOlderRelease ? highest(each => each.history.peak) : 0,
    highest(each => /* rule: older-history-wins */ each.profile.ageMs),
    history.era,
    // Suppose that 3 has left the primary, and has counted a second more. It must not block 1 and 2 when it returns
    // after they have moved.
    Number(isViable && !isVoid && /* rule: continued-history-ranks-last */ !isContinued),
    profile.ageMs,
    Number(isViable),
    Math.sign(history.founders.length),
    history.peak,
    Number(isQuorate),
    highestNumber(history),
    history.root,
  ]
}

/** Below 0 if `a` is the better rank. */
function compareRanks(a: readonly number[], b: readonly number[]): number {
  return b.map((value, i) => value - a[i]!).find(Boolean) ?? 0
}
