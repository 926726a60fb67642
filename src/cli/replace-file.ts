// Replaces a file atomically: after a crash or on a full disk, it has either the old or the new contents. In: a path,
// bytes. A temporary file is written in the same directory, synced and renamed. Owner, group, mode and symbolic links
// are preserved. Files that a rename cannot replace are overwritten in place: hard-linked files, mount points, devices,
// and files in a directory that the user cannot write to.

import { randomBytes } from 'node:crypto'
import {
  accessSync,
  closeSync,
  constants,
  fchmodSync,
  fchownSync,
  fstatSync,
  fsyncSync,
  ftruncateSync,
  openSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  renameSync,
  rmSync,
  type Stats,
  statSync,
  writeSync,
} from 'node:fs'
import { dirname, resolve } from 'node:path'
import { guardAgainstSignals } from './interruption.js'

/** The maximum number of symbolic links to follow, as in the kernel. */
const LINKS_MAX = 40
/** Errors that mean the directory's permissions or the file's owner prevent a replacement. */
const DENIED: ReadonlySet<string | undefined> = new Set(['EACCES', 'EPERM', 'EROFS'])
/** Errors that mean the file is itself a mount point, as is common in containers. */
const MOUNTED: ReadonlySet<string | undefined> = new Set(['EBUSY', 'EXDEV'])

/** One replacement of a file. Throws node:fs errors. The caller must call `close`; signals wait until then. */
export class FileReplacement {
  readonly #target: string
  /** The path of the temporary file; undefined when overwriting in place. */
  #beside: string | undefined
  #fd = -1
  #releaseSignals: (() => void) | undefined

  /**
   * `mode` applies only if the file does not exist yet, and is reduced by the umask. Signals wait for the event loop,
   * so a caller that continues with long synchronous work passes false for `defersSignals`.
   */
  constructor(path: string, mode = 0o666, defersSignals = true) {
    this.#target = targetOf(path)
    const old = statSync(this.#target, { throwIfNoEntry: false })
    if (old?.isFile()) accessSync(this.#target, constants.W_OK)
    // A pipe or a device may block for ever.
    if (defersSignals && (old === undefined || old.isFile())) this.#releaseSignals = guardAgainstSignals()
    try {
      const opened =
        old === undefined || (old.isFile() && old.nlink === 1) ? openBeside(this.#target, old, mode) : undefined
      this.#beside = opened?.path
      this.#fd = opened?.fd ?? openOld(this.#target)
    } catch (error) {
      this.close()
      throw error
    }
  }

  setMode(mode: number): void {
    fchmodSync(this.#fd, mode)
  }

  write(bytes: Uint8Array): void {
    if (this.#beside === undefined) {
      overwrite(this.#fd, bytes)
      return
    }
    writeWhole(this.#fd, bytes)
    fsyncSync(this.#fd)
    try {
      renameSync(this.#beside, this.#target)
      this.#beside = undefined
    } catch (error) {
      if (!MOUNTED.has(codeOf(error))) throw error
      const { mode } = fstatSync(this.#fd)
      this.close()
      this.#fd = openOld(this.#target)
      fchmodSync(this.#fd, mode)
      overwrite(this.#fd, bytes)
      return
    }
    syncFolder(dirname(this.#target))
  }

  /** Releases the file. The old contents remain unless `write` succeeded. */
  close(): void {
    this.#releaseSignals?.()
    this.#releaseSignals = undefined
    if (this.#fd >= 0) closeSync(this.#fd)
    this.#fd = -1
    if (this.#beside !== undefined) rmSync(this.#beside, { force: true })
    this.#beside = undefined
  }
}

export function replaceFile(path: string, text: string, { defersSignals = true } = {}): void {
  const file = new FileReplacement(path, undefined, defersSignals)
  try {
    file.write(Buffer.from(text))
  } finally {
    file.close()
  }
}

function codeOf(error: unknown): string | undefined {
  return (error as NodeJS.ErrnoException).code
}

/** Resolves all symbolic links, even if the last one is dangling. */
function targetOf(path: string): string {
  let target = path
  for (let links = 0; links < LINKS_MAX; links++) {
    try {
      return realpathSync(target)
    } catch (error) {
      if (codeOf(error) !== 'ENOENT') throw error
    }
    try {
      target = resolve(dirname(target), readlinkSync(target))
    } catch {
      break
    }
  }
  return target
}

/**
 * Creates the temporary file. Returns undefined if the user may not replace the old file and must overwrite it instead.
 */
function openBeside(
  target: string,
  old: Stats | undefined,
  mode: number,
): { readonly path: string; readonly fd: number } | undefined {
  const path = `${target}.new-${randomBytes(4).toString('hex')}`
  let fd: number | undefined
  try {
    // Keep the file private until it has the mode of the old one.
    fd = openSync(path, 'wx', old === undefined ? mode : 0o600)
    if (old === undefined) return { path, fd }
    const { uid, gid } = fstatSync(fd)
    if (uid !== old.uid || gid !== old.gid) fchownSync(fd, old.uid, old.gid)
    fchmodSync(fd, old.mode)
    return { path, fd }
  } catch (error) {
    if (fd !== undefined) {
      closeSync(fd)
      rmSync(path, { force: true })
    }
    if (old === undefined || !DENIED.has(codeOf(error))) throw error
    return undefined
  }
}

function openOld(target: string): number {
  return openSync(target, statSync(target).isFile() ? 'r+' : 'w')
}

/** Overwrites in place and truncates last, so that the old contents can be restored if the disk is full. */
function overwrite(fd: number, bytes: Uint8Array): void {
  if (!fstatSync(fd).isFile()) {
    writeWhole(fd, bytes)
    return
  }
  const before = readFileSync(fd)
  try {
    writeWhole(fd, bytes, 0)
    ftruncateSync(fd, bytes.length)
    fsyncSync(fd)
  } catch (error) {
    writeWhole(fd, before, 0)
    ftruncateSync(fd, before.length)
    throw error
  }
}

/** Retries short writes, which occur on a nearly full disk. The retry then fails with the actual error. */
function writeWhole(fd: number, bytes: Uint8Array, at: number | null = null): void {
  for (let done = 0; done < bytes.length; ) {
    done += writeSync(fd, bytes, done, bytes.length - done, at === null ? null : at + done)
  }
}

/** Syncs the directory so that the rename survives a crash. Not every file system supports this. */
function syncFolder(path: string): void {
  try {
    const fd = openSync(path, 'r')
    try {
      fsyncSync(fd)
    } finally {
      closeSync(fd)
    }
  } catch {
    // Ignore the error, because the rename itself has succeeded.
  }
}
