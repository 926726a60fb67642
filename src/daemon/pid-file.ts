// The pid file, which also prevents a second daemon: it has a POSIX record lock, the same as that of the C daemon, so
// that neither starts while the other is running (spec: config 14.2). In: a path. Out: the held file, or why not.

import { closeSync, constants, ftruncateSync, openSync, unlinkSync, writeSync } from 'node:fs'
import { asSystemError, errorText } from '../engine/config/errors.js'

const PID_FILE_MODE = 0o640

/**
 * Takes a write lock on the whole file without waiting: false when another process holds it. Throws for any other
 * reason.
 */
export type LockFunction = (fd: number) => boolean | Promise<boolean>

export type PidFileResult =
  | { readonly kind: 'held'; readonly file: PidFile }
  | { readonly kind: 'taken' }
  | { readonly kind: 'denied' | 'failed'; readonly reason: string }

export class PidFile {
  readonly path: string
  /** Stays open while the process runs. Do not open the file again: closing it would release the lock. */
  readonly #fd: number

  private constructor(path: string, fd: number) {
    this.path = path
    this.#fd = fd
  }

  /** `lockFlags`: the flags with which `open` itself locks the file. */
  static async acquire(path: string, pid: number, lock: LockFunction, lockFlags = 0): Promise<PidFileResult> {
    let fd: number
    try {
      fd = openSync(path, constants.O_WRONLY | constants.O_CREAT | lockFlags, PID_FILE_MODE)
    } catch (error) {
      if (asSystemError(error).code === 'EAGAIN') return { kind: 'taken' }
      const denied = ['EACCES', 'EPERM', 'EROFS'].includes(asSystemError(error).code)
      return { kind: denied ? 'denied' : 'failed', reason: errorText(error) }
    }
    try {
      if (!(await lock(fd))) {
        closeSync(fd)
        return { kind: 'taken' }
      }
      // Write before truncating, so that the existing block is reused and a full disk does not prevent startup.
      const length = writeSync(fd, `${pid}\n`, 0)
      ftruncateSync(fd, length)
    } catch (error) {
      closeSync(fd)
      return { kind: 'failed', reason: errorText(error) }
    }
    return { kind: 'held', file: new PidFile(path, fd) }
  }

  /**
   * Deletes the pid file on a clean shutdown. After a crash the file remains, which is harmless because it is unlocked.
   */
  remove(): void {
    try {
      unlinkSync(this.path)
    } catch {
      // The file was already removed.
    }
    closeSync(this.#fd)
  }
}
