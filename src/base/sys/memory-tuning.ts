// Keeps garbage and freed memory from exceeding a small node's budget. In: the node's memory. Out: settings of the
// allocator and of V8. They apply to the whole process, so only programs call this, once their bundles are loaded.

import { memoryKnownToV8 } from './available-memory.js'
import { FRUGAL_FLAGS, growHeapOnlyUnderLoad } from './heap-growth.js'
import { setV8Flags } from './jit.js'
import { bindFunctions } from './native.js'

const MIB = 2 ** 20
/** From this size on, the defaults fit, and are faster under load. */
const AMPLE_BYTES = 2048 * MIB
const M_TRIM_THRESHOLD = -1
const M_MMAP_THRESHOLD = -3

export function tuneForMemory(bytes: number, hasNativeCode: boolean): void {
  const isSmall = bytes < AMPLE_BYTES
  if (isSmall && bytes < memoryKnownToV8()) setV8Flags(FRUGAL_FLAGS)
  else growHeapOnlyUnderLoad(hasNativeCode ? freePageReturner() : undefined)
  if (isSmall && hasNativeCode) returnLargeBlocks()
}

/** glibc returns only the end of an arena. The start, and V8's compiler threads, leave free pages within them. */
function freePageReturner(): (() => void) | undefined {
  try {
    const libc = bindFunctions<{ malloc_trim(pad: number): number }>(null, { malloc_trim: ['int', ['size_t']] })
    return () => libc.malloc_trim(0)
  } catch {
    // Other C libraries lack the function.
    return undefined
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
