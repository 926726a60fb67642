// What a passed check has not looked at. In: a view of the ring, and its process groups. Out: the end of the OK line.

import type { ExplainSession } from '../explain/session.js'
import { type ClusterView, nodesOf } from './cluster-view.js'

/** The group of Pacemaker's controller. Its name ends with a zero byte. */
const PACEMAKER_GROUP = /^crmd\0?$/

/** `always` is what this kind of check never covers. Call it only while a ring works. */
export async function uncheckedText({ cpg }: ExplainSession, view: ClusterView, always: string): Promise<string> {
  const hasPacemaker = (await cpg.processes()).some(({ group }) => PACEMAKER_GROUP.test(group))
  const older = view.members.filter(nodeId => view.reports.get(nodeId)?.faults === undefined)
  const lacking = `host names, failover, earlier link failures and one-way faults on ${nodesOf(view, older)} (0.5.0 or C corosync)`
  const parts = [
    ...(hasPacemaker ? ["Pacemaker's resources (run crm_mon)"] : []),
    ...(older.length > 0 ? [lacking] : []),
    always,
  ]
  return `Not checked: ${parts.join('; ')}`
}
