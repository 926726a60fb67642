// Starts and stops the encryption threads of totem.threads, and passes keys to them. In: keys. Out: a queue whose
// packets they and the ring thread encrypt. The queue also works while they are starting, and after they have failed.

import { availableParallelism } from 'node:os'
import { Worker } from 'node:worker_threads'
import type { LogSink } from '../../base/log-types.js'
import { packageFile } from '../../base/sys/package-files.js'
import type { PacketSecurityOptions } from './packet-security.js'
import { BATCHES, type Sealing, SealMemory, SealWord } from './seal-memory.js'
import { type SealedSink, SealQueue } from './seal-queue.js'
import type { Security1xOptions } from './security-1x.js'
import type { Security2xOptions } from './security-2x.js'

/**
 * Loading ES modules instead of this bundle would start libuv's thread pool from here, and the pool would inherit
 * the ring thread's realtime priority.
 */
const BUNDLE = 'bin/seal-thread.cjs'
/** How long `close` waits for the threads. Terminating one inside the native binding could abort the process. */
const STOP_MS = 5000

/** A key with its algorithms, as plain data. */
export type SealKey =
  | ({ readonly wire: '3' } & PacketSecurityOptions)
  | ({ readonly wire: '2.4' } & Security2xOptions)
  | ({ readonly wire: '1.4' } & Security1xOptions)

export interface SealWorkerData {
  /** The index of this thread, and the number of all. */
  readonly thread: number
  readonly threads: number
  readonly buffer: SharedArrayBuffer
}

/** The number of threads to start for this value of totem.threads. Logs the reason if that is lower. */
export function sealThreadCount(wanted: number | undefined, log: LogSink, cores = availableParallelism()): number {
  if (!wanted) return 0
  // The ring thread needs a core, and each thread needs a batch.
  const count = Math.min(wanted, cores - 1, BATCHES)
  if (count === 0) log('notice', 'TOTEM', 'totem.threads has no effect: only one CPU core is available')
  else if (count < wanted) {
    const reason = count === BATCHES ? 'the maximum' : `the ring thread needs one of the ${cores} CPU cores`
    log('notice', 'TOTEM', `totem.threads is reduced from ${wanted} to ${count}: ${reason}`)
  }
  return count
}

export class SealThreads<To> {
  readonly queue: SealQueue<To>
  readonly #memory: SealMemory
  /** The threads that have not failed, by index. */
  readonly #workers = new Map<number, Worker>()

  /** `security` is the calling thread's instance of `key`. */
  constructor(key: SealKey, security: Sealing, sink: SealedSink<To>, log: LogSink, threads: number) {
    this.#memory = new SealMemory(threads)
    this.queue = new SealQueue(this.#memory, security, sink)
    log('info', 'TOTEM', `Starting ${threads} encryption thread${threads === 1 ? '' : 's'} (totem.threads)`)
    for (let thread = 0; thread < threads; thread++) this.#start({ thread, threads, buffer: this.#memory.buffer }, log)
    this.use(key, security)
  }

  /** Changes the key of all threads. Packets that are already queued use the old key. */
  use(key: SealKey, security: Sealing): void {
    this.queue.use(security)
    for (const worker of this.#workers.values()) worker.postMessage(key)
    Atomics.add(this.#memory.words, SealWord.KEYS, 1)
    this.#memory.wake(Number.POSITIVE_INFINITY)
  }

  /** Passes on the queued packets, and stops the threads. */
  close(): void {
    this.queue.drain()
    Atomics.store(this.#memory.words, SealWord.STOP, 1)
    this.#memory.wake(Number.POSITIVE_INFINITY)
    const end = performance.now() + STOP_MS
    for (const thread of this.#workers.keys()) Atomics.wait(this.#memory.stopped, thread, 0, end - performance.now())
  }

  #start(workerData: SealWorkerData, log: LogSink): void {
    const failed = (error: unknown): void => {
      this.#workers.delete(workerData.thread)
      log('warning', 'TOTEM', `An encryption thread failed; the other threads take over its packets: ${String(error)}`)
    }
    try {
      const worker = new Worker(packageFile(BUNDLE), { workerData })
      worker.on('error', failed).unref()
      this.#workers.set(workerData.thread, worker)
    } catch (error) {
      failed(error)
    }
  }
}
