// Starts and stops the encryption thread of totem.threads, and passes keys to it. In: keys. Out: a queue whose packets
// both threads encrypt. The queue also works while the thread is starting, and after it has failed.

import { availableParallelism } from 'node:os'
import { Worker } from 'node:worker_threads'
import type { LogSink } from '../../base/log-types.js'
import { packageFile } from '../../base/sys/package-files.js'
import type { PacketSecurityOptions } from './packet-security.js'
import { type Sealing, SealMemory, SealWord } from './seal-memory.js'
import { type SealedSink, SealQueue } from './seal-queue.js'
import type { Security1xOptions } from './security-1x.js'
import type { Security2xOptions } from './security-2x.js'

/**
 * The thread's bundle, relative to this file. Loading ES modules instead would start libuv's thread pool from here, and
 * the pool would inherit the ring thread's realtime priority.
 */
/** How long `close` waits for the thread. Terminating it inside the native binding could abort the process. */
const STOP_MS = 5000

/** A key with its algorithms, as plain data. */
export type SealKey =
  | ({ readonly wire: '3' } & PacketSecurityOptions)
  | ({ readonly wire: '2.4' } & Security2xOptions)
  | ({ readonly wire: '1.4' } & Security1xOptions)

/** Whether this value of totem.threads enables the thread on this host. Logs the reason if the host is too small. */
export function usesSealThread(
  threads: number | undefined,
  log: LogSink,
  cores: () => number = availableParallelism,
): boolean {
  if (!threads) return false
  if (cores() > 1) return true
  log('notice', 'TOTEM', 'totem.threads has no effect: only one CPU core is available')
  return false
}

export class SealThread<To> {
  readonly queue: SealQueue<To>
  readonly #memory = new SealMemory()
  #worker: Worker | undefined

  /** `security` is the calling thread's instance of `key`. */
  constructor(key: SealKey, security: Sealing, sink: SealedSink<To>, log: LogSink) {
    this.queue = new SealQueue(this.#memory, security, sink)
    const failed = (error: unknown): void => {
      this.#worker = undefined
      log('warning', 'TOTEM', `The encryption thread failed; the ring thread encrypts all packets: ${String(error)}`)
    }
    log('info', 'TOTEM', 'Starting one encryption thread (totem.threads)')
    try {
      this.#worker = new Worker(packageFile('bin/seal-thread.cjs'), { workerData: this.#memory.buffer })
      this.#worker.on('error', failed).unref()
    } catch (error) {
      failed(error)
    }
    this.use(key, security)
  }

  /** Changes the key of both threads. Packets that are already queued use the old key. */
  use(key: SealKey, security: Sealing): void {
    this.queue.use(security)
    this.#worker?.postMessage(key)
    Atomics.add(this.#memory.words, SealWord.KEYS, 1)
    this.#memory.wake()
  }

  /** Passes on the queued packets, and stops the thread. */
  close(): void {
    this.queue.drain()
    Atomics.store(this.#memory.words, SealWord.STOP, 1)
    this.#memory.wake()
    if (this.#worker !== undefined) Atomics.wait(this.#memory.words, SealWord.STOPPED, 0, STOP_MS)
  }
}
