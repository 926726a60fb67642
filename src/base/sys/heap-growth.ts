// Lets V8's heap grow only under load. By default, V8 doubles the young generation whenever enough objects have
// survived, however long that took, and lets the old one fill with garbage to several times its live size. Under a
// light load, resident memory then rises for hours, by up to 200 MB, for no gain. In: the times of the main thread's
// collections. Out: flags of V8, which apply to the whole process, and the moments to return freed memory.

import { setV8Flags } from './jit.js'
import { isNodeJs } from './runtime.js'

/** A larger young generation saves time only if there are this many minor collections within BUSY_WINDOW_MS. */
export const BUSY_COLLECTIONS = 8
export const BUSY_WINDOW_MS = 1000

export const FRUGAL_FLAGS = ['--heap-growing-percent=30', '--semi-space-growth-factor=1']
const DEFAULT_FLAGS = ['--heap-growing-percent=0', '--semi-space-growth-factor=2']

export class HeapGrowth {
  readonly #setFlags: (flags: readonly string[]) => void
  /** The times of the latest collections. */
  readonly #times: number[] = []
  #isBusy = false

  constructor(setFlags: (flags: readonly string[]) => void) {
    this.#setFlags = setFlags
    setFlags(FRUGAL_FLAGS)
  }

  collected(atMs: number): void {
    const times = this.#times
    if (times.push(atMs) > BUSY_COLLECTIONS) times.shift()
    const isBusy = times.length === BUSY_COLLECTIONS && atMs - times[0]! <= BUSY_WINDOW_MS
    if (isBusy !== this.#isBusy) this.#setFlags(isBusy ? DEFAULT_FLAGS : FRUGAL_FLAGS)
    this.#isBusy = isBusy
  }

  isBusyAt(atMs: number): boolean {
    return this.#isBusy && atMs - this.#times.at(-1)! <= BUSY_WINDOW_MS
  }
}

/** It has the restrictions of `optimiseSooner` in jit.ts. Calls `onQuiet` after collections without load. */
export function growHeapOnlyUnderLoad(onQuiet: () => void = () => {}): void {
  if (!isNodeJs()) return
  const { constants, PerformanceObserver } = process.getBuiltinModule('node:perf_hooks')
  const growth = new HeapGrowth(setV8Flags)
  new PerformanceObserver(list => {
    for (const entry of list.getEntries()) {
      const { kind } = (entry as typeof entry & { readonly detail: { readonly kind: number } }).detail
      if (kind === constants.NODE_PERFORMANCE_GC_MINOR) growth.collected(entry.startTime)
    }
    if (!growth.isBusyAt(performance.now())) onQuiet()
  }).observe({ type: 'gc' })
}
