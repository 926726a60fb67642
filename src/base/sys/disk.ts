// The file system for stored state and backups. Its calls and errors are those of node:fs/promises, but it runs on
// threads of its own (disk-threads.ts, disk-pool.ts). It shares the thread pool of Node.js only if it has neither.

import { constants, type MakeDirectoryOptions, promises, type RmOptions, type Stats, type StatsFs } from 'node:fs'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { isMainThread } from 'node:worker_threads'
import type { DiskLane } from './disk-calls.js'
import { DISK_CALL_BYTES, diskThreads, NoDiskThreadError } from './disk-threads.js'
import { native } from './native.js'

/** A file counts as large once this much of it has been read, or written without O_DSYNC. */
const LARGE_FILE_BYTES = 512 << 10
/**
 * A read or an unsynced write of this size resolves in a later turn of the event loop. Node.js handles up to 1000
 * replies of a thread in a row, so a caller that encodes between quick calls would otherwise never yield.
 */
export const DISK_YIELD_BYTES = 16 << 10
/** Freeing 100 MB at once takes about 100 ms. Where the blocks are discarded, all syncs of the device wait for that. */
export const FREE_STEP_BYTES = 4 << 20
/** Each step may wait for a turn of a busy application, and a removal must not look like a hang. */
const FREE_STEPS_MS_MAX = 700

export interface DiskStats extends Readonly<Pick<Stats, 'dev' | 'ino' | 'size' | 'mode' | 'ctimeMs'>> {
  readonly isFile: boolean
  readonly isDirectory: boolean
}

function statsOf({ dev, ino, size, mode, ctimeMs }: Stats): DiskStats {
  const type = mode & constants.S_IFMT
  return { dev, ino, size, mode, ctimeMs, isFile: type === constants.S_IFREG, isDirectory: type === constants.S_IFDIR }
}

type BlockCounts = Readonly<Pick<StatsFs, 'bavail' | 'blocks' | 'bsize'>> & { readonly frsize?: number }

/** Blocks are counted in `frsize`, which older versions of Node.js lack. On virtiofs, `bsize` is far larger. */
export function spaceOfVolume({ bavail, blocks, bsize, frsize }: BlockCounts): {
  freeBytes: number
  totalBytes: number
} {
  const unit = frsize || bsize
  return { freeBytes: bavail * unit, totalBytes: blocks * unit }
}

/** The calls of all `Disk`s that have not returned. Those of open files are not included. */
const pendingCalls = new Set<Promise<unknown>>()
let isHalted = false

/** For a process that is about to exit. Later calls of a `Disk` never return. Resolves when the earlier ones have. */
export async function haltDisks(): Promise<void> {
  isHalted = true
  await Promise.allSettled(pendingCalls)
}

type DiskRequest = readonly [keyof typeof promises, ...unknown[]]

export class Disk {
  readonly #lane: DiskLane

  /** `volume` is any name for files that hang together, such as the path of a node's folder. */
  constructor(volume: string, isUrgent = false) {
    this.#lane = { volume, isUrgent }
  }

  #call<Result>(request: DiskRequest, isBulk = false): Promise<Result> {
    if (isHalted) return new Promise(() => {})
    const result = this.#run<Result>(request, isBulk)
    pendingCalls.add(result)
    return result.finally(() => pendingCalls.delete(result))
  }

  async #run<Result>(request: DiskRequest, isBulk: boolean): Promise<Result> {
    const { volume, isUrgent } = this.#lane
    try {
      if (diskThreads.isEnabled) return (await diskThreads.run({ volume, isUrgent, request, isBulk })) as Result
    } catch (error) {
      if (!(error instanceof NoDiskThreadError)) throw error
    }
    const [name, ...args] = request
    return (promises[name] as (...args: unknown[]) => Promise<Result>)(...args)
  }

  async open(path: string, flags: string | number, mode?: number): Promise<DiskFile> {
    const isSynced = typeof flags === 'number' && (flags & constants.O_DSYNC) !== 0
    // In an application's worker, a file stays on the thread that opens it, and may turn out to be large.
    return new DiskFile(this.#lane, await this.#call(['open', path, flags, mode], !isMainThread && !isSynced), isSynced)
  }

  access(path: string, mode?: number): Promise<void> {
    return this.#call(['access', path, mode])
  }

  exists(path: string): Promise<boolean> {
    return this.access(path).then(
      () => true,
      () => false,
    )
  }

  mkdir(path: string, options?: MakeDirectoryOptions): Promise<string | undefined> {
    return this.#call(['mkdir', path, options])
  }

  mkdtemp(prefix: string): Promise<string> {
    return this.#call(['mkdtemp', prefix])
  }

  readdir(path: string): Promise<string[]> {
    return this.#call(['readdir', path])
  }

  /** For small files only. */
  readFile(path: string, encoding: BufferEncoding): Promise<string> {
    return this.#call(['readFile', path, encoding])
  }

  readlink(path: string): Promise<string> {
    return this.#call(['readlink', path])
  }

  realpath(path: string): Promise<string> {
    return this.#call(['realpath', path])
  }

  rename(from: string, to: string): Promise<void> {
    return this.#call(['rename', from, to])
  }

  rm(path: string, options?: RmOptions): Promise<void> {
    return this.#call(['rm', path, options])
  }

  rmdir(path: string): Promise<void> {
    return this.#call(['rmdir', path])
  }

  async stat(path: string): Promise<DiskStats> {
    return statsOf(await this.#call(['stat', path]))
  }

  statfs(path: string): Promise<StatsFs> {
    return this.#call(['statfs', path])
  }

  symlink(target: string, path: string): Promise<void> {
    return this.#call(['symlink', target, path])
  }

  unlink(path: string): Promise<void> {
    return this.#call(['unlink', path])
  }

  /** Lets the process exit although calls of this volume are pending. They may still complete. */
  abandon(): void {
    diskThreads.abandon(this.#lane.volume)
    if (!isMainThread) return
    process.off('exit', exitIfStuck).on('exit', exitIfStuck)
    process.off('uncaughtExceptionMonitor', printIfStuck).on('uncaughtExceptionMonitor', printIfStuck)
  }
}

/** Node.js prints a fatal error only after the listeners of `exit`, and `exitIfStuck` does not return. */
function printIfStuck(error: unknown): void {
  const isHandled = process.listenerCount('uncaughtException') > 0 || process.hasUncaughtExceptionCaptureCallback()
  if (diskThreads.isStuck && !isHandled) console.error(error)
}

/** Node.js joins all threads after the last listener of `exit`, which would take as long as the disk hangs. */
function exitIfStuck(code: number): void {
  if (!diskThreads.isStuck) return
  const listeners = process.listeners('exit')
  for (const later of listeners.slice(listeners.indexOf(exitIfStuck) + 1)) later.call(process, code)
  try {
    native()._exit(Number(process.exitCode ?? code))
  } catch {
    process.kill(process.pid, 'SIGKILL')
  }
}

/** An open file. An offset of null is the current position. */
export class DiskFile {
  readonly fd: number
  readonly #lane: DiskLane
  /** Set if the file was opened on the thread pool of Node.js. */
  readonly #handle: promises.FileHandle | undefined
  readonly #isSynced: boolean
  readonly #pending = new Set<Promise<unknown>>()
  #movedBytes = 0
  #closing: Promise<void> | undefined

  constructor(lane: DiskLane, opened: number | promises.FileHandle, isSynced: boolean) {
    this.fd = typeof opened === 'number' ? opened : opened.fd
    this.#lane = lane
    this.#handle = typeof opened === 'number' ? undefined : opened
    this.#isSynced = isSynced
  }

  async #call<Result>(name: string, args: readonly unknown[] = [], bytes?: Uint8Array): Promise<Result> {
    // The descriptor may belong to another file by now.
    if (this.#closing !== undefined && name !== 'close')
      throw Object.assign(new Error('file closed'), { code: 'EBADF' })
    const { fd } = this
    const { volume, isUrgent } = this.#lane
    this.#movedBytes += bytes?.length ?? 0
    const isBulk = !this.#isSynced && this.#movedBytes >= LARGE_FILE_BYTES
    const result = diskThreads.run({ volume, isUrgent, request: [name, fd, ...args], bytes, isBulk, fd })
    this.#pending.add(result)
    try {
      return (await result) as Result
    } finally {
      this.#pending.delete(result)
      if (!this.#isSynced && (bytes?.length ?? 0) >= DISK_YIELD_BYTES) await nextTurn()
    }
  }

  /** Returns fewer bytes only at the end of the file. They are a view of `buffer`, if there is one. */
  async read(at: number | null, length: number, buffer?: Uint8Array): Promise<Uint8Array> {
    const bytes = buffer?.subarray(0, length) ?? new Uint8Array(length)
    for (let done = 0; done < length; ) {
      const part = bytes.subarray(done, done + DISK_CALL_BYTES)
      const offset = at === null ? null : at + done
      const count = this.#handle
        ? (await this.#handle.read(part, 0, part.length, offset)).bytesRead
        : await this.#call<number>('read', [part.length, offset], part)
      if (count === 0) return bytes.subarray(0, done)
      done += count
    }
    return bytes
  }

  /** Writes all the bytes, which must not change meanwhile. */
  async write(bytes: Uint8Array, at: number | null): Promise<void> {
    for (let done = 0; done < bytes.length; ) {
      const part = bytes.subarray(done, done + DISK_CALL_BYTES)
      const offset = at === null ? null : at + done
      done += this.#handle
        ? (await this.#handle.write(part, 0, part.length, offset)).bytesWritten
        : await this.#call<number>('write', [part.length, offset], part)
    }
  }

  sync(): Promise<void> {
    return this.#handle?.sync() ?? this.#call('fsync')
  }

  datasync(): Promise<void> {
    return this.#handle?.datasync() ?? this.#call('fdatasync')
  }

  truncate(length: number): Promise<void> {
    return this.#handle?.truncate(length) ?? this.#call('ftruncate', [length])
  }

  /** Frees a large file in steps, unless it still has a name, such as a hard link. `close` frees the rest. */
  async freeIfUnlinked(): Promise<void> {
    const { size, nlink } = await (this.#handle?.stat() ?? this.#call<Stats>('fstat'))
    if (nlink !== 0) return
    this.#movedBytes += size
    const until = performance.now() + FREE_STEPS_MS_MAX
    for (let length = size - FREE_STEP_BYTES; length > 0 && performance.now() < until; length -= FREE_STEP_BYTES) {
      await this.truncate(length)
    }
  }

  async stat(): Promise<DiskStats> {
    return statsOf(await (this.#handle?.stat() ?? this.#call<Stats>('fstat')))
  }

  /** Waits for pending calls. May be called more than once. */
  close(): Promise<void> {
    this.#closing ??= this.#handle?.close() ?? Promise.allSettled(this.#pending).then(() => this.#call<void>('close'))
    return this.#closing
  }
}

/** For backups. */
export const disk = new Disk('')
/** For markers and the checks of a start, which must not wait for a hung backup. */
export const hostDisk = new Disk('host')
