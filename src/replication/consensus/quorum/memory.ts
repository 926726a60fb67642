// The quorum in memory. An entry is committed when the holders of its term are on a majority of the voters, so an
// election needs a report from a voter of every majority. Only a replica that has never lost its memory can speak for
// its node. One that is sure replaces them all, because no majority has formed without it.

import {
  busyNonVoters,
  type ChoiceInput,
  type NoChoice,
  reportingNodes,
  votersWithout,
  waitForVoters,
} from '../election/input.js'
import { isDispensable } from '../election/precedence.js'
import type { ReplicaAddress } from '../replica-id.js'
import { assures, remembers, type StatusReport, standsAs } from '../status/report.js'
import { sameFingerprint, sameLog } from '../term.js'
import { blockingOf, majorityOf } from '../voters.js'
import type { CommitQuorum, ElectionQuorum, ElectionVerdict } from './rule.js'

type Shortage = { readonly kind: 'voters' | 'memory'; readonly nodes: readonly number[] }

/** Every log needs this for its commits. A log without disks elects by it too. */
export const MEMORY_QUORUM: ElectionQuorum & CommitQuorum = {
  commitLimit(log, { group }) {
    // rule: commit-needs-majority
    if (!group.isQuorate(log.voters)) return undefined
    return log.point.length
  },

  verdictOn(best, input) {
    const logs = input.reports.filter(remembers)
    // Logs from before a forced recovery have an earlier era, and are no rivals.
    const rivals = logs.filter(
      ({ log }) => !sameFingerprint(log.stateId, best.log.stateId) && log.point.term.era === best.log.point.term.era,
    )
    if (rivals.length > 0 && !input.rules.allowsMerges)
      return waitForVoters('states', reportingNodes(rivals), best, input)
    const shortage = shortageOf(best, input.reports)
    if (shortage === undefined) return undefined
    // A service need not wait for a state that has no writes. Otherwise, after two voters are killed, the cluster's
    // first lock would need a forced recovery.
    const mayStartAgain = shortage.kind === 'memory' && input.rules.isService
    if (mayStartAgain && /* rule: restart-unused-state */ logs.every(({ replica, log }) => isDispensable(log, replica)))
      return { kind: 'dispensable' }
    return waitForVoters(shortage.kind, shortage.nodes, best, input)
  },
}

/** For locks, which commit in memory although they have disks. If too few remember them, the disks continue. */
export const MEMORY_OR_DISKS: ElectionQuorum = {
  verdictOn(best, input) {
    const shortage = shortageOf(best, input.reports)
    return shortage && (waitForLateReports(shortage, best, input) ?? FORGOTTEN)
  },
}

/** For the switch to disks. If too few remember the last commits in memory, the disks of all voters continue. */
export const MEMORY_OR_ALL_DISKS: ElectionQuorum = {
  verdictOn(best, input) {
    const shortage = shortageOf(best, input.reports)
    if (shortage === undefined) return undefined
    const areAllPresent = votersWithout(best.log.voters, input.reports).length === 0
    const verdict = areAllPresent ? FORGOTTEN : waitForVoters(shortage.kind, shortage.nodes, best, input)
    return waitForLateReports(shortage, best, input) ?? verdict
  },
}

const FORGOTTEN: ElectionVerdict = { kind: 'loss', loss: 'forgotten commits' }

/** The voters that are missing, if an entry that was committed in memory may be missing from the best log. */
function shortageOf(best: StatusReport, reports: readonly StatusReport[]): Shortage | undefined {
  const { stateId, voters, point } = best.log
  // Without this rule, 1 would open terms alone in a partition, and later win over 2 and 3.
  // rule: majority-of-voters
  const majority = majorityOf(voters)
  const absent = votersWithout(voters, reports)
  if (voters.length - absent.length < majority) return { kind: 'voters', nodes: absent }

  const ofState = reports.filter(({ log }) => sameFingerprint(log.stateId, stateId))
  // A replica that has lost its memory does not count. Otherwise, if 1 and 2 commit a command while 3 is down, and 2
  // restarts empty, 2 and 3 would be a majority without the command. The same holds for a witness that has restarted.
  // rule: restarted-replicas-abstain
  const knowing = ofState.filter(report => standsAs(report, 'continuous') || standsAs(report, 'newcomer'))
  if (knowing.some(report => assures(report, 'isSure'))) return undefined
  // The commit index on disk lags, so another replica with the same log may know that a change is committed.
  const votersMayChange =
    best.log.votersMayChange &&
    !ofState.some(report => remembers(report) && !report.log.votersMayChange && sameLog(report.log.point, point))
  // Half of an even number of voters overlaps every majority of them, but not every majority of the next list.
  const needed = votersMayChange ? majority : blockingOf(voters)
  const forgetful = votersWithout(voters, knowing)
  return voters.length - forgetful.length < needed ? { kind: 'memory', nodes: forgetful } : undefined
}

/** A replica that is only late may still have the state in memory, and then nothing is lost. */
function waitForLateReports({ nodes }: Shortage, best: StatusReport, input: ChoiceInput): NoChoice | undefined {
  const among = (replicas: readonly ReplicaAddress[]): readonly number[] =>
    nodes.filter(node => replicas.some(({ nodeId }) => nodeId === node))
  // In a rolling restart, a slow member may be the only one that has not restarted yet.
  const slow = input.waitsForVoters ? among(input.silent) : []
  // rule: recovery-waits-for-slow-member
  if (slow.length > 0) return waitForVoters('answers', slow, best, input)
  const busy = [...among(input.busy), ...busyNonVoters(input, best.log.voters)]
  // rule: recovery-waits-for-busy-replica
  if (busy.length > 0) return waitForVoters('answers', busy, best, input)
  return undefined
}
