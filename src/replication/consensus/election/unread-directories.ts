// Finds the voters that may have a stored state which no replica has read. Such a voter is unknown, not empty, so no
// state starts without it. In: the reports of the replicas and of the hosts. Out: the reason for blocking, if any.

import type { StatusReport } from '../status/report.js'
import { directoryIdsOf, nodesWithoutDirectory } from '../upgrade.js'
import type { BlockingReason, ChoiceInput } from './input.js'

/** `isEmpty` is true for a new state, and false for a restored backup or a leftover log. */
export function unreadStorage(
  { reports, configured, nodes, voters, hosts }: ChoiceInput,
  isEmpty: boolean,
): BlockingReason | undefined {
  // Without a nodelist, the voters are only the nodes that run a replica now, so any node of the ring may have voted.
  const candidates = configured.length === 0 ? nodes : voters
  const withoutDirectory = nodesWithoutDirectory(candidates, directoryIdsOf(reports))
  // Without this rule, 2 would decide on the host reports of the ring before 1 joined, and miss the stored state of 1.
  // rule: founding-waits-for-host-reports
  if (hosts?.areKnown === false && withoutDirectory.length > 0) return { kind: 'answers', nodes: withoutDirectory }
  const wasDurable = configured.length > 0 && reports.some(({ marker }) => marker.wasDurable)
  const isUnread = (node: number): boolean => {
    const warning = reports.filter(({ replica, marker }) => replica.nodeId === node && marker.hasUnreadState)
    // Without this rule, if all servers restart with a mistyped `--state-dir`, they would serve an empty state.
    // rule: other-directory-blocks-new-state
    if (!withoutDirectory.includes(node)) return isEmpty && directoryIdsOf(warning).length > 0
    // Without this rule, if the clients of C daemons start first after a power cut, they would serve an empty state.
    // rule: client-reports-marker
    if (warning.length > 0) return true
    const host = hosts?.of(node)
    // If a state was durable, every voter has had a directory. Without this rule, if 1 is restored but only its C
    // daemon runs, which reports nothing, 2 and 3 would take it for a tie-breaker.
    // rule: durable-cluster-needs-unreported-hosts
    if (host === undefined) return wasDurable
    // Without this rule, if a backup is restored on 1 and the servers of 2 and 3 start first, they would serve an empty
    // state.
    // rule: marked-host-is-unknown
    return host.hasStoredState
  }
  const unread = candidates.filter(isUnread)
  return unread.length === 0 ? undefined : { kind: 'unread', nodes: unread }
}

/** The voters without a replica that has their directory. An empty one does not count while another has a state. */
export function withoutReadDirectory(voters: readonly number[], reports: readonly StatusReport[]): readonly number[] {
  const read = reports.filter(({ marker, log }) => !marker.hasUnreadState || log.point.length > 0)
  return nodesWithoutDirectory(voters, directoryIdsOf(read))
}
