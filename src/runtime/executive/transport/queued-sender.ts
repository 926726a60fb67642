// Sends runs of datagrams with back-pressure: datagrams for which the kernel has no room wait in a backlog
// (runtime/net/send-backlog.ts), so the loop never blocks. In: ranges of a slab, paths. Out: datagrams in the order
// given, except that knet's heartbeats and probes overtake queued data.

import type { LogSink } from '../../../base/log-types.js'
import type { DatagramSender } from '../../../base/sys/datagrams.js'
import { Errno } from '../../../base/sys/errno.js'
import type { SentKind } from '../../../engine/knet/types.js'
import { RelayPace } from '../../net/relay-pace.js'
import { SEND_RETRY_MS, SendBacklog, type WaitingRun } from '../../net/send-backlog.js'
import type { TransportStats } from '../../net/stats.js'
import { isFull, RunSender } from './run-sender.js'

/**
 * How long datagrams are sent individually instead of in segmented batches: after the transmit queue was full, and
 * after a retransmit request. A traffic shaper that splits a batch drops the excess and reports success, whereas a
 * dropped single datagram is always reported.
 */
export const SINGLY_AFTER_FULL_MS = 10_000
export const SINGLY_AFTER_LOSS_MS = 1000
/** How long a stopping node waits for its unsent datagrams, the last of which is its leave message. */
const FINISH_MS = 2000

interface Run extends WaitingRun {
  readonly kind: SentKind
}

export interface QueuedSenderOptions {
  readonly sender: Pick<DatagramSender, 'send' | 'unsentBytes'>
  /** The memory that `sender` sends from. */
  readonly slab: Uint8Array
  /** The offset of DATAGRAM_SIZE_MAX bytes in the slab that are reserved for this class. */
  readonly spare: number
  /** The socket of a path; -1 while it has none. */
  readonly fdOf: (path: number) => number
  readonly offload: boolean
  readonly stats: TransportStats
  readonly log: LogSink
  readonly clock: () => number
  /** Whether a send failed because of an earlier datagram, and can be retried. */
  readonly mayRetry: (fd: number, errno: number) => boolean
  readonly failed: (path: number, errno: number, datagrams: number, kind: SentKind) => void
  /** Called when a datagram is queued for a retry because the kernel's send buffer was full. */
  readonly delayed?: (path: number, kind: SentKind) => void
}

export class QueuedSender {
  /** While this is above 0, data counts as relayed: it is paced, and dropped after waiting for this many ms. */
  relayWaitMs = 0
  readonly #pace: RelayPace
  readonly #options: QueuedSenderOptions
  readonly #sender: RunSender
  readonly #backlog: SendBacklog<Run>
  /** The kind of the run that is being sent. */
  #kind: SentKind = 'data'
  /**
   * A copy of the run last added to the backlog in this batch, and its offset in the slab. All its paths share the
   * copy.
   */
  #copy = new Uint8Array(0)
  #copyStart = -1
  #singlyUntil = 0
  /** The errno of the last send that failed because a kernel buffer or queue was full. */
  #fullErrno: number = Errno.ENOBUFS

  constructor(options: QueuedSenderOptions) {
    const { sender, slab, spare, offload, stats, log, mayRetry, failed } = options
    this.#options = options
    this.#pace = new RelayPace(path => sender.unsentBytes(options.fdOf(path)))
    this.#backlog = new SendBacklog({
      send: ({ path, bytes, segment, kind }) => {
        slab.set(bytes, spare)
        return this.#sendNow(path, spare, bytes.length, segment, Math.ceil(bytes.length / segment), kind)
      },
      dropped: ({ path, bytes, segment, kind, expiresAt }) => {
        failed(path, this.#fullErrno, Math.ceil(bytes.length / segment), kind)
        if (expiresAt !== undefined) this.#pace.reset()
      },
      admits: (now, { path, bytes }) => this.#pace.admits(now, path, bytes.length),
    })
    this.#sender = new RunSender({
      sender,
      offload,
      stats,
      log,
      mayRetry,
      sent: (path, size) => this.#backlog.noteSent(path, size),
      failed: (path, errno, datagrams) => failed(path, errno, datagrams, this.#kind),
      waits: (path, errno, size) => this.#waits(path, errno, size),
    })
  }

  /** When `beginBatch` has to be called for the backlog; Infinity while that is empty. */
  get retryAt(): number {
    return this.#backlog.retryAt
  }

  /** Call this after paths or sockets have changed. */
  forget(): void {
    this.#sender.forget()
  }

  /** Called when a ring member requests a retransmission. Datagrams are then sent individually for a while. */
  lossReported(): void {
    this.#sendSinglyFor(SINGLY_AFTER_LOSS_MS)
  }

  /** Sends from the backlog if that is due. Must be called between a change of the slab and the next `sendRun`. */
  beginBatch(): void {
    this.#copyStart = -1
    if (!this.#sender.singly && this.retryAt === Number.POSITIVE_INFINITY) return
    const now = this.#options.clock()
    this.#sender.singly = now < this.#singlyUntil
    this.#backlog.retry(now)
  }

  /** Sends `length` bytes at `start` of the slab, in datagrams of `segment` bytes; the last may be shorter. */
  sendRun(path: number, start: number, length: number, segment: number, datagrams: number, kind: SentKind): void {
    const { slab, clock } = this.#options
    const isRelayed = kind === 'data' && this.relayWaitMs > 0
    const isBehind =
      (kind === 'data' && this.#backlog.hasOrdered) || (isRelayed && !this.#pace.admits(clock(), path, length))
    const taken = isBehind ? 0 : this.#sendNow(path, start, length, segment, datagrams, kind)
    if (taken === length) return
    if (this.#copyStart !== start || this.#copy.length !== length) {
      this.#copy = new Uint8Array(slab.subarray(start, start + length))
      this.#copyStart = start
    }
    const run = {
      path,
      bytes: this.#copy.subarray(taken),
      segment,
      kind,
      expiresAt: isRelayed ? clock() + this.relayWaitMs : undefined,
    }
    if (kind === 'data') this.#backlog.addOrdered(clock(), run)
    else this.#backlog.addUrgent(clock(), run)
  }

  /**
   * Sends an MTU probe, and returns 0 or the errno. The probe is queued if the kernel's buffer is full: if probes were
   * lost while pings get through, a busy link would look like one with a small MTU.
   */
  probe(fd: number, path: number, start: number, length: number): number {
    const errno = this.#sender.send(fd, path, start, length, 0)
    if (!isFull(errno)) return errno
    const { slab, clock } = this.#options
    const bytes = new Uint8Array(slab.subarray(start, start + length))
    this.#backlog.addUrgent(clock(), { path, bytes, segment: length, kind: 'pmtu' })
    return 0
  }

  /** Call this before the sockets are finally closed: blocks while the backlog drains, for at most FINISH_MS. */
  finish(): void {
    const sleeper = new Int32Array(new SharedArrayBuffer(4))
    const until = this.#options.clock() + FINISH_MS
    while (this.#backlog.hasOrdered && this.#options.clock() < until) {
      Atomics.wait(sleeper, 0, 0, SEND_RETRY_MS)
      this.beginBatch()
    }
  }

  /**
   * Sends a run of datagrams immediately. Returns the bytes that need no retry, because they were sent or failed
   * permanently.
   */
  #sendNow(path: number, start: number, length: number, segment: number, datagrams: number, kind: SentKind): number {
    const { fdOf, stats } = this.#options
    const fd = fdOf(path)
    this.#kind = kind
    if (fd >= 0) return this.#sender.sendRun(fd, path, start, length, segment, datagrams)
    stats.unsentLinkDown += datagrams
    return length
  }

  #waits(path: number, errno: number, size: number): boolean {
    this.#fullErrno = errno
    if (this.#backlog.isBlocked(path, size)) return false
    if (errno === Errno.ENOBUFS && this.#kind === 'data') this.#sendSinglyFor(SINGLY_AFTER_FULL_MS)
    this.#options.delayed?.(path, this.#kind)
    return true
  }

  #sendSinglyFor(ms: number): void {
    this.#sender.singly = true
    this.#singlyUntil = Math.max(this.#singlyUntil, this.#options.clock() + ms)
  }
}

/** The methods through which a transport drives the backlog of its transmitter. */
export abstract class QueuedTransmitter {
  protected abstract readonly sender: QueuedSender

  /** Sends what was collected, and from the backlog if that is due. */
  abstract flush(): void

  /** The time at which `flush` must be called to retry queued datagrams, or Infinity if there are none. */
  get retryAt(): number {
    return this.sender.retryAt
  }

  /** Called when a ring member requests a retransmission. */
  lossReported(): void {
    this.sender.lossReported()
  }

  /** Flushes for the last time before closing, and blocks briefly until the queued datagrams are sent. */
  finish(): void {
    this.flush()
    this.sender.finish()
  }
}
