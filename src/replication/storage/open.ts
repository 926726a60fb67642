// Opens the directory of a replica by its path, before the replica joins: for `replicate()`, for the built-in services,
// and for a restore. The code of directories is loaded on demand, because most clients of a daemon have none.

import { randomInt } from 'node:crypto'
import { csErrorOfErrno } from '../../base/cs-errors.js'
import { lazyModule } from '../../base/sys/lazy-module.js'
import { FeatureKey } from '../../connection/core/context.js'
import { ClusterError, ReplicaFilesError } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import type { ImageSource } from '../consensus/journal.js'
import { FIRST_WITNESS, type ReplicaId } from '../consensus/replica-id.js'
import { applicationDiskOf } from './default-folder.js'
import type { DirectoryOptions, ReplicaDirectory } from './directory.js'
import type { DiskWatch } from './disk-watch.js'
import { DirectoryFiles, type StorageFiles } from './files.js'
import type { VolumeFiles } from './volume-files.js'

const loadDirectory = lazyModule(() => import('./directory.js'))
const loadRecovery = lazyModule(() => import('./recovery.js'))

/** The most bytes of a snapshot and entries that are restored in one step. */
const INLINE_BYTES = 256 << 10
const SERVICE_WATCHES = new FeatureKey<Set<DiskWatch>>()

export interface DiskOptions {
  /**
   * The directory in which this replica stores its state. Default: a folder in the `stateDir` of an embedded node.
   * Requires a majority as quorum. Each replica needs its own directory. Loading it calls `restore`, and then `apply`
   * for later commands.
   *
   * Disk I/O runs on worker threads. It uses your thread pool only on Deno and Bun, with `--permission`, or if no
   * worker can start.
   */
  readonly directory?: string
  /**
   * Acknowledges a command only when a majority of the voters has it on disk, so that it survives the simultaneous
   * failure of all nodes. Default: true, unless the state is in memory only. It must be the same for all replicas of a
   * state, and false if they have a witness.
   */
  readonly fsync?: boolean
  /**
   * Stores nothing, even if the node has a `stateDir`, so the state is lost when all nodes stop. Without `directory`,
   * the default is the `memoryOnly` of the node or the handle.
   */
  readonly memoryOnly?: boolean
}

interface ServiceDirectoryOptions extends Pick<DirectoryOptions, 'batchMs' | 'onOpeningStalled' | 'mayHaveMoved'> {
  /** Accounts for the files on the volume of the node. */
  readonly onVolume?: (files: StorageFiles) => VolumeFiles
  /** Leases depend on it, so it does not wait for the other directories of a slow disk. */
  readonly isUrgent?: boolean
}

/** Opens the directory of an application's replica. */
export function openReplicaDirectory(
  cluster: ClusterHandle,
  name: string,
  path: string,
  fsync: boolean,
): Promise<ReplicaDirectory> {
  return openDirectory(cluster, applicationDiskOf(cluster).filesAt(path), { name, isSynced: fsync })
}

/**
 * The directory of a built-in service, which always waits for the disk. Damaged files are set aside with an error in
 * the log, and the directory then reports `isDamaged`. `batchMs` delays the batches of commands.
 */
export function openServiceDirectory(
  cluster: ClusterHandle,
  name: string,
  path: string,
  { isUrgent, ...options }: ServiceDirectoryOptions = {},
): Promise<ReplicaDirectory> {
  return openDirectory(cluster, new DirectoryFiles(path, isUrgent), {
    name,
    neighbours: cluster.context.feature(SERVICE_WATCHES, () => new Set()),
    isSynced: true,
    replacesDamaged: true,
    ...options,
  })
}

/** Writes a state into a directory that is empty or does not exist. Throws a ReplicaFilesError for any other. */
export async function writeRestoredDirectory(
  path: string,
  { name, nodeId }: { readonly name: string; readonly nodeId: number },
  state: { readonly length: number; readonly image: ImageSource },
): Promise<void> {
  const { lockDirectory } = await loadDirectory()
  const { createWithImage } = await loadRecovery()
  return withFiles(new DirectoryFiles(path), async files => {
    await lockDirectory(files)
    try {
      await createWithImage(files, { name, directoryId: newDirectoryId(nodeId) }, state)
    } finally {
      await files.unlock()
    }
  })
}

async function openDirectory(
  cluster: ClusterHandle,
  files: StorageFiles,
  { onVolume, ...options }: Omit<DirectoryOptions, 'self' | 'log'> & ServiceDirectoryOptions,
): Promise<ReplicaDirectory> {
  const { ReplicaDirectory } = await loadDirectory()
  const isCancelled = (): boolean => cluster.context.departure.isClosed
  const self = newDirectoryId(cluster.nodeId)
  const log: DirectoryOptions['log'] = (level, message, isAlert) =>
    isAlert ? cluster.context.alert(level, message) : cluster.context.log(level, message)
  return withFiles(files, () => {
    const space = onVolume?.(files)
    return ReplicaDirectory.open(space ?? files, {
      ...options,
      inlineBytes: INLINE_BYTES,
      timers: cluster.context.timers,
      self,
      log,
      isCancelled,
      space,
    })
  })
}

function newDirectoryId(nodeId: number): ReplicaId {
  return { nodeId, pid: process.pid, incarnation: randomInt(FIRST_WITNESS) }
}

/** Turns errors of the file system into a ReplicaFilesError. */
async function withFiles<T>(files: StorageFiles, use: (files: StorageFiles) => Promise<T>): Promise<T> {
  const { path } = files
  try {
    return await use(files)
  } catch (error) {
    if (error instanceof ClusterError) throw error
    const { errno = 0, message } = error as NodeJS.ErrnoException
    throw new ReplicaFilesError(csErrorOfErrno(-errno), `${path} cannot be used: ${message}`, { cause: error })
  }
}
