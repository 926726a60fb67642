// Lets a log continue whose voters have moved to other node ids, so that too few are left to record the moves. A moved
// directory looks like a clone, so it votes only if the directories of all voters are present. In: the status reports,
// and the former ids of their directories. Out: the same reports, with the voters under their new ids.
//
// Each disk keeps its votes, so every majority of the renamed voters is a majority of the old ones.

import type { FormerHosts, PrimaryView, ReplicaContext } from '../context.js'
import { NO_REPLICA, type ReplicaId, sameReplica } from '../replica-id.js'
import { reportedLog } from '../status/codec.js'
import { hasDirectory, type ReportedLog, remembers, type StatusReport } from '../status/report.js'
import { compareLogs } from '../term.js'
import { countVoters, majorityOf } from '../voters.js'

type CurrentIdOf = (recorded: ReplicaId, hosts: FormerHosts) => ReplicaId | undefined

export function withMovedDirectories(reports: readonly StatusReport[], primary: PrimaryView): readonly StatusReport[] {
  const currentIdOf = currentIdsAmong(reports, primary)
  return reports.map(report => (remembers(report) ? { ...report, log: renamed(report.log, currentIdOf) } : report))
}

/** True if only an election can record the moves, as when a change of voters from before them has taken effect. */
export function needsElectionForMoves({ group, kernel }: ReplicaContext, primary: PrimaryView): boolean {
  const log = reportedLog(kernel.log)
  const reports = group.members.flatMap(member => group.reportOf(member) ?? []).map(report => ({ ...report, log }))
  return renamed(log, currentIdsAmong(reports, primary)).hasMoved === true
}

function currentIdsAmong(reports: readonly StatusReport[], primary: PrimaryView): CurrentIdOf {
  // Of two clones, the one with the better log stands in.
  const present = reports
    .filter(hasDirectory)
    .sort((a, b) => compareLogs(b.log.point, a.log.point))
    .map(({ directoryId }) => directoryId)
  const findOn = (recorded: ReplicaId, hosts: FormerHosts): ReplicaId | undefined =>
    present.find(id => primary.formerIdsOf(id, hosts).some(former => sameReplica(former, recorded)))
  return (recorded, hosts) =>
    present.find(id => sameReplica(id, recorded)) ?? findOn(recorded, 'same host') ?? findOn(recorded, hosts)
}

function renamed(log: ReportedLog, currentIdOf: CurrentIdOf): ReportedLog {
  const { voters, directoryIds } = log
  const recorded = directoryIds.filter(({ nodeId }) => voters.includes(nodeId))
  const current = new Map(recorded.map(id => [id.nodeId, currentIdOf(id, 'any host')]))
  const unmoved = voters.filter(node =>
    recorded.some(id => id.nodeId === node && sameReplica(id, current.get(node) ?? NO_REPLICA)),
  )
  if (recorded.length === 0 || unmoved.length >= majorityOf(voters)) return log
  // Suppose that 1 and 2 store a write, and 1 fails. 3 and an older clone of 2 must not continue without it.
  // rule: moved-directory-needs-all-voters
  if ([...current.values()].includes(undefined)) return log
  const lackingOn = (hosts: FormerHosts): readonly number[] =>
    recorded.filter(id => currentIdOf(id, hosts) === undefined).map(({ nodeId }) => nodeId)
  const copied = lackingOn('same host').filter(node => countVoters(voters, new Set([node])) >= majorityOf(voters))
  // The original of one clone may have committed alone.
  // rule: one-clone-continues-no-log
  if (copied.length > 0 && lackingOn('same or unknown host').every(node => copied.includes(node))) return log
  const moved = [...new Set(current.values())].filter(id => id !== undefined)
  // A voter whose directory is being replaced has no vote, and must not get that of the disk that now has its id.
  const isFree = (node: number): boolean => !moved.some(({ nodeId }) => nodeId === node)
  const spare = [...current.keys()].filter(isFree)
  const names = new Map(
    [...new Set(voters)].map(node => [node, current.get(node)?.nodeId ?? (isFree(node) ? node : spare.pop()!)]),
  )
  const newVoters = voters.map(node => names.get(node)!).sort((a, b) => a - b)
  return { ...log, hasMoved: true, voters: newVoters, directoryIds: moved }
}
