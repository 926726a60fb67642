// Lets a log continue whose voters have moved to other node ids, so that too few are left to record the moves. A moved
// directory looks like a clone, so it votes only if the directories of all voters are present. In: the status reports,
// and the former ids of their directories. Out: the same reports, with the voters under their new ids.
//
// Each disk keeps its votes, so every majority of the renamed voters is a majority of the old ones.

import type { FormerHosts, PrimaryView, ReplicaContext } from '../context.js'
import { addressKey, NO_REPLICA, type ReplicaId, sameReplica } from '../replica-id.js'
import { compareLogs } from '../term.js'
import { countVoters, majorityOf } from '../voters.js'
import { type ChoiceInput, hasDirectory, type ReplicaStatus } from './choice.js'
import { reportedLog } from './status.js'

type Statuses = ChoiceInput['statuses']
type CurrentIdOf = (recorded: ReplicaId, hosts: FormerHosts) => ReplicaId | undefined

export function withMovedDirectories(statuses: Statuses, primary: PrimaryView): Statuses {
  // Of two clones, the one with the better log stands in.
  const present = [...statuses.values()]
    .map(({ report }) => report)
    .filter(hasDirectory)
    .sort((a, b) => compareLogs(b.point, a.point))
    .map(({ directoryId }) => directoryId)
  const findOn = (recorded: ReplicaId, hosts: FormerHosts): ReplicaId | undefined =>
    present.find(id => primary.formerIdsOf(id, hosts).some(former => sameReplica(former, recorded)))
  const currentIdOf: CurrentIdOf = (recorded, hosts) =>
    present.find(id => sameReplica(id, recorded)) ?? findOn(recorded, 'same host') ?? findOn(recorded, hosts)
  return new Map([...statuses].map(([key, status]) => [key, renamed(status, currentIdOf)]))
}

/** True if only an election can record the moves, as when a change of voters from before them has taken effect. */
export function needsElectionForMoves({ group, memory }: ReplicaContext, primary: PrimaryView): boolean {
  const log = { ...reportedLog(memory.log), remembers: true }
  const statuses = group.members
    .flatMap(member => group.statusOf(member) ?? [])
    .map(({ replica, report }) => [addressKey(replica), { replica, report: { ...report, ...log } }] as const)
  return [...withMovedDirectories(new Map(statuses), primary).values()].some(({ hasMoved }) => hasMoved)
}

function renamed(status: ReplicaStatus, currentIdOf: CurrentIdOf): ReplicaStatus {
  const { voters, directoryIds, remembers } = status.report
  const recorded = directoryIds.filter(({ nodeId }) => voters.includes(nodeId))
  const current = new Map(recorded.map(id => [id.nodeId, currentIdOf(id, 'any host')]))
  const unmoved = voters.filter(node =>
    recorded.some(id => id.nodeId === node && sameReplica(id, current.get(node) ?? NO_REPLICA)),
  )
  if (!remembers || recorded.length === 0 || unmoved.length >= majorityOf(voters)) return status
  // rule: moved-directory-needs-all-voters
  if ([...current.values()].includes(undefined)) return status
  const lackingOn = (hosts: FormerHosts): readonly number[] =>
    recorded.filter(id => currentIdOf(id, hosts) === undefined).map(({ nodeId }) => nodeId)
  const copied = lackingOn('same host').filter(node => countVoters(voters, new Set([node])) >= majorityOf(voters))
  // The original of one clone may have committed alone.
  // rule: one-clone-continues-no-log
  if (copied.length > 0 && lackingOn('same or unknown host').every(node => copied.includes(node))) return status
  const moved = [...new Set(current.values())].filter(id => id !== undefined)
  // A voter whose directory is being replaced has no vote, and must not get that of the disk that now has its id.
  const isFree = (node: number): boolean => !moved.some(({ nodeId }) => nodeId === node)
  const spare = [...current.keys()].filter(isFree)
  const names = new Map(
    [...new Set(voters)].map(node => [node, current.get(node)?.nodeId ?? (isFree(node) ? node : spare.pop()!)]),
  )
  const newVoters = voters.map(node => names.get(node)!).sort((a, b) => a - b)
  return { ...status, hasMoved: true, report: { ...status.report, voters: newVoters, directoryIds: moved } }
}
