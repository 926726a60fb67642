// The lock of a replica's directory. The kernel releases it when its holder exits; no process id or age is consulted.
// It has two parts: a file lock where this process can take one, which also excludes older releases and other hosts,
// and a socket (lock-socket.ts), which also excludes processes that cannot take the file lock.

import { constants } from 'node:fs'
import { join } from 'node:path'
import type { Disk, DiskFile, DiskStats } from '../../base/sys/disk.js'
import { native } from '../../base/sys/native.js'
import { lockOpenFile, shareFile } from '../../base/sys/thread.js'
import { hasListener, isLockFolder, LockSocket } from './lock-socket.js'

export const LOCK_FILE = 'lock'
/** The size of the lock file while its holder has no socket. Setting a size needs no free space. */
const NO_SOCKET_BYTES = 1
const O_EXLOCK = 0x20
const UV_FS_O_EXLOCK = 0x1000_0000
/** The `statfs` types of file systems that hosts share. The socket of another host looks like a dead one. */
const SHARED_FILE_SYSTEMS: ReadonlyMap<number, string> = new Map([
  [0x6969, 'NFS'],
  [0xff534d42, 'CIFS'],
  [0xfe534d42, 'SMB'],
  [0x00c36400, 'CephFS'],
  [0x01161970, 'GFS2'],
  [0x7461636f, 'OCFS2'],
  [0x0bd00bd0, 'Lustre'],
])
const NEEDS_BINDING = 'needs the native binding; install the package koffi beside this program'

/** The directories locked in this thread, for systems without per-descriptor locks. */
const taken = new Set<string>()

export function isLockName(name: string): boolean {
  return name === LOCK_FILE || isLockFolder(name)
}

export class DirectoryLock {
  readonly #directory: string
  readonly #disk: Disk
  readonly #path: string
  #file: DiskFile | undefined
  #locked: DiskStats | undefined
  #socket: LockSocket | undefined
  #lacksSocket = false

  private constructor(directory: string, disk: Disk) {
    this.#directory = directory
    this.#disk = disk
    this.#path = join(directory, LOCK_FILE)
  }

  /** Resolves with undefined if the lock is held, and rejects if that cannot be decided. `directory` is a real path. */
  static async acquire(directory: string, disk: Disk): Promise<DirectoryLock | undefined> {
    if (taken.has(directory)) return undefined
    taken.add(directory)
    const lock = new DirectoryLock(directory, disk)
    let isHeld = false
    try {
      isHeld = await lock.#take()
      return isHeld ? lock : undefined
    } finally {
      if (!isHeld) await lock.release()
    }
  }

  async #take(): Promise<boolean> {
    const file = await openLockFile(this.#path, this.#disk)
    if (file === undefined) return false
    this.#file = file
    this.#locked = await file.stat()
    if (hasBinding()) {
      // rule: directory-lock
      if (!lockOpenFile(file.fd)) return false
    } else if (!(await isOpenExclusively(this.#path, this.#disk))) return this.#takeSocketOnly(file)
    return process.platform === 'win32' || this.#addSocket(file)
  }

  async #addSocket(file: DiskFile): Promise<boolean> {
    try {
      this.#socket = await LockSocket.acquire(this.#directory, this.#disk)
    } catch {
      // The file system has no sockets, or is full. This process marks the file and then looks for a socket, and
      // `#takeSocketOnly` does the reverse, so at least one of two sees the other.
      this.#lacksSocket = true
      await file.truncate(NO_SOCKET_BYTES)
      return !(await hasListener(this.#directory, this.#disk))
    }
    if ((await file.stat()).size > 0) await file.truncate(0)
    return this.#socket !== undefined
  }

  async #takeSocketOnly(file: DiskFile): Promise<boolean> {
    const shared = SHARED_FILE_SYSTEMS.get((await this.#disk.statfs(this.#directory)).type >>> 0)
    if (shared !== undefined) throw new Error(`a lock on ${shared} ${NEEDS_BINDING}, or use a local disk`)
    this.#socket = await LockSocket.acquire(this.#directory, this.#disk).catch((cause: NodeJS.ErrnoException) => {
      const error = new Error(`cannot lock it with a Unix socket: ${cause.message}`, { cause })
      throw Object.assign(error, { errno: cause.errno, code: cause.code })
    })
    if (this.#socket === undefined) return false
    // rule: holder-without-socket
    if ((await file.stat()).size === NO_SOCKET_BYTES) {
      const advice = `or delete ${this.#path} if no process uses the directory`
      throw new Error(`its last user could not create a socket, so checking its lock ${NEEDS_BINDING}, ${advice}`)
    }
    return true
  }

  /** False, or an error, if a part of the lock is no longer at its path. */
  async isInPlace(): Promise<boolean> {
    const [{ dev, ino }] = await Promise.all([
      this.#disk.stat(this.#path),
      this.#socket && this.#disk.stat(this.#socket.path),
    ])
    return this.#locked?.ino === ino && this.#locked.dev === dev
  }

  async release(): Promise<void> {
    await this.#socket?.release()
    // A mark that remains only makes processes without a file lock refuse.
    if (this.#lacksSocket) await this.#file?.truncate(0).catch(() => {})
    try {
      await this.#file?.close()
    } finally {
      taken.delete(this.#directory)
    }
  }
}

/** True if a process holds the lock. It changes no file. `directory` is a real path. */
export async function isLocked(directory: string, disk: Disk): Promise<boolean> {
  if (taken.has(directory) || (await hasListener(directory, disk, false))) return true
  const path = join(directory, LOCK_FILE)
  if (!(await disk.exists(path))) return false
  const file = await openLockFile(path, disk, constants.O_RDONLY)
  if (file === undefined) return true
  try {
    if (hasBinding()) return !shareFile(file.fd)
    return exclusiveFlags() === 0 && (await file.stat()).size === NO_SOCKET_BYTES
  } finally {
    await file.close()
  }
}

function hasBinding(): boolean {
  if (process.platform !== 'linux') return false
  try {
    native()
    return true
  } catch {
    return false
  }
}

/** The flags with which `open` itself locks a file. Node.js has no constants for them, but passes them on. */
export function exclusiveFlags(): number {
  if (process.platform === 'win32') return UV_FS_O_EXLOCK
  return process.platform === 'darwin' || process.platform.endsWith('bsd') ? O_EXLOCK | constants.O_NONBLOCK : 0
}

/** Resolves with undefined if the file is already open exclusively. */
async function openLockFile(
  path: string,
  disk: Disk,
  flags = constants.O_WRONLY | constants.O_CREAT,
): Promise<DiskFile | undefined> {
  try {
    return await disk.open(path, flags | exclusiveFlags(), 0o600)
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code === 'EAGAIN' || code === 'EBUSY') return undefined
    throw error
  }
}

/** Tests the lock with a second `open`, because other runtimes may ignore the flags. */
async function isOpenExclusively(path: string, disk: Disk): Promise<boolean> {
  if (exclusiveFlags() === 0) return false
  const second = await openLockFile(path, disk)
  await second?.close()
  return second === undefined
}
