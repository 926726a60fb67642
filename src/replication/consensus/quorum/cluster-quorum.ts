// The cluster's quorum, with which a minority of the voters may take over. Entries are committed only on a quorate
// ring. A replica that is in sync has been on every quorate ring since its last commit, so nothing was committed
// without it. An election needs such a replica, or else every voter, because any of them may have continued alone.
// If both sides of a partition have quorum, nothing overlaps, and ../election/precedence.ts decides their merge.

import { type ChoiceInput, holdersOfLog, votersWithout, waitOn } from '../election/input.js'
import { withoutReadDirectory } from '../election/unread-directories.js'
import { hasRule } from '../feature-rules.js'
import type { ReadonlyLog } from '../log.js'
import { assures, hasDirectory, isDurableLog, remembers, type StatusReport } from '../status/report.js'
import type { ElectionQuorum, PartitionArbiter } from './rule.js'

export const CLUSTER_QUORUM: ElectionQuorum & PartitionArbiter = {
  mayCommit(log, { isQuorate }) {
    // Older replicas commit without the cluster's quorum, so it applies only above the base level.
    return isQuorate || !hasRule(log.features.level, 'clusterQuorum')
  },

  commitLimit(log, facts) {
    // rule: commit-needs-cluster-quorum
    if (!CLUSTER_QUORUM.mayCommit(log, facts)) return undefined
    // Even locks store a takeover first. Otherwise 1 could take over, grant a lock and lose power. 2 would find no
    // trace of that on the disk of 1, continue with its own log, and repeat the fencing token.
    // rule: takeover-of-locks-waits-for-disk
    if (hasPendingTakeover(log) && facts.group.storedLength(log.voters, log.directoryIds) < log.votersAt)
      return undefined
    return log.point.length
  },

  verdictOn(best, input) {
    const { reports, isQuorate, recovery } = input
    const { log } = best
    if (!isQuorate) return waitOn('quorum', [])
    // The server of 1 is down, and a client there is in sync. If it took over alone, it would acknowledge writes of a
    // durable state from its memory, and lose them in a restart.
    // rule: takeover-needs-directory
    if (recovery === 'takeover' && isDurableLog(log) && !hasVotingDirectory(best, input))
      return waitOn('unread', withoutReadDirectory(log.voters, reports))
    if (recovery !== undefined || reports.some(report => assures(report, 'isInSync'))) return undefined
    // A majority is not enough here. For example, 1 of three has the quorum device's vote, writes and dies. 2 and 3 get
    // the quorum, and would continue without the write.
    const absent = votersWithout(log.voters, reports)
    // rule: out-of-sync-needs-all-voters
    if (absent.length > 0) return waitOn('voters', absent)
    // The same would happen if a client on 1 reported in place of its server: only the directory of 1 shows its
    // takeover.
    const unread = isDurableLog(log) ? withoutReadDirectory(log.voters, reports) : []
    // rule: out-of-sync-needs-all-directories
    if (unread.length > 0) return waitOn('unread', unread)
    return undefined
  },
}

/** True if a node that could vote after a takeover has a directory: a configured voter, or a holder of the log. */
function hasVotingDirectory(best: StatusReport, { reports, voters }: ChoiceInput): boolean {
  const nodes = [...voters, ...holdersOfLog(best, reports.filter(remembers)).map(({ nodeId }) => nodeId)]
  return reports.some(report => hasDirectory(report) && nodes.includes(report.replica.nodeId))
}

/** True while a durable log has a takeover that is not known to be committed. */
export function hasPendingTakeover({ isDurable, votersAt, directoryIdsAt, committed }: ReadonlyLog): boolean {
  // Only a change of the state id sets the voters and the directories in one entry.
  return isDurable && votersAt > committed && votersAt === directoryIdsAt
}
