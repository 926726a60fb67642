// Where the coordination server and the availability agent keep the state of their node. In: the daemon's
// configuration map, the environment, the command line. Out: the folder of this node, and the host's marker.

import { dirname } from 'node:path'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { readSetup } from '../../connection/core/nodelist/shared-state-setup.js'
import { folderProblem } from '../../coordination/storage/folder-check.js'
import { mayHoldState } from '../../coordination/storage/host-marker.js'
import { daemonFolderIn, isForbidden } from '../../coordination/storage/host-storage.js'
import { findOtherFolders, formerFolderProblem } from '../../coordination/storage/other-folders.js'
import { DEFAULT_STATE_DIR } from '../../coordination/storage/service-directories.js'
import { storageOf } from '../../coordination/storage/service-storage.js'
import { awaitFolder } from '../../coordination/storage/storage-wait.js'
import { hasPrimaryComponent } from '../../engine/config/shared-state.js'
import { readHostReports } from '../../replication/stored-hosts.js'

/** Overrides the daemon's state directory. If it is empty, state is kept in memory only. */
export const STATE_DIR_VARIABLE = 'COROSYNC_SERVICES_STATE_DIR'

/**
 * Returns this node's storage directory, or undefined for memory-only storage. `chosen` is the state directory from the
 * command line.
 */
export async function nodeFolderOf(cluster: ClusterHandle, chosen?: string): Promise<string | undefined> {
  const configured = (await cluster.cmap.get('system.state_dir'))?.value.toString()
  const { env } = process
  // The daemon determines its own state directory by the same rule.
  const usual = configured ?? (env.STATE_DIRECTORY || env.COROSYNC_RUN_DIR || DEFAULT_STATE_DIR)
  const stateDir = chosen ?? env[STATE_DIR_VARIABLE] ?? usual
  return stateDir === '' ? undefined : daemonFolderIn(cluster, stateDir)
}

interface NodeFolderOptions {
  readonly chosen?: string | undefined
  readonly except?: readonly string[]
}

/**
 * Makes the services of this process use the result of `nodeFolderOf`, and mark the host. Returns why they cannot,
 * unless the folder is a default in which this node has stored nothing: they then run in memory.
 */
export async function useNodeFolder(
  cluster: ClusterHandle,
  folder: string | undefined,
  options: NodeFolderOptions = {},
): Promise<Error | undefined> {
  const storage = storageOf(cluster)
  await storage.findHost()
  if (folder === undefined) {
    cluster.context.isMemoryOnly = true
    storage.marksHost = true
    return undefined
  }
  return awaitFolder(cluster, folder, checkAndUse(cluster, folder, options))
}

async function checkAndUse(
  cluster: ClusterHandle,
  folder: string,
  { chosen, except = [] }: NodeFolderOptions,
): Promise<Error | undefined> {
  const storage = storageOf(cluster)
  const isMarked = storage.host?.folders.includes(folder) === true
  const mayHaveState = isMarked || (await mayHoldOwnState(cluster, folder))
  const problem = (await storage.host?.missingVolume(folder)) ?? (await folderProblem(folder))
  const isNamed = (chosen ?? process.env[STATE_DIR_VARIABLE]) !== undefined
  const isOptional = !isNamed && !mayHaveState
  storage.marksHost = problem === undefined || !isOptional
  // A server exits in this case, and must not leave a state of release 0.1.0 unmarked.
  if (problem !== undefined && mayHaveState && !isMarked) await storage.host?.mark(folder)
  await storage.useFolder(folder, { except, isOptional })
  // With a primary component, the server keeps running to tell the other nodes that a state exists.
  const misplaced = await formerFolderProblem(folder, cluster.nodeId)
  const former = misplaced && !(await hasStoredPrimary(cluster, folder)) ? misplaced : undefined
  // The daemon then reports a stored state, so that its clients do not start an empty one in memory.
  if (former !== undefined) await storage.host?.mark(folder)
  return former ?? (isOptional ? undefined : problem)
}

async function hasStoredPrimary(cluster: ClusterHandle, folder: string): Promise<boolean> {
  const setup = await readSetup(cluster)
  return setup !== undefined && hasPrimaryComponent(setup, 'sa data') && (await findOtherFolders(folder)).length > 0
}

/** A user who may not look into the state directory relies on the daemon's report. */
async function mayHoldOwnState(cluster: ClusterHandle, folder: string): Promise<boolean> {
  if (!(await isForbidden(dirname(folder)))) return mayHoldState(folder)
  return (await readHostReports(cluster)).get(cluster.nodeId)?.hasStoredState ?? true
}

/** True if the daemon starts the availability agent. That agent holds the manager's directory, not the server. */
export async function hasDaemonAgent(cluster: ClusterHandle): Promise<boolean> {
  return (await cluster.cmap.get('amf.mode'))?.value === 'enabled'
}
