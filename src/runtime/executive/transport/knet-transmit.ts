// The send path of knet on real sockets: the endpoint's datagrams are collected in a slab and sent in runs, with one
// system call per run and path. In: datagrams with their paths. Out: datagrams on their links' sockets, and the
// kernel's errors about paths. Datagrams for which the kernel has no room are sent later; the protocol above recovers
// from other failures.

import { RateLimitedLog } from '../../../base/log-rate-limit.js'
import type { LogSink } from '../../../base/log-types.js'
import { DATAGRAM_SIZE_MAX } from '../../../base/sys/datagrams.js'
import { Errno } from '../../../base/sys/errno.js'
import type { NativeMemory } from '../../../base/sys/native.js'
import { copyBytes } from '../../../base/wire/copy.js'
import type { KnetOutput, ProbeResult, SentKind } from '../../../engine/knet/types.js'
import type { Sealing } from '../../crypto/seal-memory.js'
import type { SealQueue } from '../../crypto/seal-queue.js'
import { type SealKey, SealThreads, sealThreadCount } from '../../crypto/seal-thread.js'
import type { KnetPaths } from '../../net/knet-paths.js'
import { SendRuns } from '../../net/send-runs.js'
import type { SocketLayer } from '../../net/socket-types.js'
import type { TransportStats } from '../../net/stats.js'
import { QueuedSender, QueuedTransmitter } from './queued-sender.js'

/**
 * Flush once this many bytes are queued, so that peers decrypt one batch while this node encrypts the next, and the
 * memory stays in the CPU cache.
 */
const WAITING_BYTES = 128 * 1024
/** The slab holds WAITING_BYTES plus one more run of datagrams, so that no run is split. */
const SLAB_BYTES = 2 * WAITING_BYTES
const RUNS_MAX = 1024

export interface KnetTransmitterOptions {
  readonly sockets: SocketLayer
  readonly paths: KnetPaths
  /** Holds the socket addresses of `paths`. */
  readonly sockaddrs: NativeMemory
  /** Descriptor of the socket of each path; -1 where there is none. */
  readonly fds: Int32Array
  readonly offload: boolean
  readonly stats: TransportStats
  readonly log: LogSink
  readonly clock: () => number
  readonly failures: PathFailures
}

/** Handlers for failed sends. */
export interface PathFailures {
  /**
   * Reads queued errors about earlier datagrams. Returns false if there are none, which means that the current send
   * itself failed.
   */
  takeErrors(fd: number): boolean
  /** Returns the MTU that the local kernel reported when it last rejected a datagram as too large; 0 if none. */
  takeLocalMtu(): number
  sendFailed(path: number, errno: number, kind: SentKind): void
  /** Called when a datagram is queued for a retry because the kernel's send buffer was full. */
  sendRetried(path: number, kind: SentKind): void
}

export class KnetTransmitter extends QueuedTransmitter implements KnetOutput {
  readonly bytes: Uint8Array
  /** The send buffers, which are accessed at every turn. */
  readonly arenas: readonly NativeMemory[]
  readonly #options: KnetTransmitterOptions
  readonly #runs: SendRuns
  /** The destination paths of each queued run of datagrams. */
  readonly #paths: (readonly number[])[] = new Array(RUNS_MAX).fill([])
  readonly #kinds: SentKind[] = new Array(RUNS_MAX).fill('data')
  protected readonly sender: QueuedSender
  readonly #failures: RateLimitedLog
  sealer: SealQueue<readonly number[]> | undefined
  #thread: SealThreads<readonly number[]> | undefined

  constructor(options: KnetTransmitterOptions) {
    super()
    const { sockets, paths, sockaddrs, fds, offload, stats, log, clock, failures } = options
    const slab = sockets.memory(SLAB_BYTES + DATAGRAM_SIZE_MAX)
    this.#options = options
    this.bytes = slab.bytes
    this.arenas = [slab]
    this.#runs = new SendRuns(slab.bytes.subarray(0, SLAB_BYTES), RUNS_MAX)
    this.#failures = new RateLimitedLog(log, 'debug', 'TOTEM')
    this.sender = new QueuedSender({
      sender: sockets.sender(slab, sockaddrs, paths.lengths),
      slab: slab.bytes,
      spare: SLAB_BYTES,
      fdOf: path => fds[path]!,
      offload,
      stats,
      log,
      clock,
      failed: (path, errno, datagrams, kind) => this.#failed(path, errno, datagrams, kind),
      delayed: (path, kind) => failures.sendRetried(path, kind),
      mayRetry: fd => failures.takeErrors(fd),
    })
  }

  /** Call this after paths or sockets have changed. */
  forget(): void {
    this.sender.forget()
  }

  /** Marks the data that follows as relayed, or with 0 as this node's own (see QueuedSender). */
  relay(waitMs: number): void {
    if (waitMs === this.sender.relayWaitMs) return
    this.flush()
    this.sender.relayWaitMs = waitMs
  }

  /** Shares the encryption of fragmented packets with the threads of totem.threads. Call it for each new key. */
  sealInParallel(key: SealKey, security: Sealing, threads: number | undefined): void {
    const { log } = this.#options
    this.#thread?.use(key, security)
    const count = this.#thread === undefined ? sealThreadCount(threads, log) : 0
    if (count > 0) this.#thread = new SealThreads(key, security, this.#sendSealed.bind(this), log, count)
    this.sealer = this.#thread?.queue
  }

  override finish(): void {
    this.#thread?.close()
    super.finish()
  }

  #sendSealed(bytes: Uint8Array, off: number, length: number, paths: readonly number[]): void {
    copyBytes(bytes, off, this.bytes, this.#makeRoom(length), length)
    this.send(length, paths, 'data')
  }

  reserve(length: number): number {
    this.sealer?.drain()
    return this.#makeRoom(length)
  }

  #makeRoom(length: number): number {
    if (length > DATAGRAM_SIZE_MAX) throw new RangeError(`a datagram of ${length} bytes is too large`)
    const runs = this.#runs
    if (!runs.fits(length) || (runs.end >= WAITING_BYTES && !runs.extendsLast(length))) this.#sendRuns()
    return runs.end
  }

  send(length: number, paths: readonly number[], kind: SentKind): void {
    const runs = this.#runs
    const last = runs.count - 1
    runs.append(length, runs.empty || this.#paths[last] !== paths || this.#kinds[last] !== kind)
    this.#paths[runs.count - 1] = paths
    this.#kinds[runs.count - 1] = kind
  }

  flush(): void {
    this.sealer?.drain()
    this.#sendRuns()
  }

  #sendRuns(): void {
    const runs = this.#runs
    const { sender } = this
    sender.beginBatch()
    if (runs.empty) return
    const { starts, lengths, segments, frames } = runs
    const { count } = runs
    for (let r = 0; r < count; r++) {
      const paths = this.#paths[r]!
      const start = starts[r]!
      const length = lengths[r]!
      const segment = segments[r]!
      const datagrams = frames[r]!
      const kind = this.#kinds[r]!
      // A token is sent in the same call as the data before it, and last, so that all nodes get the data first.
      const joined = runs.takesNext(r) && this.#kinds[r + 1] === kind ? this.#onlyPath(r + 1, paths) : -1
      for (let i = 0; i < paths.length; i++) {
        if (paths[i] !== joined) sender.sendRun(paths[i]!, start, length, segment, datagrams, kind)
      }
      if (joined >= 0) sender.sendRun(joined, start, length + lengths[++r]!, segment, datagrams + 1, kind)
    }
    runs.clear()
  }

  probe(length: number, path: number): ProbeResult {
    const { sockets, fds, failures } = this.#options
    const fd = fds[path]!
    if (fd < 0) return 'failed'
    const mtu = sockets.assumedMtu(fd, length)
    if (mtu > 0) return mtu
    failures.takeLocalMtu()
    // The probe was built after the queued datagrams; the next datagram may overwrite it.
    const errno = this.sender.probe(fd, path, this.#runs.end, length)
    if (errno === 0) return 'sent'
    if (errno !== Errno.EMSGSIZE && errno !== Errno.EPERM) return 'failed'
    return failures.takeLocalMtu() || 'too big'
  }

  /** Returns the destination path of a run of datagrams if it has only one and that is in `paths`; otherwise -1. */
  #onlyPath(run: number, paths: readonly number[]): number {
    const next = this.#paths[run]!
    return next.length === 1 && paths.includes(next[0]!) ? next[0]! : -1
  }

  #failed(path: number, errno: number, datagrams: number, kind: SentKind): void {
    const { sockets, stats, clock, failures } = this.#options
    stats.sendFailures += datagrams
    stats.continuousSendFailures++
    failures.sendFailed(path, errno, kind)
    const now = clock()
    if (!this.#failures.ready(now)) return
    this.#failures.write(now, `sendmsg(knet) failed (non-critical): ${sockets.sendProblem(errno)}`)
  }
}
