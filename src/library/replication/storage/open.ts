// The directory of a replica, as a program names it: opened before the replica joins.

import { randomInt } from 'node:crypto'
import { CsError, csErrorOfErrno } from '../../../base/cs-errors.js'
import { ClusterError, ReplicaFilesError } from '../../core/errors.js'
import type { ClusterHandle } from '../../core/handle.js'
import { ReplicaDirectory } from './directory.js'
import { DirectoryFiles } from './files.js'

export interface DiskOptions {
  /**
   * With a majority as quorum: a directory in which this replica keeps its state, so that it has that when it starts
   * again. Each replica needs one of its own.
   */
  readonly directory?: string
  /**
   * With a directory: commands are answered when more than half of the voters have them on disk, so that all nodes may
   * fail at once. The same for all replicas of a state.
   */
  readonly fsync?: boolean
}

/** Undefined when the replica keeps its state in memory alone. */
export async function openReplicaDirectory(
  cluster: ClusterHandle,
  name: string,
  { directory, fsync = false }: DiskOptions,
  isMajority: boolean,
): Promise<ReplicaDirectory | undefined> {
  if (directory === undefined && !fsync) return undefined
  if (directory === undefined) throw new ClusterError(CsError.INVALID_PARAM, 'fsync needs a directory')
  if (!isMajority)
    throw new ClusterError(
      CsError.INVALID_PARAM,
      "directory needs quorum 'majority', and a configuration with a nodelist",
    )
  const self = { nodeId: cluster.nodeId, pid: process.pid, incarnation: randomInt(2 ** 31) }
  const options = { name, self, isSynced: fsync }
  const opened = await ReplicaDirectory.open(new DirectoryFiles(directory), options).catch((error: unknown) => {
    if (error instanceof ClusterError) throw error
    const { errno = 0, message } = error as NodeJS.ErrnoException
    throw new ReplicaFilesError(csErrorOfErrno(-errno), `${directory} cannot be used: ${message}`, { cause: error })
  })
  for (const { name: file, bytes } of opened.torn) {
    cluster.context.log('notice', `The last ${bytes} bytes of ${directory}/${file} were not finished, and are cut off.`)
  }
  return opened
}
