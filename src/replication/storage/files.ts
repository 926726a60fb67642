// The minimal file system interface that replicas need, so that tests can inject faults. All names refer to files in
// one directory.

import { constants, type FSWatcher, watch } from 'node:fs'
import { constants as system } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { Disk, type DiskFile, FREE_STEP_BYTES, spaceOfVolume } from '../../base/sys/disk.js'
import { hasSyncedWrites, isSyncDue, renameFile, syncDirectory } from '../../base/sys/durable-files.js'
import { DirectoryLock, isLockName, LOCK_FILE } from './lock.js'

/** A volume with less free space or fewer free inodes than this counts as full. */
const FULL_BYTES = 2 << 20
const FULL_INODES = 64

export interface StorageFile {
  /** Writes all the bytes at that offset. */
  write(bytes: Uint8Array, at: number): Promise<void>
  /** Flushes the written data to disk. */
  sync(): Promise<void>
  truncate(length: number): Promise<void>
  close(): Promise<void>
}

/** A file that is open for reading. It stays readable after the same StorageFiles has removed it. */
export interface StorageReader {
  readonly size: number
  /** The inode and the change time. They differ in a copy, even in one that has overwritten the file. */
  readonly stamp?: string | undefined
  /** Returns exactly these bytes, or rejects. It may put them into `buffer`, which must be large enough. */
  read(at: number, length: number, buffer?: Uint8Array): Promise<Uint8Array>
  close(): Promise<void>
}

export interface StorageSpace {
  /** The bytes that an unprivileged process can still write. */
  readonly freeBytes: number
  readonly totalBytes: number
  /** Undefined if the file system has no limit. */
  readonly freeInodes?: number | undefined
}

export interface StorageFiles {
  /** The directory's path, for messages. */
  readonly path: string
  list(): Promise<readonly string[]>
  read(name: string): Promise<Uint8Array>
  openReader(name: string): Promise<StorageReader>
  /** The space of the directory's file system. */
  space(): Promise<StorageSpace>
  /** Creates the file if it is not there. With `isSynced`, each write is on disk when it resolves. */
  open(name: string, isSynced?: boolean): Promise<StorageFile>
  rename(from: string, to: string): Promise<void>
  remove(name: string): Promise<void>
  /** Syncs the directory, so that created, renamed and removed names are on disk. */
  syncNames(): Promise<void>
  /** Locks the directory. Resolves with false if another replica holds the lock. */
  lock(): Promise<boolean>
  unlock(): Promise<void>
  /** Calls back when the locked directory has been removed. */
  onRemoved?(callback: () => void): void
  /** If the locked directory is no longer at its path, creates and locks it again, and returns true. */
  reclaim?(): Promise<boolean>
  /** Lets the process exit although calls are pending. */
  abandon?(): void
}

export class DirectoryFiles implements StorageFiles {
  path: string
  readonly #isUrgent: boolean
  #disk: Disk
  #lock: DirectoryLock | undefined
  /** The file system on which the directory was first locked. */
  #device: number | undefined
  /** The files that are open for reading, or being opened. */
  readonly #readers = new Set<Promise<DiskFile>>()
  #watcher: FSWatcher | undefined
  #onRemoved: (() => void) | undefined

  /** `isUrgent`: leases depend on this directory. */
  constructor(path: string, isUrgent = false) {
    this.#isUrgent = isUrgent
    this.path = resolve(path)
    this.#disk = new Disk(dirname(this.path), isUrgent)
  }

  #at(name: string): string {
    return join(this.path, name)
  }

  async lock(): Promise<boolean> {
    const created = await this.#disk.mkdir(this.path, { recursive: true, mode: 0o700 })
    // Sync the parents of newly created directories, so that their entries survive a crash.
    if (created !== undefined) {
      for (let at = this.path; at.length >= created.length; at = dirname(at))
        await syncDirectory(dirname(at), this.#disk)
    }
    const parent = await this.#disk.stat(dirname(this.path))
    this.path = await this.#disk.realpath(this.path)
    const { dev } = await this.#disk.stat(this.path)
    // The original directory may return with its disk, and would then be an outdated copy.
    if (dev !== (this.#device ?? dev)) throw new Error(`${this.path} is on another file system now`)
    // Directories such as /mnt/a and /mnt/b may be different disks, and must not wait for each other.
    if (dev !== parent.dev) this.#disk = new Disk(this.path, this.#isUrgent)
    const lock = await DirectoryLock.acquire(this.path, this.#disk)
    if (lock === undefined) return false
    this.#lock = lock
    this.#device = dev
    return true
  }

  async unlock(): Promise<void> {
    const lock = this.#lock
    this.#lock = undefined
    this.#watcher?.close()
    await lock?.release()
  }

  /** Watches the lock file, which is never written, so this costs nothing until the file is removed. */
  onRemoved(callback: () => void): void {
    this.#onRemoved = callback
    const check = async (): Promise<void> => {
      if (!(await this.#isInPlace()) && this.#lock !== undefined) callback()
    }
    try {
      this.#watcher = watch(this.#at(LOCK_FILE), { persistent: false }, check).on('error', check)
    } catch {
      // Without inotify, a removal is detected only when the next promise or new file fails to be written.
    }
  }

  async reclaim(): Promise<boolean> {
    if (await this.#isInPlace()) return false
    await this.unlock()
    if (!(await this.lock())) throw new Error(`${this.path} is used by another replica now`)
    if (this.#onRemoved !== undefined) this.onRemoved(this.#onRemoved)
    return true
  }

  #isInPlace(): Promise<boolean> {
    return this.#checkInPlace().then(
      () => true,
      () => false,
    )
  }

  /**
   * Throws unless the path still leads to the locked directory. Called before every change by path, because after a
   * move the path may lead to other files, such as a restored backup.
   */
  async #checkInPlace(): Promise<void> {
    // rule: write-only-locked-directory
    if (!(await this.#lock?.isInPlace())) {
      throw new Error(`${this.path} is no longer the directory that this replica has locked`)
    }
  }

  async list(): Promise<readonly string[]> {
    return (await this.#disk.readdir(this.path)).filter(name => !isLockName(name))
  }

  async read(name: string): Promise<Uint8Array> {
    const reader = await this.openReader(name)
    return reader.read(0, reader.size).finally(() => reader.close())
  }

  async openReader(name: string): Promise<StorageReader> {
    const opening = this.#disk.open(this.#at(name), 'r')
    const forget = (): boolean => this.#readers.delete(opening)
    this.#readers.add(opening)
    opening.catch(forget)
    const file = await opening
    const close = (): Promise<void> => file.close().finally(forget)
    const read = async (at: number, length: number, buffer?: Uint8Array): Promise<Uint8Array> => {
      const bytes = await file.read(at, length, buffer)
      if (bytes.length < length) throw new Error(`${this.#at(name)} was truncated`)
      return bytes
    }
    try {
      const { size, ino, ctimeMs } = await file.stat()
      return { size, stamp: `${ino} ${ctimeMs}`, read, close }
    } catch (error) {
      await close()
      throw error
    }
  }

  async space(): Promise<StorageSpace> {
    const stats = await this.#disk.statfs(this.path)
    return { ...spaceOfVolume(stats), freeInodes: stats.files > 0 ? stats.ffree : undefined }
  }

  abandon(): void {
    this.#disk.abandon()
  }

  async open(name: string, isSynced = false): Promise<StorageFile> {
    await this.#checkInPlace()
    const flags = constants.O_RDWR | constants.O_CREAT | (isSynced && hasSyncedWrites() ? constants.O_DSYNC : 0)
    const handle = await this.#disk.open(this.#at(name), flags, 0o600)
    return {
      write:
        isSynced && !hasSyncedWrites()
          ? (bytes, at) => handle.write(bytes, at).then(() => handle.datasync())
          : (bytes, at) => handle.write(bytes, at),
      sync: () => handle.datasync(),
      truncate: length => handle.truncate(length),
      close: () => handle.close(),
    }
  }

  async rename(from: string, to: string): Promise<void> {
    await this.#checkInPlace()
    return renameFile(this.#at(from), this.#at(to), this.#disk)
  }

  async remove(name: string): Promise<void> {
    const large = await this.#openIfLarge(name).catch(() => undefined)
    try {
      await this.#checkInPlace()
      await this.#disk.unlink(this.#at(name)).catch((error: NodeJS.ErrnoException) => {
        if (error.code !== 'ENOENT') throw error
      })
      // After an error, `close` frees the rest.
      if (large !== undefined && this.#readers.size === 0) await this.#free(large).catch(() => {})
    } finally {
      await large?.close()
    }
  }

  async #openIfLarge(name: string): Promise<DiskFile | undefined> {
    const { size } = await this.#disk.stat(this.#at(name))
    return size > FREE_STEP_BYTES ? this.#disk.open(this.#at(name), 'r+') : undefined
  }

  async #free(removed: DiskFile): Promise<void> {
    // A power cut must not bring back the name with a part of the content.
    await this.syncNames()
    await removed.freeIfUnlinked()
  }

  syncNames(): Promise<void> {
    return syncDirectory(this.path, this.#disk)
  }
}

/** True for the error of a full volume or quota. */
export function isOutOfSpace(error: unknown): boolean {
  const { code, errno } = error as NodeJS.ErrnoException
  return code === 'ENOSPC' || errno === -system.errno.EDQUOT
}

/** True if a new log file may not fit, and another program may take any space that is freed. */
export async function isNearlyFull(files: StorageFiles): Promise<boolean> {
  const space = await files.space().catch(() => undefined)
  if (!space?.totalBytes) return false
  return space.freeBytes < FULL_BYTES || (space.freeInodes ?? FULL_INODES) < FULL_INODES
}

/** Creates or replaces a file, and syncs its content but not its name. Returns its size. */
export async function writeFile(
  files: StorageFiles,
  name: string,
  parts: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
): Promise<number> {
  const file = await files.open(name)
  try {
    let bytes = 0
    for await (const part of parts) {
      await file.write(part, bytes)
      if (isSyncDue(bytes, part.length)) await file.sync()
      bytes += part.length
    }
    await file.truncate(bytes)
    // rule: sync-new-file
    await file.sync()
    return bytes
  } finally {
    await file.close()
  }
}
