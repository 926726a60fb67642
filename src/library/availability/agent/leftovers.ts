// Finds a node's records on this host, and cleans up after earlier agents before the cluster is available.

import { setTimeout as pause } from 'node:timers/promises'
import type { ClusterHandle } from '../../core/handle.js'
import { ComponentCleanups } from './component-cleanups.js'

export const CLEANUP_BACKOFF_MS = 1000
export const CLEANUP_BACKOFF_MAX_MS = 30_000

/** Tells the cluster node from others on this host. */
export async function runScopeOf({ engine, cmap, nodeId }: ClusterHandle): Promise<string> {
  if (engine === 'daemon') return `daemon${process.env.COROSYNC_IPC_PREFIX ?? ''}`
  const keys = ['totem.cluster_name', 'totem.interface.0.mcastport', 'nodelist.node.0.ring0_addr']
  const entries = await Promise.all(keys.map(async key => cmap.get(key))).catch(() => undefined)
  return ['embedded', nodeId, ...(entries?.map(entry => entry?.value ?? '') ?? [process.pid])].join('-')
}

/** Needs neither a quorum nor a model. Resolves when nothing is left. */
export async function cleanUpLeftovers(cluster: ClusterHandle, warn: (line: string) => void): Promise<void> {
  const cleanups = new ComponentCleanups(warn)
  cleanups.adopt([await runScopeOf(cluster)])
  for (let backoffMs = CLEANUP_BACKOFF_MS; ; backoffMs = Math.min(2 * backoffMs, CLEANUP_BACKOFF_MAX_MS)) {
    const runs = cleanups.names.map(name =>
      cleanups
        .run(name, true, () => undefined)
        .catch(({ message }) => cleanups.warn(cleanups.describeFailure(name, message))),
    )
    await Promise.all(runs)
    if (cleanups.names.length === 0) return
    await pause(backoffMs, undefined, { ref: false })
  }
}
