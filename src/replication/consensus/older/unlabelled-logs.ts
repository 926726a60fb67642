// Release 0.3.0 has a primary component, but does not label a log with the history to which it belongs. In: two logs of
// a merge. Out: whether the one from that release has lost.

import type { PrimaryView, ReplicaContext } from '../context.js'
import { areUnrelated } from '../election/unrelated.js'
import { hasRule } from '../feature-rules.js'
import { mayHaveWrites, type ReportedLog } from '../status/report.js'

/**
 * True if `b` was founded separately under release 0.3.0, and has lost against the upgraded log `a`. Then `b` has no
 * label, or has received the winner's at its upgrade.
 */
export function defeatsOlderLog(primary: PrimaryView, a: ReportedLog, b: ReportedLog): boolean {
  const hasLabel = ({ level }: ReportedLog): boolean => hasRule(level, 'historyLabels')
  if (!hasLabel(a) || hasLabel(b) || !areUnrelated(a, b) || a.restoredAt !== b.restoredAt) return false
  // rule: upgraded-log-defeats-older-one
  return primary.outranksOlderRelease && primary.relationTo(a.historyRoot ?? 0) === 'own' && mayHaveWrites(a)
}

/**
 * The members of the primary that may have the log which has defeated this one, and whose replicas have not joined. A
 * switch of level labels the log. If 1 had lost against 2 and 3, and switched before they joined, it could then win.
 */
export function unheardRivals({ group, kernel, rules }: ReplicaContext): readonly number[] {
  const { primary } = rules
  if (!primary?.outranksOlderRelease || hasRule(kernel.log.features.level, 'historyLabels')) return []
  return primary.members.filter(node => !group.members.some(({ nodeId }) => nodeId === node))
}
