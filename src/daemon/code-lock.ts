// Keeps the daemon's executable and libraries in memory. Under memory pressure the kernel drops such pages even without
// swap, and the ring thread would then wait for the system disk in a page fault. It runs on the main thread, because
// locking reads from that disk. In: /proc/self. Out: locked pages, and one log line.

import { readFileSync } from 'node:fs'
import type { LogSink } from '../base/log-types.js'
import { type CodeMapping, codeMappings, lockMappings } from '../base/sys/code-mappings.js'
import { liftLockedMemoryLimit } from '../base/sys/thread.js'

/** Libraries also load each other, such as the providers of OpenSSL and RDMA, so only polling finds them all. */
export const LIBRARY_POLL_MS = 5000

export class CodeLock {
  readonly #log: LogSink
  #locked: readonly CodeMapping[] = []
  /** The size of all library code. It is much cheaper to read than the mappings of a daemon with many clients. */
  #librarySize: string | undefined
  #timer: NodeJS.Timeout | undefined

  constructor(log: LogSink) {
    this.#log = log
  }

  start(): void {
    // A failure does not matter with CAP_IPC_LOCK, or if the limit is high enough.
    liftLockedMemoryLimit()
    this.#timer = setInterval(() => this.update(), LIBRARY_POLL_MS).unref()
    this.update()
  }

  /** Locks the libraries that were loaded since the last call. Does nothing after a failure. */
  update(): void {
    if (this.#timer === undefined) return
    const locked = this.#locked
    let mappings: CodeMapping[] | undefined
    try {
      const size = /^VmLib:.*/m.exec(readFileSync('/proc/self/status', 'latin1'))?.[0]
      if (size !== undefined && size === this.#librarySize) return
      mappings = codeMappings(readFileSync('/proc/self/maps', 'latin1'))
      lockMappings(mappings.filter(a => !locked.some(b => a.address === b.address && a.length === b.length)))
      this.#librarySize = size
      this.#locked = mappings
      if (locked.length === 0)
        this.#log('info', 'MAIN', `The executable and its libraries are locked in memory. size_mb=${sizeMb(mappings)}`)
    } catch (error) {
      // Reading /proc fails while clients hold all file descriptors. The next poll tries again.
      if (mappings !== undefined || locked.length === 0) this.#fail(error as Error, mappings)
    }
  }

  #fail({ message }: Error, mappings: readonly CodeMapping[] | undefined): void {
    clearInterval(this.#timer)
    this.#timer = undefined
    const what = this.#locked.length === 0 ? 'the executable and its libraries' : 'a new library'
    const remedy =
      mappings === undefined
        ? 'Mount /proc.'
        : `Set LimitMEMLOCK=infinity or ulimit -l unlimited, or grant CAP_IPC_LOCK. size_mb=${sizeMb(mappings)}`
    const risk = 'Under memory pressure, a slow system disk can get this node removed.'
    this.#log('warning', 'MAIN', `Could not lock ${what} in memory: ${message}. ${risk} ${remedy}`)
  }
}

function sizeMb(mappings: readonly CodeMapping[]): number {
  return Math.ceil(mappings.reduce((sum, { length }) => sum + length, 0) / 2 ** 20)
}
