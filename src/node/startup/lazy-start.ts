// The entry points of embedded nodes. They load the engine at their first call: it is half of the library, and a client
// of a daemon would pay for it in start time and memory.

import type { RestoreInfo, RestoreOptions } from '../backup/restore.js'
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

/**
 * Starts an embedded node in this process. Resolves when the node is in a ring, even alone; `ready()` of the result
 * waits until it has the state. The very first start of locks, maps and queues needs all voters.
 *
 * Addresses beyond loopback need `encryption`. Maps and queues need `stateDir` on every voter.
 *
 * @throws `ConfigurationError` if the configuration is invalid. Its `problems` have the details.
 * @throws `EngineError` if the node cannot start, for example because its port is in use.
 * @example
 * ```ts
 * import { startNode } from 'corosync-ts'
 *
 * const nodes = [1, 2, 3].map(nodeId => ({ nodeId, address: `10.0.0.${nodeId}` }))
 * const node = await startNode({
 *   config: { nodeId: 1, nodes },
 *   encryption: { keyFile: '/etc/myapp/authkey' },
 *   stateDir: '/var/lib/myapp',
 * })
 * await node.ready()
 * ```
 */
export async function startNodeLazily(options: StartOptions): Promise<Cluster> {
  const copy = copyOf(options)
  return (await import('./start.js')).startNode(copy)
}

/**
 * Adds an embedded node to a running cluster and starts it, or restarts one that has joined before. It never creates a
 * new cluster. With `encryption`, the key is the permission to join; otherwise a member must call `addNode` first.
 * Resolves like `startNode`.
 *
 * @throws `WaitTimeoutError` if no member admits a new node within `waitMs`.
 * @throws `NotAMemberError` if this node was removed, unless `rejoin` is set.
 * @throws `EngineError` if the node cannot start, or cannot read its `stateDir`.
 * @example
 * ```ts
 * import { joinCluster } from 'corosync-ts'
 *
 * const node = await joinCluster({
 *   member: ['10.0.0.1', '10.0.0.2'],
 *   encryption: { keyFile: '/etc/myapp/authkey' },
 *   stateDir: '/var/lib/myapp',
 * })
 * await node.ready()
 * ```
 */
export async function joinClusterLazily(options: JoinClusterOptions): Promise<Cluster> {
  const copy = copyOf(options)
  return (await import('./join.js')).joinCluster(copy)
}

/**
 * Restores a file of `cluster.backup()` for the node that `startNode(options)` will start. One voter is enough; the
 * others must start without a state. The replicas of `replicate` go to their default folders. Invalid options are
 * rejected as by `startNode`.
 *
 * @throws `BackupError` if the node already has a state; if the file is truncated, damaged or from a newer release; or
 *   if it has added credentials, and `decision` does not say which to revoke. Nothing is changed then.
 */
export async function restoreBackupLazily(
  path: string,
  options: StartOptions,
  decision?: RestoreOptions,
): Promise<RestoreInfo> {
  const copies = copyOf([options, decision] as const, COPIED_LEVELS + 1)
  return (await import('./restore.js')).restoreBackup(path, ...copies)
}

/**
 * Writes a backup from the state directory of one stopped node, without a majority and without changing that directory.
 * The backup may lack the latest writes.
 *
 * @throws `BackupError` if the node is running, or its files are damaged.
 */
export async function backupStoppedNodeLazily(
  path: string,
  options: StoppedNodeOptions,
): Promise<StoppedNodeBackupInfo> {
  const copy = copyOf(options)
  return (await import('../backup/stopped-node.js')).backupStoppedNode(path, copy)
}
