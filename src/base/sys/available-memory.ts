// How much memory this process may use.

import { readFileSync } from 'node:fs'
import { totalmem } from 'node:os'
import { cgroupMemoryLimit } from './cgroup-memory.js'

/** The memory of the host, or the lowest hard limit of the enclosing cgroups if that is lower. */
export function availableMemory(): number {
  // The permission model of Node.js may deny access to the files.
  return Math.min(cgroupMemoryLimit(readText) ?? memoryKnownToV8(), totalmem())
}

/** The memory for which V8 has sized its heap. */
export function memoryKnownToV8(): number {
  // constrainedMemory() returns 0 or a huge number if there is no limit.
  const limit = process.constrainedMemory()
  return limit > 0 ? Math.min(limit, totalmem()) : totalmem()
}

function readText(path: string): string | undefined {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    return undefined
  }
}

/** The resident memory of this process in bytes. Undefined if it cannot be read, as without a free descriptor. */
export function residentMemory(): number | undefined {
  try {
    return process.memoryUsage.rss()
  } catch {
    return undefined
  }
}
