// Lets V8's heap grow only under load. By default, V8 doubles the young generation whenever enough objects have
// survived, however long that took, and lets the old one fill with garbage to several times its live size. Under a
// light load, resident memory then rises for hours, by up to 200 MB, for no gain. In: the times of the main thread's
// collections. Out: flags of V8, which apply to the whole process, and the moments to return freed memory.

import { setV8Flags } from './jit.js'
import { isNodeJs } from './runtime.js'

/** A larger young generation saves time only if there are this many minor collections within BUSY_WINDOW_MS. */
export const BUSY_COLLECTIONS = 8
export const BUSY_WINDOW_MS = 1000

/**
 * V8 counts new buffers against the limit of the old generation, which is only 8 MB away in a small heap. Large values
 * then spend half of the CPU in full collections. Two of those within BUSY_WINDOW_MS move the limit this far away.
 */
export const BUFFER_ROOM_BYTES = 64 << 20
/** A node with less than 2 GiB gives this share of its memory instead. */
export const BUFFER_ROOM_SHARE = 1 / 32
/** That room makes full collections rare, so it lasts until there has been none for this long. */
export const BUFFER_ROOM_MS = 5000
const FRUGAL_PERCENT = 30
/** V8 chooses the growth itself. */
const DEFAULT_PERCENT = 0

export const FRUGAL_FLAGS = flagsOf(FRUGAL_PERCENT, false)

function flagsOf(oldPercent: number, growsYoung: boolean): readonly string[] {
  return [`--heap-growing-percent=${oldPercent}`, `--semi-space-growth-factor=${growsYoung ? 2 : 1}`]
}

export class HeapGrowth {
  readonly #setFlags: (flags: readonly string[]) => void
  readonly #roomBytes: number
  #flags = FRUGAL_FLAGS
  /** The times of the latest minor collections. */
  readonly #times: number[] = []
  #isBusy = false
  #fullAtMs = Number.NEGATIVE_INFINITY
  /** The growth that gives buffers their room; undefined while they need none. */
  #roomPercent: number | undefined

  constructor(setFlags: (flags: readonly string[]) => void, memoryBytes: number) {
    this.#setFlags = setFlags
    this.#roomBytes = Math.min(BUFFER_ROOM_BYTES, BUFFER_ROOM_SHARE * memoryBytes)
    setFlags(FRUGAL_FLAGS)
  }

  collectedYoung(atMs: number): void {
    const times = this.#times
    if (times.push(atMs) > BUSY_COLLECTIONS) times.shift()
    this.#isBusy = times.length === BUSY_COLLECTIONS && atMs - times[0]! <= BUSY_WINDOW_MS
    if (atMs - this.#fullAtMs > BUFFER_ROOM_MS) this.#roomPercent = undefined
    this.#update()
  }

  collectedAll(atMs: number, heapBytes: number): void {
    const isFrequent = atMs - this.#fullAtMs <= (this.#roomPercent === undefined ? BUSY_WINDOW_MS : BUFFER_ROOM_MS)
    const percent = Math.round((100 * this.#roomBytes) / heapBytes)
    this.#roomPercent = isFrequent && percent > FRUGAL_PERCENT ? percent : undefined
    this.#fullAtMs = atMs
    this.#update()
  }

  #update(): void {
    const flags = flagsOf(this.#roomPercent ?? (this.#isBusy ? DEFAULT_PERCENT : FRUGAL_PERCENT), this.#isBusy)
    if (flags.some((flag, i) => flag !== this.#flags[i])) this.#setFlags(flags)
    this.#flags = flags
  }

  isBusyAt(atMs: number): boolean {
    return this.#isBusy && atMs - this.#times.at(-1)! <= BUSY_WINDOW_MS
  }
}

/** It has the restrictions of `optimiseSooner` in jit.ts. Calls `onQuiet` after collections without load. */
export function growHeapOnlyUnderLoad(memoryBytes: number, onQuiet: () => void = () => {}): void {
  if (!isNodeJs()) return
  const { constants, PerformanceObserver } = process.getBuiltinModule('node:perf_hooks')
  const { getHeapStatistics } = process.getBuiltinModule('node:v8')
  const growth = new HeapGrowth(setV8Flags, memoryBytes)
  new PerformanceObserver(list => {
    for (const entry of list.getEntries()) {
      const { kind } = (entry as typeof entry & { readonly detail: { readonly kind: number } }).detail
      if (kind === constants.NODE_PERFORMANCE_GC_MINOR) growth.collectedYoung(entry.startTime)
      else if (kind === constants.NODE_PERFORMANCE_GC_MAJOR)
        growth.collectedAll(entry.startTime, getHeapStatistics().used_heap_size)
    }
    if (!growth.isBusyAt(performance.now())) onQuiet()
  }).observe({ type: 'gc' })
}
