// Decides which log continues in a new term, if any may. In: the status reports and the membership. Out: the chosen
// log, or the reason for blocking. The function is pure and runs on every replica, and the winner sends OPEN.
//
//   1. Logs that must not continue stop competing: those that have diverged from a majority (conflicts.ts), have lost
//      a merge of primary components (../quorum/primary.ts), or belong to a superseded state (precedence.ts).
//   2. Among the replicas that still remember a log, the latest term wins, then the longest log, then the lowest id.
//   3. The quorum rules decide whether that log may continue (../quorum/rules.ts).
//   4. If no replica remembers a log, a leftover log or a new state starts (founding.ts).
//   5. A restored backup (restores.ts), a divergence or the primary component may still overrule the result.

import { HALF_OF_THE_DISKS } from '../quorum/disk.js'
import { chooseForPrimary, withinPrimary } from '../quorum/primary.js'
import type { ElectionVerdict } from '../quorum/rule.js'
import { compareAddresses, keepsState } from '../replica-id.js'
import { remembers, type StatusReport } from '../status/report.js'
import { compareTerms } from '../term.js'
import { majorityOf } from '../voters.js'
import { unlessDiverged, withoutOutvoted } from './conflicts.js'
import { chooseWithoutMemory } from './founding.js'
import {
  type Choice,
  type ChoiceInput,
  holdersOfLog,
  votersWithout,
  waitForSilent,
  waitOn,
  withBestLog,
} from './input.js'
import { withoutSuperseded } from './precedence.js'
import { unlessRestored } from './restores.js'

export function chooseLog(all: ChoiceInput): Choice {
  const input = { ...all, reports: withoutOutvoted(all.reports, all.conflicts) }
  const { primary } = input.rules
  if (primary === undefined) return unlessDiverged(chooseState(input), input)
  return withinPrimary(primary, input, unlessDiverged(chooseForPrimary(primary, input, chooseState), input))
}

function chooseState(all: ChoiceInput): Choice {
  const sorted = all.reports.toSorted((a, b) => compareAddresses(a.replica, b.replica))
  const input = { ...all, reports: withoutSuperseded(sorted, all.rules) }
  return unlessRestored(chooseRemembered(input), input)
}

function chooseRemembered(input: ChoiceInput): Choice {
  const { reports, rules, silent, isOverdue } = input
  const isRecovery = input.recovery !== undefined
  // rule: ignore-void-terms
  const competing = withoutVoidTerms(reports.filter(remembers))
  const latest = withBestLog(competing)
  if (latest === undefined) return chooseWithoutMemory(input)
  // A witness has no commands, so a full replica must win, and it needs the latest term. Otherwise, if 1 commits a
  // command with witness 3 and is partitioned, 2 and 3 would continue without the command. The log may be shorter than
  // the witness's, because it has every entry committed in that term. So if a command of 1 reaches only witness 3, 2
  // need not wait for 1.
  const isLatest = ({ log }: StatusReport): boolean =>
    isRecovery || /* rule: log-of-latest-term */ compareTerms(log.point.term, latest.log.point.term) === 0
  const best = withBestLog(competing.filter(report => keepsState(report.replica) && isLatest(report)))
  if (best === undefined && isRecovery) return chooseWithoutMemory(input)
  if (silent.length > 0 && !isOverdue) return waitForSilent(input)

  const quorumRules = rules.forElection(best ?? latest, input)
  let verdict: ElectionVerdict | undefined
  for (const rule of quorumRules) verdict ??= rule.verdictOn(best ?? latest, input)
  if (verdict?.kind === 'none') return verdict
  if (verdict?.kind === 'dispensable') return chooseWithoutMemory(input)

  if (best === undefined) {
    const missing = votersWithout(latest.log.voters, reports.filter(remembers))
    return silent.length > 0 ? waitForSilent(input) : waitOn('witness', missing)
  }
  const replacesDirectories = quorumRules.includes(HALF_OF_THE_DISKS)
  return { kind: 'log', best, holders: holdersOfLog(best, competing), loss: verdict?.loss, replacesDirectories }
}

/**
 * Drops witnesses that alone know of the latest term, if too few voters took part in it to commit anything. Otherwise
 * an OPEN that reaches only witness 3 before the ring fails would block all nodes forever.
 */
function withoutVoidTerms(reports: readonly StatusReport[]): readonly StatusReport[] {
  const latest = withBestLog(reports)
  if (latest === undefined || latest.log.votersMayChange) return reports
  const { voters, point } = latest.log
  const earlier = reports.filter(({ log }) => compareTerms(log.point.term, point.term) < 0)
  const isOnlyWitnessed = reports.every(report => earlier.includes(report) || !keepsState(report.replica))
  // Voters that are absent or have lost their state count as possible participants of that term.
  const isVoid = votersWithout(voters, earlier).length < majorityOf(voters)
  return isOnlyWitnessed && isVoid ? withoutVoidTerms(earlier) : reports
}
