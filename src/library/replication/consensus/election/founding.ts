// Finds the voters that may have a stored state which no replica has read. Such a voter is unknown, not empty, so no
// state starts without it. In: the reports of the replicas and of the hosts. Out: the reason for blocking, if any.

import { directoryIdsOf, nodesWithoutDirectory } from '../upgrade.js'
import type { BlockingReason, ChoiceInput, ReplicaStatus } from './choice.js'

/** `isEmpty` is true for a new state, and false for a restored backup or a leftover log. */
export function unreadStorage(
  { configured, nodes, voters, hosts }: ChoiceInput,
  answers: readonly ReplicaStatus[],
  isEmpty: boolean,
): BlockingReason | undefined {
  // Without a nodelist, the voters are only the nodes that run a replica now, so any node of the ring may have voted.
  const candidates = configured.length === 0 ? nodes : voters
  const withoutDirectory = nodesWithoutDirectory(candidates, directoryIdsOf(answers))
  // rule: founding-waits-for-host-reports
  if (hosts?.areKnown === false && withoutDirectory.length > 0) return { kind: 'answers', nodes: withoutDirectory }
  // Every voter of a durable state has had a directory. This covers daemons that report nothing, such as C corosync.
  const wasDurable = configured.length > 0 && answers.some(({ report }) => report.wasDurable)
  const isUnread = (node: number): boolean => {
    const warning = answers.filter(({ replica, report }) => replica.nodeId === node && report.hasUnreadState)
    // rule: other-directory-blocks-new-state
    if (!withoutDirectory.includes(node)) return isEmpty && directoryIdsOf(warning).length > 0
    // rule: client-reports-marker
    if (warning.length > 0) return true
    const host = hosts?.of(node)
    // rule: durable-cluster-needs-unreported-hosts
    if (host === undefined) return wasDurable
    // rule: marked-host-is-unknown
    return host.hasStoredState
  }
  const unread = candidates.filter(isUnread)
  return unread.length === 0 ? undefined : { kind: 'unread', nodes: unread }
}

/** The voters without a replica that has their directory. An empty one does not count while another has a state. */
export function withoutReadDirectory(voters: readonly number[], answers: readonly ReplicaStatus[]): readonly number[] {
  return nodesWithoutDirectory(
    voters,
    directoryIdsOf(answers.filter(({ report }) => !report.hasUnreadState || report.point.length > 0)),
  )
}
