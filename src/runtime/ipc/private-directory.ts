// The directory with the files of one connection (spec: ipc 4.5, 5.4, 10.4). The daemon creates and fills it before the
// client gets access. Afterwards the client may change anything in it, so files are checked before they are removed.

import {
  chmodSync,
  chownSync,
  closeSync,
  constants,
  fchmodSync,
  fchownSync,
  fstatSync,
  ftruncateSync,
  mkdtempSync,
  openSync,
  rmdirSync,
} from 'node:fs'
import { basename } from 'node:path'
import { Errno } from '../../base/sys/errno.js'
import { native, sysError } from '../../base/sys/native.js'
import type { Credentials } from './types.js'

const DIRECTORY_MODE = 0o770
const FILE_MODE = 0o600

export class PrivateDirectory {
  readonly path: string
  readonly #identity: string
  /** The names of the files in the directory, in creation order. */
  readonly #files: string[] = []

  /** Creates the directory, whose path is `start` followed by six random characters. Throws a node:fs error. */
  constructor(start: string) {
    this.path = mkdtempSync(start)
    try {
      const fd = openSync(this.path, constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW)
      this.#identity = identity(fd)
      closeSync(fd)
    } catch (error) {
      rmdirSync(this.path)
      throw error
    }
  }

  /**
   * Creates a zero-filled file of `size` bytes; the caller closes the descriptor. Throws a node:fs error, or SysError
   * (ENOSPC) if there is no room.
   */
  createFile(path: string, size: number, owner: Credentials): number {
    const fd = openSync(path, constants.O_RDWR | constants.O_CREAT | constants.O_EXCL, FILE_MODE)
    this.#files.push(basename(path))
    try {
      ftruncateSync(fd, size)
      // Allocate now, so that lack of space is an error here instead of a SIGBUS on first access.
      let refused: number
      do refused = native().posix_fallocate(fd, 0, size)
      while (refused === Errno.EINTR)
      if (refused !== 0) throw sysError(refused, 'posix_fallocate')
      allowed(() => fchownSync(fd, owner.uid, owner.gid))
      fchmodSync(fd, FILE_MODE)
    } catch (error) {
      closeSync(fd)
      throw error
    }
    return fd
  }

  /** Gives the client access to the directory. */
  handOver(owner: Credentials): void {
    chmodSync(this.path, DIRECTORY_MODE)
    allowed(() => chownSync(this.path, owner.uid, owner.gid))
  }

  /** Removes the files (latest ring first, data before header) and the directory. Missing files are ignored. */
  remove(): void {
    let fd: number
    try {
      fd = openSync(this.path, constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW)
    } catch {
      return
    }
    try {
      // The client may have replaced the directory with another one.
      if (identity(fd) !== this.#identity) return
      for (const name of this.#files.toReversed()) native().unlinkat(fd, name, 0)
    } finally {
      closeSync(fd)
    }
    try {
      rmdirSync(this.path)
    } catch {
      // The directory is already gone, or the client left files in it.
    }
  }
}

function identity(fd: number): string {
  const { dev, ino } = fstatSync(fd, { bigint: true })
  return `${dev}:${ino}`
}

/** Ignores EPERM: an unprivileged daemon cannot change file ownership, and serves only its own user. */
function allowed(change: () => void): void {
  try {
    change()
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EPERM') throw error
  }
}
