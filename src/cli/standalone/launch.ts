// Starts the embedded node of corosync-node, or restores its state. In: checked options. Out: the lock of a state
// directory that belongs to this node alone, and the running node.

import { randomBytes } from 'node:crypto'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { basename, dirname } from 'node:path'
import { disk } from '../../base/sys/disk.js'
import { syncDirectory } from '../../base/sys/durable-files.js'
import { WaitTimeoutError } from '../../connection/core/errors.js'
import { nodeDirectoryPath } from '../../coordination/storage/service-directories.js'
import type { Cluster } from '../../node/cluster/cluster.js'
import { normalAddress } from '../../node/membership/member-checks.js'
import type { ClusterMember } from '../../node/membership/node-list.js'
import { PRIVATE_CLUSTER_NAME } from '../../node/membership/settings.js'
import { joinCluster } from '../../node/startup/join.js'
import { type RestoreInfo, restoreOnHost } from '../../node/startup/restore.js'
import { type StartOptions, startNode } from '../../node/startup/start.js'
import { DirectoryLock } from '../../replication/storage/lock.js'
import { withoutPartialFiles } from '../interruption.js'
import { validCredentialsText } from '../restore-credentials.js'
import { restoredReplicaLines } from '../restore-replicas.js'
import { Failure } from '../tool.js'
import type { StandaloneOptions, StandaloneRing } from './options.js'

/** With a name, the path of the state does not depend on the port. Clusters differ in their keys. */
const CLUSTER_NAME = 'corosync-ts'
/** All members of a ring need the same number of idle rotations, and nodes of 0.5.0 use this one. */
const TOTEM = { seqno_unchanged_const: 4 }
const LOOPBACK = '127.0.0.1'
export const NODE_FOLDER = /^services-[^.]*-(\d+)$/
const PRIVATE_FOLDER = { recursive: true, mode: 0o700 } as const

/** Creates the directory if necessary. */
export async function lockStateDirectory({ ring, node: { stateDir } }: StandaloneOptions): Promise<DirectoryLock> {
  try {
    const created = await disk.mkdir(stateDir, PRIVATE_FOLDER)
    for (let at = stateDir; created && at.length >= created.length; at = dirname(at)) await syncDirectory(dirname(at))
    const lock = await DirectoryLock.acquire(await disk.realpath(stateDir), disk)
    if (lock === undefined)
      throw new Error('another node is running on it. Stop that node, or pass another --state-dir')
    const other = (await disk.readdir(stateDir)).find(name => NODE_FOLDER.test(name) && !isOwn(name, ring))
    if (other === undefined) return lock
    await lock.release()
    const advice = "Pass that node's options, or another --state-dir. To move data, use a backup and --restore"
    throw new Error(`it has the state of another node or cluster (${other}). ${advice}`)
  } catch (error) {
    throw new Failure(`cannot use the state directory ${stateDir}: ${(error as Error).message}`)
  }
}

/** A forgotten option must not start an empty cluster beside the stored one. */
function isOwn(folder: string, ring: StandaloneRing): boolean {
  const isOf = (cluster: string, nodeId: number): boolean => folder === basename(nodeDirectoryPath('', cluster, nodeId))
  if (ring.kind === 'listed') return isOf(CLUSTER_NAME, ring.nodeId)
  if (ring.kind === 'private') return isOf(PRIVATE_CLUSTER_NAME, 1)
  return !isOf(PRIVATE_CLUSTER_NAME, 1) && (ring.nodeId === undefined || folder.endsWith(`-${ring.nodeId}`))
}

async function unusedPort(): Promise<number> {
  const socket = createSocket('udp4').bind({ address: LOOPBACK, port: 0, exclusive: true })
  await once(socket, 'listening')
  const { port } = socket.address()
  await once(socket.close(), 'close')
  return port
}

async function startOptionsOf({ ring, node }: StandaloneOptions): Promise<StartOptions> {
  if (ring.kind === 'listed') {
    const { nodeId, nodes, port } = ring
    // A removal costs nothing here: no resource manager fences the node, and its clients move.
    return { ...node, config: { clusterName: CLUSTER_NAME, nodeId, nodes, port, removeSlowNodes: true, totem: TOTEM } }
  }
  const nodes = [{ nodeId: 1, address: LOOPBACK }]
  const config = { clusterName: PRIVATE_CLUSTER_NAME, nodeId: 1, nodes, port: await unusedPort() }
  // Any local user can send to the port, but only this process has the key.
  return { ...node, config, encryption: { key: randomBytes(32) } }
}

/** `signal` cancels the wait for a cluster to join. */
export async function launchStandalone(
  options: StandaloneOptions,
  log: NonNullable<StartOptions['log']>,
  signal: AbortSignal,
): Promise<Cluster> {
  const { ring, node } = options
  const { socket } = node.listen
  // If this fails, the listener names the missing folder.
  await disk.mkdir(dirname(socket), PRIVATE_FOLDER).catch(() => {})
  if (ring.kind !== 'joined') return startNode({ ...(await startOptionsOf(options)), log })
  const { kind: _, ...joining } = ring
  // Until its list changes, a node that was started with --nodes has its id only in the name of its folder.
  const [storedId] = (await disk.readdir(node.stateDir)).flatMap(name => NODE_FOLDER.exec(name)?.[1] ?? [])
  const nodeId = joining.nodeId ?? (storedId === undefined ? undefined : Number(storedId))
  return joinCluster({ ...node, ...joining, ...(nodeId && { nodeId }), log, signal }).catch(error => {
    if (error instanceof WaitTimeoutError && storedId !== undefined)
      error.message += '. If no node runs, start one with --nodes and the present address of every node'
    throw error
  })
}

/** Resolves with the text for the user. */
export async function restoreStandalone(file: string, options: StandaloneOptions): Promise<string> {
  const node = await startOptionsOf(options)
  const request = { ...options.credentialDecision, mayHaveDaemon: false }
  const restored = await withoutPartialFiles(() => restoreOnHost(file, node, request))
  const credentials = validCredentialsText(restored.credentials, node.listen?.address !== undefined)
  return [nextStepsText(restored, options.ring), ...restoredReplicaLines(restored.replicas), credentials].join('\n')
}

function nextStepsText({ takenAt, directory, nodes }: RestoreInfo, ring: StandaloneRing): string {
  const done = `restored the backup of ${takenAt.toISOString()} into ${directory}`
  // Without --nodes, this is often only a check of the file.
  if (ring.kind !== 'listed')
    return `${done}; the file is intact. A node that starts on this state directory serves its data`
  const next = `${done}; now start this node without --restore, and the others with empty state directories`
  const [given, saved] = [ring.nodes, nodes ?? ring.nodes].map(nodesOption)
  if (given === saved) return next
  const inBackup = `The backup has --nodes ${saved}`
  if (hostsText(ring.nodes) === hostsText(nodes ?? []))
    return `${next}\nThe hosts get new ids, so start all of them with --nodes ${given}. ${inBackup}`
  return (
    `${next}\nwarning: the hosts differ from those of the backup, and the cluster starts only when all of --nodes ${given} run. ` +
    `If you did not intend that, run 'corosync-node --set-aside --force', and restore with the right list. ${inBackup}`
  )
}

function hostsText(nodes: readonly ClusterMember[]): string {
  return nodes
    .map(({ address }) => normalAddress(address))
    .sort()
    .join()
}

function nodesOption(nodes: readonly ClusterMember[]): string {
  const sorted = nodes.toSorted((a, b) => a.nodeId - b.nodeId)
  return sorted.map(({ nodeId, address }) => `${nodeId}=${normalAddress(address)}`).join()
}
