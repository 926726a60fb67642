// Chooses a leftover log or an empty state, if no replica remembers one. No majority can overlap with a state that is
// unknown, so this waits for every node that may have one. Only a forced recovery or a takeover skips those waits.

import { keepsState } from '../replica-id.js'
import { hasDirectory, isBackup, type StatusReport, standsAs } from '../status/report.js'
import { majorityOf } from '../voters.js'
import {
  busyNonVoters,
  type Choice,
  type ChoiceInput,
  holdersOfLog,
  type NoChoice,
  reportingNodes,
  votersWithout,
  waitForSilent,
  waitOn,
  withBestLog,
} from './input.js'
import { unreadStorage } from './unread-directories.js'

export function chooseWithoutMemory(input: ChoiceInput): Choice {
  if (input.silent.length > 0) return waitForSilent(input)
  const full = input.reports.filter(({ replica }) => keepsState(replica))
  const restoredAt = Math.max(0, ...full.map(({ log }) => log.restoredAt))
  const leftovers = full.filter(({ log }) => log.point.length > 0 && log.restoredAt === restoredAt)
  const best = withBestLog(leftovers)
  const wait =
    input.recovery === undefined
      ? (waitForUnknownState(best, input) ?? waitForFounders(best, input) ?? waitForUnopened(best, input))
      : undefined
  if (wait !== undefined) return wait
  if (best !== undefined) return { kind: 'leftover', best, holders: holdersOfLog(best, leftovers) }
  // If the witness on the lowest node created the state, all replicas would wait for a state that it does not have.
  // rule: founder-holds-state
  const [founder] = full
  return founder === undefined ? waitOn('voters', input.voters) : { kind: 'new', best: founder }
}

/** Waits while a state may exist that no report shows. */
function waitForUnknownState(leftover: StatusReport | undefined, input: ChoiceInput): NoChoice | undefined {
  const { reports, nodes, configured, voters, isOverdue } = input
  // Without this rule, if 2 and 3 restart empty while 1 is partitioned with the state, they would create an empty one.
  // The state may also have moved to other voters since its start, so all nodes count.
  const missing = configured.filter(node => !nodes.includes(node))
  // rule: new-state-needs-all-nodes
  if (missing.length > 0) return waitOn('nodes', missing)

  // Without this rule, a single voter with a damaged file would start empty. Only a majority of intact directories
  // shows that there was no state.
  const damaged = reports.filter(report => standsAs(report, 'damaged'))
  const intact = reports.filter(report => hasDirectory(report) && !damaged.includes(report))
  const mayHaveLost = voters.length - votersWithout(voters, intact).length < majorityOf(voters)
  // rule: damaged-directory-blocks-new-state
  if (damaged.length > 0 && mayHaveLost) return waitOn('replaced', reportingNodes(damaged))

  const unread = unreadStorage(input, leftover === undefined)
  return unread && waitOn(isOverdue ? unread.kind : 'answers', unread.nodes)
}

/** Waits for the replicas that should see the state start. */
function waitForFounders(leftover: StatusReport | undefined, input: ChoiceInput): NoChoice | undefined {
  const isRestored = leftover !== undefined && isBackup(leftover.log)
  const voters = leftover === undefined || isRestored ? input.voters : leftover.log.voters
  const absent = votersWithout(voters, input.reports)
  // A replica that misses the start cannot prove later that it never held the state. Suppose that 1 created a state
  // alone, sent it to 2, and restarted. With new replicas on 3, 4 and 5, all would wait although nothing was committed.
  // rule: new-state-needs-voters
  if (absent.length > 0) {
    if (!input.isOverdue) return waitOn('answers', absent)
    // The backup may have been restored on the absent voters too.
    if (voters.length - absent.length < majorityOf(voters) || isRestored) return waitOn('voters', absent)
    if (input.waitsForVoters) return waitOn('answers', absent)
  }
  // A restored backup would replace a non-voter's state anyway.
  const busy = isRestored ? [] : busyNonVoters(input, voters)
  return busy.length > 0 ? waitOn('answers', busy) : undefined
}

/** Waits for the hosts that may store the state of an application, and have not opened it yet. */
function waitForUnopened(leftover: StatusReport | undefined, input: ChoiceInput): NoChoice | undefined {
  const { configured, voters, reports, storingNodes, isOnDisk } = input
  const absent = votersWithout(configured, reports)
  if (absent.length === 0 || storingNodes === undefined) return undefined
  const storing = storingNodes()
  if (storing === undefined) return waitOn('answers', absent)
  const unread = absent.filter(node => storing.likely.includes(node))
  // Without this rule, if a backup is restored on 1 and the applications of 2 and 3 start first, they would serve an
  // empty state.
  // rule: stored-application-blocks-new-state
  if (unread.length > 0) return { kind: 'none', blockingReason: { kind: 'unread', nodes: unread, stored: 'likely' } }
  if (leftover !== undefined || !isOnDisk) return undefined
  const nodes = absent.filter(node => voters.includes(node) && !storing.known.includes(node))
  // A daemon does not know the directories of its clients. Without this rule, if 2 and 3 have lost theirs and start
  // before the client of 1, they would serve an empty state.
  // rule: unreported-host-blocks-new-state
  if (nodes.length > 0) return { kind: 'none', blockingReason: { kind: 'unread', nodes, stored: 'unknown' } }
  return undefined
}
