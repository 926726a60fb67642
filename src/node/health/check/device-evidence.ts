// Confirms that a quorum device works, before `--without` relies on its vote. In: a session, and the nodes that would
// remain. Out: a doubt, if there is one. The votes are no evidence: if corosync-qdevice on node 2 has just died, node 2
// counts its vote for another 10 s, and node 1 must not stop meanwhile.

import { setTimeout as pause } from 'node:timers/promises'
import type { ExplainSession } from '../explain/session.js'
import { type ClusterView, nodesOf, readClusterView, withoutArbiter } from './cluster-view.js'

/** corosync-qdevice polls every 5 s, unless `quorum.device.timeout` is set. */
export const DEVICE_POLL_WAIT_MS = 7000
const REPEAT_MS = 500

/** Undefined if each node's device has polled since `since`, a time of `performance.now()`, and reaches its arbiter. */
export async function doubtOfDevice(
  session: ExplainSession,
  first: ClusterView,
  nodeIds: readonly number[],
  since: number,
): Promise<string | undefined> {
  const unreported = nodeIds.filter(nodeId => !first.reports.has(nodeId))
  if (unreported.length > 0) return `the check cannot ask ${nodesOf(first, unreported)} whether it works`
  for (;;) {
    const elapsedMs = performance.now() - since
    const view = await readClusterView(session)
    const cut = withoutArbiter(view).filter(nodeId => nodeIds.includes(nodeId))
    if (cut.length > 0) return `${nodesOf(view, cut)} cannot connect to corosync-qnetd`
    const isConfirmed = (nodeId: number): boolean =>
      (view.reports.get(nodeId)?.devicePollAgeMs ?? elapsedMs) < elapsedMs &&
      view.quorum?.memberVotes.get(nodeId)?.device.castsVote === true
    const quiet = nodeIds.filter(nodeId => !isConfirmed(nodeId))
    if (quiet.length === 0) return undefined
    if (elapsedMs > DEVICE_POLL_WAIT_MS) {
      return `corosync-qdevice on ${nodesOf(view, quiet)} has cast no vote for ${DEVICE_POLL_WAIT_MS / 1000} s`
    }
    await pause(REPEAT_MS)
  }
}
