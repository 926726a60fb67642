// Decides whether the forced recovery of a whole cluster may include an application's replica. In: the replica,
// and the nodes of the ring. Out: a reason, if the recovery could discard a state that is within reach.

import { nodesInWords } from '../../../connection/core/members.js'
import type { ReplicaContext } from '../context.js'
import { keepsState, sameReplica } from '../replica-id.js'
import { type StatusReport, standsAs } from '../status/report.js'

/**
 * Services run wherever their node does, but an application may be stopped on a running node. Suppose that 1 runs an
 * empty or outdated replica, and the applications of 2 and 3 are stopped. A recovery would continue from 1 in a later
 * era, and the intact directories of 2 and 3 would lose against it.
 */
export function recoveryRefusal(context: ReplicaContext, ring: readonly number[]): string | undefined {
  const { group, kernel, options, follows } = context
  // Only the `forceRecovery()` of the replica itself continues with a state that is known to be wrong.
  const isOutvoted = (report: StatusReport): boolean =>
    standsAs(report, 'damaged') || (kernel.isOutvoted && sameReplica(report.replica, options.self))
  // During a term the reports are outdated, and this replica has the log.
  const present = follows
    ? [{ replica: options.self, log: kernel.log }]
    : group.members.flatMap(member => group.reportOf(member) ?? []).filter(report => !isOutvoted(report))
  const hasState = present.some(({ replica, log }) => keepsState(replica) && log.point.length > 0)
  // rule: cluster-recovery-needs-state
  if (!hasState) return 'no running replica has its state'
  const logged = present.flatMap(({ log }) => log.voters)
  // A restored backup has no voters yet.
  const voters = new Set(logged.length > 0 ? logged : options.voters)
  const idle = ring.filter(node => voters.has(node) && !group.members.some(({ nodeId }) => nodeId === node))
  // rule: cluster-recovery-needs-present-voters
  if (idle.length > 0) return `it does not run on ${nodesInWords(idle)}, which may have a later state`
  return undefined
}
