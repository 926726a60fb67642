// Keeps garbage and freed memory from exceeding a small node's budget. In: the node's memory. Out: settings of the
// allocator and of V8. They apply to the whole process, so only programs call this, once their bundles are loaded.

import { memoryKnownToV8 } from './available-memory.js'
import { FRUGAL_FLAGS, growHeapOnlyUnderLoad } from './heap-growth.js'
import { setV8Flags } from './jit.js'
import { bindFunctions } from './native.js'

const MIB = 2 ** 20
/** From this size on, the defaults fit, and are faster under load. */
const AMPLE_BYTES = 2048 * MIB
const TRIM_INTERVAL_MS = 5000
/** A trim blocks the event loop, and longer in a large heap. The interval is at least this many times its duration. */
const TRIM_BACKOFF = 2000
/** In a larger process, the first trim after a mass delete could block long enough to cost a short lease. */
const TRIMMED_BYTES_MAX = 256 * MIB
const M_TRIM_THRESHOLD = -1
const M_MMAP_THRESHOLD = -3

export function tuneForMemory(bytes: number, hasNativeCode: boolean): void {
  const isSmall = bytes < AMPLE_BYTES
  if (isSmall && bytes < memoryKnownToV8()) setV8Flags(FRUGAL_FLAGS)
  else growHeapOnlyUnderLoad(bytes, hasNativeCode ? freePageReturner() : undefined)
  if (isSmall && hasNativeCode) returnLargeBlocks()
}

/** glibc returns only the end of an arena. The start, and V8's compiler threads, leave free pages within them. */
function freePageReturner(): (() => void) | undefined {
  try {
    const libc = bindFunctions<{ malloc_trim(pad: number): number }>(null, { malloc_trim: ['int', ['size_t']] })
    let dueAt = performance.now() + TRIM_INTERVAL_MS
    return () => {
      const startedAt = performance.now()
      if (startedAt < dueAt) return
      if (residentBytes() <= TRIMMED_BYTES_MAX) libc.malloc_trim(0)
      dueAt = startedAt + Math.max(TRIM_INTERVAL_MS, TRIM_BACKOFF * (performance.now() - startedAt))
    }
  } catch {
    // Other C libraries lack the function.
    return undefined
  }
}

/** Without a free file descriptor, the size is unknown. */
function residentBytes(): number {
  try {
    return process.memoryUsage.rss()
  } catch {
    return Number.POSITIVE_INFINITY
  }
}

/** Once glibc has freed a large block, it keeps later ones of that size in the arena of each thread. */
function returnLargeBlocks(): void {
  try {
    const { mallopt } = bindFunctions<{ mallopt(parameter: number, value: number): number }>(null, {
      mallopt: ['int', ['int', 'int']],
    })
    mallopt(M_MMAP_THRESHOLD, MIB / 4)
    mallopt(M_TRIM_THRESHOLD, 2 * MIB)
  } catch {
    // Other C libraries lack the function, and return large blocks by default.
  }
}
