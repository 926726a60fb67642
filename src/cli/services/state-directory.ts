// Where the coordination server and the availability agent keep the state of their node. In: the daemon's
// configuration map, the environment, the command line. Out: the folder of this node.

import { resolve } from 'node:path'
import { nodeDirectoryPath, storageNameOf } from '../../library/coordination/backend/service-directories.js'
import type { ClusterHandle } from '../../library/core/handle.js'

/** Overrides the daemon's state directory. If it is empty, state is kept in memory only. */
export const STATE_DIR_VARIABLE = 'COROSYNC_SERVICES_STATE_DIR'
const DEFAULT_DIRECTORY = '/var/lib/corosync'

/**
 * Returns this node's storage directory, or undefined for memory-only storage. `chosen` is the state directory from the
 * command line.
 */
export async function nodeFolderOf(cluster: ClusterHandle, chosen?: string): Promise<string | undefined> {
  const read = async (key: string): Promise<string | undefined> => (await cluster.cmap.get(key))?.value.toString()
  const { env } = process
  // The daemon determines its own state directory by the same rule.
  const usual = (await read('system.state_dir')) ?? (env.STATE_DIRECTORY || env.COROSYNC_RUN_DIR || DEFAULT_DIRECTORY)
  const stateDir = chosen ?? env[STATE_DIR_VARIABLE] ?? usual
  if (stateDir === '') return undefined
  const port = await read('totem.interface.0.mcastport')
  const name = storageNameOf(await read('totem.cluster_name'), port === undefined ? undefined : Number(port))
  return nodeDirectoryPath(resolve(stateDir), name, cluster.nodeId)
}

/** True if the daemon starts the availability agent. That agent holds the manager's directory, not the server. */
export async function hasDaemonAgent(cluster: ClusterHandle): Promise<boolean> {
  return (await cluster.cmap.get('amf.mode'))?.value === 'enabled'
}
