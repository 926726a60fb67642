// Turns the options of `replicate` into a quorum and a place for the state. In: the options, and the node's settings
// and disk. Out: the guarantees, or an error that names the option to add. No missing setting selects a weaker one.

import { resolve } from 'node:path'
import { CsError } from '../base/cs-errors.js'
import { ClusterError, ReplicaFilesError } from '../connection/core/errors.js'
import type { ClusterHandle } from '../connection/core/handle.js'
import { isMajority, quorumOf } from './arguments.js'
import type { ReplicaOptions } from './replicate.js'
import { applicationDiskOf, defaultFolderIn, holdsState } from './storage/default-folder.js'
import { IDENTITY_FILE } from './storage/file-names.js'

export interface Guarantees {
  readonly quorum: number | 'majority'
  readonly hasMajority: boolean
  /** Undefined if this replica keeps the state in memory only. */
  readonly path: string | undefined
  readonly fsync: boolean
}

export async function guaranteesOf(cluster: ClusterHandle, name: string, options: ReplicaOptions): Promise<Guarantees> {
  const quorum = options.quorum ?? 'majority'
  const hasMajority = isMajority(cluster, quorumOf(cluster, quorum))
  if (!hasMajority) checkOptimistic(quorum, options)
  const path = hasMajority ? directoryOf(cluster, name, options) : undefined
  const option = !hasMajority ? `quorum: ${quorum}` : path === undefined ? 'memoryOnly' : `the directory ${path}`
  await checkDefaultFolder(cluster, name, option, path)
  return { quorum, hasMajority, path, fsync: path !== undefined && options.fsync !== false }
}

function checkOptimistic(quorum: number | 'majority', options: ReplicaOptions): void {
  if (quorum === 'majority') {
    throw invalid(
      'a majority as quorum needs a configuration with a nodelist. Add one, or pass quorum: 0, with which every side ' +
        'of a partition accepts commands, and all but one lose theirs',
    )
  }
  const { directory, fsync, followConfiguration, memoryOnly } = options
  const needs = {
    directory: typeof directory === 'string',
    fsync,
    followConfiguration,
    'memoryOnly: false': memoryOnly === false,
  }
  for (const [option, isSet] of Object.entries(needs))
    if (isSet) throw invalid(`${option} needs quorum 'majority', and a configuration with a nodelist`)
}

/** An option of the call overrides a setting of the node or the handle. */
function directoryOf(cluster: ClusterHandle, name: string, options: ReplicaOptions): string | undefined {
  const { directory, fsync, memoryOnly } = options
  if (memoryOnly && (fsync || typeof directory === 'string'))
    throw invalid(`memoryOnly contradicts ${fsync ? 'fsync: true' : 'directory'}: remove one of them`)
  if (memoryOnly || typeof directory === 'string') return directory ?? undefined
  const { nodeFolder } = applicationDiskOf(cluster)
  if (cluster.context.isMemoryOnly) {
    if (!fsync && memoryOnly !== false) return undefined
    throw invalid(`${fsync ? 'fsync' : 'memoryOnly: false'} needs a directory, because this handle has memoryOnly`)
  }
  if (nodeFolder !== undefined) return defaultFolderIn(nodeFolder, name)
  const places = cluster.engine === 'daemon' ? '(only an embedded node has a stateDir)' : 'or stateDir to the node'
  // rule: replica-needs-disk
  throw invalid(
    `the replica '${name}' needs a directory for its state: pass directory to replicate ${places}. If the state may ` +
      'be lost when all nodes stop, pass memoryOnly: true',
  )
}

/**
 * Rejects if the default folder has a state that `option` would leave unread. The replicas would otherwise start a
 * second, empty state beside it, and a restored backup would be ignored. `path` is the directory in use, if any.
 */
export async function checkDefaultFolder(
  cluster: ClusterHandle,
  name: string,
  option: string,
  path?: string,
): Promise<void> {
  const disk = applicationDiskOf(cluster)
  if (disk.nodeFolder === undefined) return
  const folder = defaultFolderIn(disk.nodeFolder, name)
  if (path !== undefined && resolve(path) === folder) return
  // A node with `memoryOnly` needs no access to its state directory.
  if (!(await holdsState(folder, disk.list).catch(() => !cluster.context.isMemoryOnly))) return
  if (path !== undefined) {
    // A link may lead to the same directory.
    const read = (directory: string): Promise<Uint8Array> => disk.filesAt(directory).read(IDENTITY_FILE)
    const identities = await Promise.all([read(folder), read(path)]).catch(() => undefined)
    if (identities !== undefined && Buffer.compare(...identities) === 0) return
  }
  const other = path === undefined ? 'To give up this copy, move that folder away' : `Or move that folder to ${path}`
  // rule: default-folder-is-not-ignored
  throw new ReplicaFilesError(
    CsError.EXIST,
    `the replica '${name}' has a state in ${folder}, which ${option} would ignore. To use it, run a replica with ` +
      `quorum: 'majority', and without directory and memoryOnly. ${other}`,
  )
}

function invalid(message: string): ClusterError {
  return new ClusterError(CsError.INVALID_PARAM, message)
}
