// Checks that files could be written in the state's folders. A replica appends to a log that is already open, so
// it notices a folder that has become unwritable only in the next election, and a full volume after some seconds.

import { constants, type StatsFs } from 'node:fs'
import { access, readdir, statfs } from 'node:fs/promises'
import { join } from 'node:path'
import type { ServiceReport } from '../observe/member-report.js'
import type { HostInspection } from './node-reporter.js'

/** The files that a replica opens for writing, at its start or in an election. Others may belong to the user. */
const WRITTEN_FILES = /^(lock|promise|manifest|reserve|log-\d+)$/
const REFUSALS: readonly unknown[] = ['EACCES', 'EPERM', 'EROFS']
/** With less free space, a node has no room to compact one large value, and refuses it once a commit needs its disk. */
const FREE_BYTES_MIN = 4 << 20
/** A compaction creates two files, and several replicas may compact at once. */
const FREE_INODES_MIN = 8

export async function inspectEmbeddedHost(
  servicesFolder: string | undefined,
  { replicaFolders = [], ...report }: ServiceReport = {},
): Promise<HostInspection> {
  const folders = servicesFolder === undefined ? replicaFolders : [servicesFolder, ...replicaFolders]
  return { file: undefined, problems: [], ...(await inspectFolders(folders)), ...report }
}

/** A missing folder has no fault. */
export async function inspectFolders(
  folders: readonly string[],
): Promise<Pick<HostInspection, 'unwritableFolder' | 'isVolumeFull'>> {
  const volumes = await Promise.all(folders.map(folder => statfs(folder).catch(() => undefined)))
  // Some FUSE file systems report no size, and btrfs has no limit on inodes.
  const isFull = ({ blocks, bavail, bsize, files, ffree }: StatsFs): boolean =>
    (blocks > 0 && bavail * bsize < FREE_BYTES_MIN) || (files > 0 && ffree < FREE_INODES_MIN)
  const isVolumeFull = volumes.some(volume => volume !== undefined && isFull(volume))
  return { unwritableFolder: await findUnwritable(folders), isVolumeFull }
}

/** The first of these folders, of their subfolders, or of the replicas' files in either, that refuses writes. */
async function findUnwritable(paths: readonly string[], depth = 2): Promise<string | undefined> {
  for (const path of paths) {
    const code = await access(path, constants.W_OK).catch((error: NodeJS.ErrnoException) => error.code)
    if (REFUSALS.includes(code)) return path
    const entries = depth > 0 ? await readdir(path, { withFileTypes: true }).catch(() => []) : []
    // A mount point has lost+found, which belongs to root.
    const inner = entries.filter(entry =>
      entry.isDirectory() ? depth > 1 && entry.name !== 'lost+found' : WRITTEN_FILES.test(entry.name),
    )
    const found = await findUnwritable(
      inner.map(({ name }) => join(path, name)),
      depth - 1,
    )
    if (found !== undefined) return found
  }
  return undefined
}
