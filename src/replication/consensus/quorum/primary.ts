// The primary component (../../primary/voting.ts). The log stays an ordinary majority log whose voters follow the
// members of the primary, so the rules of memory and disk make its elections overlap its commits. This rule only adds
// conditions: terms open and commit inside the primary, and all logs keep the same side after a merge.

import type { PrimaryView } from '../context.js'
import { withoutDefeated } from '../election/defeated-logs.js'
import { type Choice, type ChoiceInput, votersWithout, waitOn } from '../election/input.js'
import { withMovedDirectories } from '../election/moved-directories.js'
import { hasDirectory, type StatusReport } from '../status/report.js'
import type { PartitionArbiter } from './rule.js'

export const PRIMARY_COMPONENT: PartitionArbiter = {
  mayCommit(_, { isInPrimary, lineage }) {
    // The term may have opened at an earlier feature level.
    return isInPrimary !== false && !lineage.isDefeated
  },

  commitLimit(log, facts) {
    return PRIMARY_COMPONENT.mayCommit(log, facts) ? log.point.length : undefined
  },
}

/** Applies the outcome of merges and the moves of disks to the reports, and lets `choose` decide among them. */
export function chooseForPrimary(
  primary: PrimaryView,
  input: ChoiceInput,
  choose: (input: ChoiceInput) => Choice,
): Choice {
  const among = (reports: readonly StatusReport[]): Choice =>
    choose({ ...input, reports: input.recovery === undefined ? withMovedDirectories(reports, primary) : reports })
  // rule: primary-chooses-for-all-logs
  const reports = withoutDefeated(input.reports, primary)
  const choice = among(reports)
  if (choice.kind !== 'new' || reports === input.reports || withinPrimary(primary, input, choice) !== choice)
    return choice
  // A defeated log is better than an empty one, but only the winner's founders can tell that it has none.
  const hasFounders = primary.founders.length > 0
  const heard = hasFounders ? input.reports.filter(hasDirectory) : input.reports
  const unheard = votersWithout(hasFounders ? primary.founders : primary.members, heard)
  // Otherwise the replica of a new node could join first, and acknowledge writes that the winner's log replaces.
  // rule: defeated-log-waits-for-founders
  const nodes = input.recovery === 'forced' ? [] : unheard
  return nodes.length === 0 ? among(input.reports) : waitOn(input.isOverdue ? 'nodes' : 'answers', nodes)
}

/** Returns `choice` if the primary component permits it. */
export function withinPrimary(primary: PrimaryView, input: ChoiceInput, choice: Choice): Choice {
  const { isInPrimary, excluded } = input
  if (isInPrimary === false) return waitOn('quorum', primary.missing)
  if (isInPrimary === undefined) return choice.kind === 'none' ? choice : waitOn('answers', primary.missing)
  if (input.recovery === 'forced') return choice
  // Later members of the primary cannot tell whether there is a state.
  // rule: new-state-needs-founders
  const absent = choice.kind === 'new' ? primary.absentFounders : []
  // Without directories, the frozen servers of 1 and 2 may have the only state while their agents vote.
  // rule: new-state-needs-frozen-replicas
  const frozen = choice.kind === 'new' || choice.kind === 'leftover' ? excluded : []
  const nodes = [...new Set([...absent, ...frozen])]
  return nodes.length === 0 ? choice : waitOn('nodes', nodes)
}
