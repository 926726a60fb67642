// Finds a node's records on this host, and cleans up after earlier agents before the cluster is available.

import type { ClusterHandle } from '../../../core/handle.js'
import { backoffMs } from '../../manager/fencing.js'
import type { ComponentCleanups } from '../components/component-cleanups.js'
import { runFolder } from './record-files.js'
import { readLeftovers, recordPrefixOf } from './run-records.js'

/** A name that distinguishes this cluster node from others on the same host. */
export async function runScopeOf({ engine, cmap, nodeId }: ClusterHandle): Promise<string> {
  if (engine === 'daemon') return `daemon${process.env.COROSYNC_IPC_PREFIX ?? ''}`
  const keys = ['totem.cluster_name', 'totem.interface.0.mcastport', 'nodelist.node.0.ring0_addr']
  const entries = await Promise.all(keys.map(async key => cmap.get(key))).catch(() => undefined)
  return ['embedded', nodeId, ...(entries?.map(entry => entry?.value ?? '') ?? [process.pid])].join('-')
}

/** True if a component may be running on this cluster node. Rejects if that is unknown. */
export async function hasRunRecords(cluster: ClusterHandle): Promise<boolean> {
  return readLeftovers(runFolder(), recordPrefixOf([await runScopeOf(cluster)]), () => {}).length > 0
}

/**
 * Stops leftover components without needing a quorum or a model. Resolves after the first attempt, and retries
 * failures.
 */
export async function cleanUpLeftovers(cluster: ClusterHandle, cleanups: ComponentCleanups): Promise<void> {
  const scope = [await runScopeOf(cluster)]
  let mayAdopt = true
  const logged = new Set<string>()
  const clean = (name: string): Promise<void> =>
    cleanups
      .run(name, true, () => undefined)
      .catch(({ message }) => {
        if (!logged.has(name)) cleanups.warn(cleanups.describeFailure(name, message).line)
        logged.add(name)
      })
  const attempt = async (failures: number): Promise<void> => {
    // Keep trying to adopt leftovers while an earlier guard is still cleaning up, because it may fail or be killed.
    const isAlone = !mayAdopt || cleanups.adopt(scope)
    mayAdopt &&= !isAlone
    await Promise.all(cleanups.names.map(clean))
    if (!isAlone || cleanups.names.length > 0) setTimeout(() => attempt(failures + 1), backoffMs(failures)).unref()
  }
  await attempt(0)
}
