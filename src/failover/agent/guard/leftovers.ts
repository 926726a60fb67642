// Finds a node's records on this host, and cleans up after earlier agents before the cluster is available.

import type { ClusterHandle } from '../../../connection/core/handle.js'
import type { ManagerContext } from '../../manager/context.js'
import { backoffMs } from '../../manager/fencing.js'
import type { ComponentCleanups } from '../components/component-cleanups.js'
import type { Host } from '../host/host.js'
import { hasForeignRecords } from './foreign-records.js'
import { runFolder } from './record-files.js'
import { readLeftovers, recordPrefixOf } from './run-records.js'

/** A name that distinguishes this cluster node from others on the same host. */
export async function runScopeOf(host: Host, { engine, cmap, nodeId }: ClusterHandle): Promise<string> {
  if (engine === 'daemon') return `daemon${host.env.COROSYNC_IPC_PREFIX ?? ''}`
  const keys = ['totem.cluster_name', 'totem.interface.0.mcastport', 'nodelist.node.0.ring0_addr']
  const entries = await Promise.all(keys.map(async key => cmap.get(key))).catch(() => undefined)
  return ['embedded', nodeId, ...(entries?.map(entry => entry?.value ?? '') ?? [host.pid])].join('-')
}

/** True if a component may be running on this cluster node. Rejects if that is unknown. */
export async function hasRunRecords(host: Host, cluster: ClusterHandle): Promise<boolean> {
  const refuse = (_line: string, file: string): never => {
    throw new Error(`${file} is not a valid run record; if its component has stopped, delete it`)
  }
  const scope = await runScopeOf(host, cluster)
  return (
    readLeftovers(host, runFolder(host), recordPrefixOf([scope]), refuse).length > 0 || hasForeignRecords(host, scope)
  )
}

/**
 * For a node outside the model, after `cleanUpLeftovers`: stops what it has left running in maintenance mode, unless
 * the cluster still knows of that. A merge may have discarded the mode together with the node.
 */
export async function cleanUpUnknownHolds(
  host: Host,
  cluster: ClusterHandle,
  cleanups: ComponentCleanups,
  currentState: () => Promise<Pick<ManagerContext, 'isComponentHeld'> | undefined>,
): Promise<void> {
  // The records are read first, so that the state is at least as new.
  const records = cleanups.heldRecords()
  const context = records.length > 0 ? await currentState() : undefined
  const unknown = records.filter(({ cleanup }) => context?.isComponentHeld(cleanup.component) === false)
  // Another agent on this host may have adopted them meanwhile.
  const held = unknown.length > 0 ? cleanups.heldRecords().map(({ cleanup }) => cleanup.file) : []
  const abandoned = unknown.filter(({ cleanup }) => held.includes(cleanup.file))
  for (const record of abandoned) cleanups.abandon(record)
  if (abandoned.length > 0) await cleanUpLeftovers(host, cluster, cleanups)
}

/**
 * Stops leftover components without needing a quorum or a model. Resolves after the first attempt, and retries
 * failures.
 */
export async function cleanUpLeftovers(host: Host, cluster: ClusterHandle, cleanups: ComponentCleanups): Promise<void> {
  const scope = [await runScopeOf(host, cluster)]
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
    if (!isAlone || cleanups.names.length > 0) host.setTimeout(() => attempt(failures + 1), backoffMs(failures)).unref()
  }
  await attempt(0)
}
