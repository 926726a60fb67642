// Creates the Unix socket of a coordination server. In: a server, a path and permissions. Out: a listening server.

import {
  chmodSync,
  chownSync,
  existsSync,
  linkSync,
  lstatSync,
  mkdtempSync,
  readlinkSync,
  rmSync,
  statSync,
  symlinkSync,
  unlinkSync,
} from 'node:fs'
import type { Server } from 'node:net'
import { basename, dirname, join, sep } from 'node:path'
import { Disk } from '../../base/sys/disk.js'
import { bindSocket, isServed, SOCKET_NAME, SocketDirectory } from '../../base/sys/socket-directory.js'
import { settledWithin } from '../../connection/core/validation/wait-options.js'

/** The kernel's limit. Node.js 20 truncates a longer path. */
const PATH_BYTES_MAX = process.platform === 'linux' ? 107 : 103
const IN_USE = 'another server listens there, or the file is not a socket'
const REMOVAL_MS = 2000

export type SocketRemoval = () => Promise<void> | undefined

export interface SocketPermissions {
  /**
   * The permissions of the socket. `private` is 600 from the first moment, whatever the umask. With `directory`, the
   * path is a symbolic link into a directory that only this user and `gid` can enter.
   */
  readonly mode: number | 'private' | 'directory'
  /** The group of the socket. The default is that of this process. */
  readonly gid?: number | undefined
}

/** Rejects if another server listens there. Resolves with a function to call before the server closes. */
export async function listenOnSocket(
  server: Server,
  path: string,
  { mode, gid }: SocketPermissions,
): Promise<SocketRemoval> {
  // For a missing directory, `listen` would report a misleading EACCES.
  if (!existsSync(dirname(path))) throw new Error(`there is no folder ${dirname(path)}`)
  // A server that was killed leaves its socket behind.
  if (existsSync(path) && !(await isServed(path))) rmSync(path)
  if (!existsSync(path) && isOwnLink(path)) unlinkSync(path)
  if (mode === 'directory') return listenInDirectory(server, path, gid)
  if (mode === 'private') return listenPrivately(server, path)
  await bindSocket(server, path)
  try {
    if (gid !== undefined) chownSync(path, -1, gid)
    chmodSync(path, mode)
  } catch (error) {
    throw new Error(`cannot set the socket's group and mode: ${(error as Error).message}`, { cause: error })
  }
  return () => {}
}

function linkTarget(path: string): string {
  return join(`${basename(path)}.d`, SOCKET_NAME)
}

function isOwnLink(path: string): boolean {
  return (
    lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() === true && readlinkSync(path) === linkTarget(path)
  )
}

async function listenInDirectory(server: Server, path: string, gid: number | undefined): Promise<SocketRemoval> {
  if (existsSync(path)) throw new Error(IN_USE)
  const directory = new SocketDirectory(join(dirname(path), linkTarget(path)))
  await directory.listen(server, gid)
  symlinkSync(linkTarget(path), path)
  return () => {
    if (directory.remove() && isOwnLink(path)) unlinkSync(path)
  }
}

/** The umask belongs to the application, so the socket is created in a folder that no other user can enter. */
async function listenPrivately(server: Server, path: string): Promise<SocketRemoval> {
  if (existsSync(path)) throw new Error(IN_USE)
  const folder = mkdtempSync(`${dirname(path)}${sep}.`)
  try {
    const hidden = join(folder, 's')
    const excess = Math.max(Buffer.byteLength(path), Buffer.byteLength(hidden)) - PATH_BYTES_MAX
    if (excess > 0) throw new Error(`the path is ${excess} bytes too long for a socket`)
    await bindSocket(server, hidden)
    chmodSync(hidden, 0o600)
    linkSync(hidden, path)
  } finally {
    rmSync(folder, { recursive: true })
  }
  const { ino } = statSync(path)
  return () => removeOwnSocket(path, ino)
}

/** The socket may be on the disk of the state, which may hang. The next start removes one that is left. */
async function removeOwnSocket(path: string, ino: number): Promise<void> {
  const disk = new Disk(path)
  let isPending = true
  const removal = disk
    .stat(path)
    .then(file => (file.ino === ino && isPending ? disk.unlink(path) : undefined))
    .finally(() => {
      isPending = false
    })
  await settledWithin(REMOVAL_MS, removal)
  if (isPending) disk.abandon()
  isPending = false
}
