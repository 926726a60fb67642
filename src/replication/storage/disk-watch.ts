// Times the file calls of one directory, to detect a disk that hangs or is very slow. In: the calls. Out: a warning, a
// disk error and its end, and the latency of syncs. It cancels nothing: a write that completes late is as durable as
// any other, so a cluster whose disks are all slow still commits.

import { SYSTEM_TIMERS, type Timer, type Timers } from '../../connection/core/timers.js'
import { IntervalHistogram } from '../../runtime/observe/interval-histogram.js'
import type { StorageFile, StorageFiles, StorageReader } from './files.js'

const TICK_MS = 250
/** A late tick counts only this long, because the results of calls have waited for the event loop too. */
const LATE_TICK_MS = 100
/**
 * A call is slow from this age on. The limits below apply to the total time of slow calls with no fast sync between.
 */
const SLOW_MS = 1000
const WARNING_MS = 2000
const ERROR_MS = 10_000
const ABANDON_MS = 4000
/** The error ends when syncs have been fast for this long. */
const RECOVERY_MS = 3000
/** At most one warning about a slow disk in this time. */
export const DISK_WARNING_INTERVAL_MS = 60_000
/** This many syncs of two ticks or more, with no fast one between, are logged. A busy event loop explains one tick. */
const LONG_SYNCS = 5

export interface DiskWatchOptions {
  readonly timers?: Pick<Timers, 'now' | 'after'> | undefined
  readonly log?: ((level: 'warning', message: string) => void) | undefined
  /** The attached watches of the same volume. Each reports the errors of all, so that an idle replica knows of them. */
  readonly neighbours?: Set<DiskWatch> | undefined
  /** Reports a disk error before the first `attach`. The opening continues. */
  readonly onOpeningStalled?: ((error: Error) => void) | undefined
}

export interface StallListener {
  /** Replaces the default time after which slow calls are a disk error. */
  readonly stallMs?: number | undefined
  /** Called with undefined when the disk is fast again. */
  diskStalled?(error: Error | undefined): void
}

export class DiskWatch {
  /** The given files, with every call timed. */
  readonly files: StorageFiles
  readonly syncLatency = new IntervalHistogram()
  readonly timers: Pick<Timers, 'now' | 'after'>
  readonly #log: DiskWatchOptions['log']
  /** The pending calls, oldest first. Their times are readings of `#clock`, which only ticks advance. */
  readonly #calls = new Set<{ readonly since: number }>()
  readonly #neighbours: Set<DiskWatch>
  #clock = 0
  #longSyncs = 0
  #timer: Timer | undefined
  #slowMs = 0
  #lastSlowAt = 0
  #warnedAt = Number.NEGATIVE_INFINITY
  /** The error of these files, and the one that the listener knows, which may be a neighbour's. */
  #error: Error | undefined
  #reported: Error | undefined
  #listener: StallListener | undefined
  #probe: (() => void) | undefined
  #onStuck: (() => void) | undefined
  #onOpeningStalled: DiskWatchOptions['onOpeningStalled']

  constructor(files: StorageFiles, options: DiskWatchOptions) {
    const { timers = SYSTEM_TIMERS, log, neighbours = new Set() } = options
    this.#onOpeningStalled = options.onOpeningStalled
    this.files = timedFiles(files, (call, isSync) => this.#time(call, isSync))
    this.timers = timers
    this.#log = log
    this.#neighbours = neighbours
  }

  /** True while a slow call is pending. */
  get isBlocked(): boolean {
    const [oldest] = this.#calls
    return oldest !== undefined && this.#clock - oldest.since >= SLOW_MS
  }

  /** `probe` starts a small synced write, so that an idle replica notices the end of an error. */
  attach(listener: StallListener, probe: () => void): void {
    this.#listener = listener
    this.#probe = probe
    this.#onOpeningStalled = undefined
    this.#reported = undefined
    this.#neighbours.add(this)
    this.#report(this.#error)
    // The error may date from the opening, and only probes end it.
    if (this.#error !== undefined) this.#timer ??= this.#nextTick()
  }

  /** Stops the reports, and waits for the last work on the files unless the disk is stuck. */
  close(work: Promise<void>): Promise<void> {
    this.#listener = undefined
    this.#probe = undefined
    this.#onOpeningStalled = undefined
    this.#neighbours.delete(this)
    this.#passOnError()
    return this.unlessStuck(work, () => true)
  }

  /** A neighbour takes over the error, and probes for its end. */
  #passOnError(): void {
    const [heir] = this.#neighbours
    if (heir === undefined || this.#error === undefined) return
    heir.#error ??= this.#error
    heir.#timer ??= heir.#nextTick()
  }

  /** Resolves with undefined if the disk is stuck while `mayAbandon` is true. The work then continues unobserved. */
  unlessStuck<Result>(work: Promise<Result>, mayAbandon: () => boolean): Promise<Result | undefined> {
    return new Promise<Result | undefined>((resolve, reject) => {
      this.#onStuck = () => {
        if (!mayAbandon()) return
        this.#log?.(
          'warning',
          `The disk of ${this.files.path} is stuck. It stays locked until its writes complete or the process exits.`,
        )
        this.files.abandon?.()
        resolve(undefined)
      }
      work.then(resolve, reject)
    }).finally(() => {
      this.#onStuck = undefined
    })
  }

  #time<Result>(result: Promise<Result>, isSync = false): Promise<Result> {
    const call = { since: this.#clock }
    const startedAt = this.timers.now()
    this.#calls.add(call)
    this.#timer ??= this.#nextTick()
    const completed = (): void => {
      if (isSync) this.#synced(this.timers.now() - startedAt, this.#clock - call.since)
      this.#calls.delete(call)
    }
    result.then(completed, () => this.#calls.delete(call))
    return result
  }

  #synced(ms: number, tickedMs: number): void {
    this.syncLatency.add(ms)
    if (ms < TICK_MS) this.#longSyncs = 0
    else if (tickedMs >= 2 * TICK_MS && ++this.#longSyncs >= LONG_SYNCS) this.#warn(`syncs take ${Math.round(ms)} ms`)
    if ((this.#slowMs === 0 && this.#error === undefined) || this.isBlocked) return
    this.#slowMs = 0
    if (this.#error !== undefined && this.#clock - this.#lastSlowAt >= RECOVERY_MS) this.#report(undefined)
  }

  #nextTick(): Timer {
    const lateAt = this.timers.now() + 2 * TICK_MS
    return this.timers.after(TICK_MS, () => this.#tick(this.timers.now() < lateAt ? TICK_MS : LATE_TICK_MS)).unref()
  }

  #tick(ms: number): void {
    this.#clock += ms
    if (this.isBlocked) this.#countSlowTime()
    const probe = this.#error === undefined ? undefined : this.#probe
    if (this.#calls.size === 0) probe?.()
    this.#timer = this.#calls.size > 0 || probe !== undefined ? this.#nextTick() : undefined
  }

  #countSlowTime(): void {
    const [oldest] = this.#calls
    this.#slowMs += this.#clock - Math.max(oldest!.since, this.#lastSlowAt)
    this.#lastSlowAt = this.#clock
    const pending = `I/O has been pending for ${Math.floor(this.#slowMs / 1000)} s`
    if (this.#slowMs >= WARNING_MS) this.#warn(pending)
    if (this.#error === undefined && this.#slowMs >= (this.#listener?.stallMs ?? ERROR_MS)) {
      this.#report(new Error(`the disk hangs or is too slow: ${pending}`))
    }
    if (this.#slowMs >= ABANDON_MS) this.#onStuck?.()
  }

  #warn(finding: string): void {
    if (this.timers.now() < this.#warnedAt + DISK_WARNING_INTERVAL_MS) return
    this.#warnedAt = this.timers.now()
    this.#log?.('warning', `The disk of ${this.files.path} is slow: ${finding}.`)
  }

  #report(error: Error | undefined): void {
    this.#error = error
    if (error !== undefined) this.#onOpeningStalled?.(error)
    const shared = [...this.#neighbours].map(watch => watch.#error).find(each => each !== undefined)
    for (const watch of this.#neighbours) {
      if ((watch.#reported === undefined) === (shared === undefined)) continue
      watch.#reported = shared
      watch.#listener?.diskStalled?.(shared)
    }
  }
}

function timedFiles(
  files: StorageFiles,
  time: <Result>(call: Promise<Result>, isSync?: boolean) => Promise<Result>,
): StorageFiles {
  const timedFile = (file: StorageFile, isSynced: boolean | undefined): StorageFile => ({
    write: (bytes, at) => time(file.write(bytes, at), isSynced),
    sync: () => time(file.sync(), true),
    truncate: length => time(file.truncate(length)),
    close: () => time(file.close()),
  })
  const timedReader = (reader: StorageReader): StorageReader => ({
    size: reader.size,
    stamp: reader.stamp,
    read: (...args) => time(reader.read(...args)),
    close: () => time(reader.close()),
  })
  return {
    get path() {
      return files.path
    },
    list: () => time(files.list()),
    read: name => time(files.read(name)),
    openReader: name => time(files.openReader(name)).then(timedReader),
    space: () => time(files.space()),
    open: (name, isSynced) => time(files.open(name, isSynced)).then(file => timedFile(file, isSynced)),
    rename: (from, to) => time(files.rename(from, to)),
    remove: name => time(files.remove(name)),
    syncNames: () => time(files.syncNames()),
    lock: () => time(files.lock()),
    unlock: () => time(files.unlock()),
    onRemoved: callback => files.onRemoved?.(callback),
    reclaim: () => time(files.reclaim?.() ?? Promise.resolve(false)),
    abandon: () => files.abandon?.(),
  }
}
