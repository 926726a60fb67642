// The findings about the replicas of `replicate()`. In: the checks of the queried process, and the process groups. Out:
// findings, and the replicas that the check does not cover. Those never change its status.

import { replicasInGroups, type UncoveredReplica } from '../../../replication/uncovered.js'
import { REPLICA_PREFIX, type ReplicaReading } from '../../../runtime/observe/metrics.js'
import type { ExplainSession } from '../explain/session.js'
import { type ClusterView, nodesOf } from './cluster-view.js'
import type { Finding } from './findings.js'

export interface ApplicationProblems {
  readonly readings: readonly ReplicaReading[]
  readonly restartProblems: readonly string[]
}

const SEE_APPLICATION = 'check the application on the nodes that it names, or else on this one: its process and log'

/** Call it only while a ring works. */
export async function uncoveredOf(
  { cpg }: ExplainSession,
  own: (() => Promise<readonly UncoveredReplica[]>) | undefined,
  checked: readonly string[],
): Promise<readonly UncoveredReplica[]> {
  const uncovered = (await own?.()) ?? replicasInGroups(await cpg.processes())
  return uncovered.filter(({ name }) => !checked.includes(REPLICA_PREFIX + name))
}

export function applicationFindings(view: ClusterView, problems: ApplicationProblems | undefined): Finding[] {
  const { readings = [], restartProblems = [] } = problems ?? {}
  const findings: Finding[] = []
  const add = (status: Finding['status'], summary: string, nodeIds: readonly number[] = []): void => {
    if (!findings.some(other => other.summary === summary))
      findings.push({ status, kind: 'replicas', nodeIds, summary, remedy: SEE_APPLICATION })
  }
  for (const { name, notReadyReason, isBlocked, application } of readings) {
    const { difference, snapshotError, absentVoters = [] } = application ?? {}
    if (difference !== undefined) add('critical', `${name}: ${difference}`)
    if (notReadyReason !== undefined) add(isBlocked ? 'critical' : 'warning', `${name}: ${notReadyReason}`)
    else if (absentVoters.length > 0 && difference === undefined && restartProblems.length === 0)
      add('warning', `${name}: it does not run on ${nodesOf(view, absentVoters)}`, absentVoters)
    if (snapshotError !== undefined) add('warning', `${name}: ${snapshotError}`)
  }
  for (const line of restartProblems) add('warning', line)
  return findings
}
