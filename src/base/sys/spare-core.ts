// Decides whether a thread may busy-wait: only if no other thread needs the CPU core. Uses Linux's count of runnable
// threads; if that is unavailable, no core counts as spare.

import { openSync, readSync } from 'node:fs'
import { availableParallelism } from 'node:os'

const FILE = '/proc/loadavg'
/** The minimum interval between reads of /proc/loadavg. A read costs two microseconds. */
const LOOK_INTERVAL_MS = 1
const SPACE = 0x20
const SLASH = 0x2f
const ZERO = 0x30

/**
 * Parses the number of runnable threads, including this one, from a line such as `0.20 0.18 0.12 1/80 11206`. Returns
 * Infinity if the line has no such number.
 */
export function runnableThreads(line: Uint8Array): number {
  let at = 0
  for (let spaces = 0; at < line.length && spaces < 3; at++) if (line[at] === SPACE) spaces++
  let threads = 0
  for (; at < line.length && line[at] !== SLASH; at++) threads = threads * 10 + line[at]! - ZERO
  return at < line.length ? threads : Number.POSITIVE_INFINITY
}

export class SpareCore {
  readonly #cores: number
  /** The descriptor of /proc/loadavg; undefined if it cannot be opened. */
  readonly #fd: number | undefined
  readonly #line = new Uint8Array(64)
  #lookAt = Number.NEGATIVE_INFINITY
  #spare = false

  constructor(cores: number = availableParallelism(), file = FILE) {
    this.#cores = cores
    this.#fd = openIfThere(file)
  }

  /** Whether every thread that wants to run has a core, as of the last millisecond. */
  isThere(now: number): boolean {
    if (now < this.#lookAt) return this.#spare
    this.#lookAt = now + LOOK_INTERVAL_MS
    this.#spare = this.#cores > 1 && this.#runnable() <= this.#cores
    return this.#spare
  }

  #runnable(): number {
    if (this.#fd === undefined) return Number.POSITIVE_INFINITY
    const length = readSync(this.#fd, this.#line, 0, this.#line.length, 0)
    return runnableThreads(this.#line.subarray(0, length))
  }
}

function openIfThere(file: string): number | undefined {
  try {
    return openSync(file, 'r')
  } catch {
    return undefined
  }
}
