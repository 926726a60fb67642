// Finds the memory mappings of this process's executable and shared libraries, and locks them. `mlockall` cannot be
// used: V8 discards pages of its heap with madvise, and aborts if that fails because they are locked.
// In: the text of /proc/self/maps. Out: address ranges.

import { bindFunctions, errno, sysError } from './native.js'

export interface CodeMapping {
  readonly address: number
  readonly length: number
  readonly path: string
  /** The position in the file. */
  readonly offset: number
  readonly isExecutable: boolean
}

interface LockFunctions {
  mlock(address: number, length: number): number
  munlock(address: number, length: number): number
}

const READABLE_PRIVATE_FILE = /^([\da-f]+)-([\da-f]+) r.(.)p ([\da-f]+) \S+ \d+ +(\/.*)$/gm

let functions: LockFunctions | undefined

/** The code, constants and data of all files that have an executable mapping. */
export function codeMappings(maps: string): CodeMapping[] {
  const all = Array.from(maps.matchAll(READABLE_PRIVATE_FILE), ([, start, end, mode, offset, path = '']) => ({
    address: Number(`0x${start}`),
    length: Number(`0x${end}`) - Number(`0x${start}`),
    path,
    offset: Number(`0x${offset}`),
    isExecutable: mode === 'x',
  }))
  return all.filter(mapping => {
    const code = all.filter(({ path, isExecutable }) => isExecutable && path === mapping.path)
    return code.length > 0 && !code.some(original => isAlias(mapping, original))
  })
}

/** V8 maps its built-in functions again, inside its heap. The lock on the original keeps those pages in memory. */
function isAlias({ isExecutable, offset, length }: CodeMapping, original: CodeMapping): boolean {
  const isInside = offset >= original.offset && offset + length <= original.offset + original.length
  return isExecutable && isInside && length < original.length
}

/**
 * Reads all pages of the mappings from the disk, and locks them. If that fails, it throws and leaves none locked, so
 * that a small RLIMIT_MEMLOCK remains available for the ring's buffers.
 */
export function lockMappings(mappings: readonly CodeMapping[]): void {
  functions ??= bindFunctions<LockFunctions>(null, {
    mlock: ['int', ['size_t', 'size_t']],
    munlock: ['int', ['size_t', 'size_t']],
  })
  // With the largest first, a small limit fails before anything is read.
  for (const { address, length } of mappings.toSorted((a, b) => b.length - a.length)) {
    if (functions.mlock(address, length) === 0) continue
    const error = sysError(errno(), 'mlock')
    for (const each of mappings) functions.munlock(each.address, each.length)
    throw error
  }
}
