// The real disk behind the record of the directories of applications
// (../../replication/storage/stored-applications.ts).

import { dirname, join } from 'node:path'
import { Disk, hostDisk } from '../../base/sys/disk.js'
import { replaceDurably, syncDirectory } from '../../base/sys/durable-files.js'
import { mountPointOf } from '../../coordination/storage/folder-check.js'
import { isAbsence } from '../../coordination/storage/host-marker.js'
import { formerFolderProblem } from '../../coordination/storage/other-folders.js'
import { LOCATIONS_FILE, type LocationsDisk } from '../../replication/storage/stored-applications.js'

/** A hung volume of an application must not keep its node from starting. Its content then counts as unknown. */
const LIST_TIMEOUT_MS = 4000

export function hostLocations(nodeFolder: string | undefined, nodeId: number): LocationsDisk {
  const folder = nodeFolder ?? ''
  const file = join(folder, LOCATIONS_FILE)
  return {
    nodeFolder,
    mountPointOf,
    list: path => (path === folder || dirname(path) === folder ? hostDisk.readdir(path) : listInTime(path)),
    readLocations: () =>
      hostDisk.readFile(file, 'utf8').catch((error: NodeJS.ErrnoException) =>
        // A node that may not read its folder fails to start, or has stored nothing there.
        isAbsence(error) || error.code === 'EACCES' ? undefined : Promise.reject(error),
      ),
    writeLocations: async text => {
      // With `memoryOnly`, the start has not checked this, and a new folder would hide the former one.
      const problem = await formerFolderProblem(folder, nodeId)
      if (problem !== undefined) throw problem
      await hostDisk.mkdir(folder, { recursive: true, mode: 0o700 })
      await replaceDurably(file, text, hostDisk)
      await syncDirectory(dirname(folder), hostDisk)
    },
  }
}

function listInTime(path: string): Promise<readonly string[]> {
  const disk = new Disk(dirname(path))
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => {
      disk.abandon()
      reject(new Error(`${path} does not respond`))
    }, LIST_TIMEOUT_MS)
    disk
      .readdir(path)
      .then(resolve, reject)
      .finally(() => clearTimeout(timer))
  })
}
