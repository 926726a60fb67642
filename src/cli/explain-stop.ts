// The services' verdicts for `corosync-explain health --without` on a host whose replicas are in other processes than a
// coordination server, such as the availability agent. This process then opens replicas too, as `--ready` does.

import { SHARED_GROUP_PREFIX } from '../engine/services/cpg/shared-groups.js'
import { findStopVerdicts } from '../node/cluster/restart-check.js'
import type { StopVerdict } from '../node/health/check/service-findings.js'
import { completeStatus, isHeldByOthers, statusOnServer, untilReady } from '../node/operations/readiness.js'
import { connectToDaemon } from './services/administration.js'
import { resultUnlessLate } from './time-limit.js'

/** How long the replicas may take to get the state. */
const OPEN_MS = 3000
const LIMIT_MS = 8000

/** Empty if the services cannot be judged from here. Never rejects. */
export async function stopVerdictsWithoutServer(nodeId: number): Promise<readonly StopVerdict[]> {
  return (await resultUnlessLate(LIMIT_MS, openAndProbe(nodeId)).catch(() => undefined)) ?? []
}

async function openAndProbe(nodeId: number): Promise<readonly StopVerdict[]> {
  const cluster = await connectToDaemon()
  try {
    if ((await statusOnServer(cluster)) !== undefined || !(await isHeldByOthers(cluster))) return []
    const lacking = async (): Promise<string | undefined> =>
      (await completeStatus(cluster)).find(({ storage }) => storage === 'unknown')?.service
    // The verdict on a replica without the state says why it has none.
    await untilReady(lacking, { waitMs: OPEN_MS }).catch(() => {})
    const [verdicts, processes] = await Promise.all([findStopVerdicts(cluster, nodeId), cluster.cpg.processes()])
    // The availability agent reports its own use. A process beside it and this one is a client.
    const hasClient = (service: string): boolean =>
      processes.filter(one => one.group === SHARED_GROUP_PREFIX + service && one.nodeId === cluster.nodeId).length > 2
    return verdicts.map(verdict => (hasClient(verdict.service) ? { ...verdict, isUnused: false } : verdict))
  } finally {
    await cluster.close()
  }
}
