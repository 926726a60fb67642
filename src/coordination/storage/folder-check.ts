// Checks at startup that a node can use its folder, without creating or reading anything large. In: the path. Out: the
// error that opening the services' directories would meet, and the facts that show a misplaced folder.

import { constants } from 'node:fs'
import { dirname, join } from 'node:path'
import { csErrorOfErrno } from '../../base/cs-errors.js'
import { hostDisk } from '../../base/sys/disk.js'
import { ReplicaFilesError } from '../../connection/core/errors.js'
import { IDENTITY_FILE, isDataFile } from '../../replication/storage/file-names.js'

const { R_OK, W_OK, X_OK } = constants

/** Returns why the folder cannot be used or created, or undefined if no problem is visible. */
export async function folderProblem(folder: string): Promise<ReplicaFilesError | undefined> {
  try {
    const entries = await hostDisk.readdir(folder).catch(unlessMissing)
    await checkWritable(folder)
    const names = (entries ?? []).filter(name => name !== 'lost+found')
    await Promise.all(names.map(name => checkDirectory(join(folder, name))))
    return undefined
  } catch (error) {
    const { errno = 0, message } = error as NodeJS.ErrnoException
    return new ReplicaFilesError(csErrorOfErrno(-errno), `${folder} cannot be used: ${message}`, { cause: error })
  }
}

/** Checks the path or, if it does not exist, the directory in which it would be created. */
async function checkWritable(path: string): Promise<void> {
  const isMissing = (await hostDisk.stat(path).catch(unlessMissing)) === undefined
  await (isMissing && dirname(path) !== path ? checkWritable(dirname(path)) : hostDisk.access(path, W_OK | X_OK))
}

async function checkDirectory(directory: string): Promise<void> {
  if (!(await hostDisk.stat(directory).catch(unlessMissing))?.isDirectory) return
  await hostDisk.access(directory, R_OK | W_OK | X_OK)
  // The process that is handing the directory over may remove a file meanwhile.
  const files = (await hostDisk.readdir(directory)).filter(isDataFile)
  await Promise.all(files.map(name => hostDisk.access(join(directory, name), R_OK).catch(unlessMissing)))
}

function unlessMissing(error: NodeJS.ErrnoException): undefined {
  if (error.code !== 'ENOENT') throw error
}

/** The mount point of the file system on which the path is, or would be created. */
export async function mountPointOf(path: string): Promise<string> {
  const parent = dirname(path)
  if (parent === path) return path
  const [own, above] = await Promise.all([path, parent].map(each => hostDisk.stat(each).catch(() => undefined)))
  return own === undefined || own.dev === above?.dev ? mountPointOf(parent) : path
}

/** True if one folder is a file-level copy of the other, which the replicas cannot tell from the original. */
export async function areCopies(a: string, b: string): Promise<boolean> {
  const read = async (folder: string): Promise<{ file: string; identity: string }> => {
    const path = join(folder, 'maps', IDENTITY_FILE)
    const { dev, ino } = await hostDisk.stat(path)
    return { file: `${dev} ${ino}`, identity: await hostDisk.readFile(path, 'hex') }
  }
  const [first, second] = await Promise.all([a, b].map(folder => read(folder).catch(() => undefined)))
  return first !== undefined && second !== undefined && first.file !== second.file && first.identity === second.identity
}
