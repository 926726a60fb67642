// The entry points of embedded nodes. They load the engine at their first call: it is half of the library, and a client
// of a daemon would pay for it in start time and memory.

import type { RestoreInfo } from '../backup/restore.js'
import type { StoppedNodeBackupInfo, StoppedNodeOptions } from '../backup/stopped-node.js'
import type { Cluster } from '../cluster/cluster.js'
import type { JoinClusterOptions } from './join.js'
import type { StartOptions } from './start.js'

/** Deep enough for the addresses of a node in a description. It also ends a cycle. */
const COPIED_LEVELS = 6

/** Copies plain objects and arrays, because the caller may change its options while the engine loads. */
function copyOf<Value>(value: Value, levels = COPIED_LEVELS): Value {
  if (levels === 0 || typeof value !== 'object' || value === null) return value
  if (Array.isArray(value)) return value.map(item => copyOf(item, levels - 1)) as Value
  if (Object.getPrototypeOf(value) !== Object.prototype) return value
  const fields: PropertyDescriptorMap = Object.getOwnPropertyDescriptors(value)
  for (const field of Object.values(fields)) if ('value' in field) field.value = copyOf(field.value, levels - 1)
  return Object.defineProperties({}, fields) as Value
}

/** Starts a node; resolves when it is on a ring and groups can be joined. See also `ready` of the cluster. */
export async function startNodeLazily(options: StartOptions): Promise<Cluster> {
  const copy = copyOf(options)
  return (await import('./start.js')).startNode(copy)
}

/**
 * Adds a node to a running cluster and starts it, or restarts one that has joined before. With `encryption`, the key is
 * its permission to join. Without, a member must call `addNode` first. Resolves like `startNode`.
 */
export async function joinClusterLazily(options: JoinClusterOptions): Promise<Cluster> {
  const copy = copyOf(options)
  return (await import('./join.js')).joinCluster(copy)
}

/**
 * Restores a file of `cluster.backup()` for the node that `startNode(options)` will start. One voter is enough; the
 * others must start without a state. Rejects with BackupError, and changes nothing, if the node already has a state,
 * or if the file is truncated, damaged or from a newer release. Invalid options are rejected as by `startNode`.
 */
export async function restoreBackupLazily(path: string, options: StartOptions): Promise<RestoreInfo> {
  const copy = copyOf(options)
  return (await import('./restore.js')).restoreBackup(path, copy)
}

/**
 * Writes a backup from the state directory of one stopped node, without a majority and without changing that directory.
 * The backup may lack the latest writes. Rejects with BackupError if the node is running, or its files are damaged.
 */
export async function backupStoppedNodeLazily(
  path: string,
  options: StoppedNodeOptions,
): Promise<StoppedNodeBackupInfo> {
  const copy = copyOf(options)
  return (await import('../backup/stopped-node.js')).backupStoppedNode(path, copy)
}
