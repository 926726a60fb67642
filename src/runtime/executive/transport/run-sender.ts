// Sends runs of equal-sized datagrams: with one system call per run if the kernel can segment them, otherwise one by
// one. In: ranges of a slab, indexes of an address table. Out: datagrams, counters, and failures through callbacks.

import type { LogSink } from '../../../base/log-types.js'
import type { DatagramSender } from '../../../base/sys/datagrams.js'
import { Errno } from '../../../base/sys/errno.js'
import { SegmentationMemory } from '../../net/send-runs.js'
import type { TransportStats } from '../../net/stats.js'

export interface RunSenderOptions {
  readonly sender: Pick<DatagramSender, 'send' | 'unsentBytes'>
  /** Whether to use UDP segmentation offload. */
  readonly offload: boolean
  readonly stats: TransportStats
  readonly log: LogSink
  /** Called for datagrams that the kernel rejected. */
  readonly failed: (place: number, errno: number, datagrams: number) => void
  /** Called when the kernel has accepted datagrams of this size. */
  readonly sent: (place: number, size: number) => void
  /** Whether a failure was about a datagram sent earlier, and this one can be tried again. */
  readonly mayRetry: (fd: number, errno: number) => boolean
  /**
   * Called when the kernel has no room for a datagram of this size. Returns true if it will be sent later, false if it
   * has failed.
   */
  readonly waits: (place: number, errno: number, size: number) => boolean
}

/** The maximum send attempts per datagram. A send is retried if its error concerned an earlier datagram. */
const TRIES_MAX = 3
/**
 * With more bytes than this in the transmit queue, the link is the bottleneck and segmentation offload gains nothing.
 * It can also lose data: a traffic shaper drops the part of a batch that does not fit its queue, and reports success.
 */
export const LONG_QUEUE_BYTES = 256 << 10
/**
 * The transmit queue's length is measured once per this many bytes sent in batches, because each measurement is a
 * system call.
 */
export const QUEUE_CHECK_BYTES = 128 << 10

/** The transmit queue of the interface is full (ENOBUFS), or the buffer of the socket is (EAGAIN). */
export function isFull(errno: number): boolean {
  return errno === Errno.ENOBUFS || errno === Errno.EAGAIN
}

export class RunSender {
  /** Send datagrams one by one for now, even if the kernel can segment runs. */
  singly = false
  readonly #options: RunSenderOptions
  readonly #segmentation = new SegmentationMemory()
  #uncheckedBytes = 0
  #isQueueLong = false

  constructor(options: RunSenderOptions) {
    this.#options = options
  }

  /** Call this after routes or interfaces changed, so that segmentation is tried again. */
  forget(): void {
    this.#segmentation.forget()
  }

  /**
   * Sends `length` bytes at `start` of the slab, in datagrams of `segment` bytes; the last may be shorter. Returns the
   * bytes that were sent or have failed: all of them, unless a datagram has to wait.
   */
  sendRun(fd: number, place: number, start: number, length: number, segment: number, datagrams: number): number {
    const { offload, stats, log, failed } = this.#options
    const maySegment = datagrams > 1 && offload && !this.singly && this.#segmentation.allows(place, segment)
    if (maySegment && this.#isQueueShort(fd, length)) {
      const errno = this.send(fd, place, start, length, segment)
      if (errno === 0) {
        this.#sent(place, datagrams, length, segment)
        return length
      }
      if (this.#waits(place, errno, segment)) return 0
      if (errno !== Errno.EMSGSIZE && errno !== Errno.EINVAL && errno !== Errno.EIO) {
        failed(place, errno, datagrams)
        return length
      }
      // The segments exceed the interface's MTU, or the interface cannot segment: send one by one from now on.
      this.#segmentation.refuse(place, segment)
      stats.segmentationRefused++
      log(
        'debug',
        'TOTEM',
        `The kernel refused a segmented send; packets are sent one by one. errno=${errno} size=${segment}`,
      )
    }
    for (let at = start; at < start + length; at += segment) {
      if (!this.#sendOne(fd, place, at, Math.min(segment, start + length - at))) return at - start
    }
    return length
  }

  #isQueueShort(fd: number, length: number): boolean {
    this.#uncheckedBytes += length
    if (this.#isQueueLong || this.#uncheckedBytes >= QUEUE_CHECK_BYTES) {
      this.#uncheckedBytes = 0
      this.#isQueueLong = this.#options.sender.unsentBytes(fd) > LONG_QUEUE_BYTES
    }
    return !this.#isQueueLong
  }

  /** Sends one datagram. Returns false if it has to wait for room. */
  #sendOne(fd: number, place: number, offset: number, length: number): boolean {
    const errno = this.send(fd, place, offset, length, 0)
    if (errno === 0) this.#sent(place, 1, length, length)
    else if (this.#waits(place, errno, length)) return false
    else this.#options.failed(place, errno, 1)
    return true
  }

  /** Makes one send call, and retries if it reports an error about an earlier datagram. Returns 0 or the errno. */
  send(fd: number, place: number, offset: number, length: number, segment: number): number {
    const { sender, stats, mayRetry } = this.#options
    for (let tries = 1; ; tries++) {
      stats.sendCalls++
      const errno = -sender.send(fd, place, offset, length, segment)
      if (errno === 0) return 0
      if (tries === TRIES_MAX || !mayRetry(fd, errno)) return errno
    }
  }

  #waits(place: number, errno: number, size: number): boolean {
    return isFull(errno) && this.#options.waits(place, errno, size)
  }

  #sent(place: number, datagrams: number, bytes: number, size: number): void {
    const { stats, sent } = this.#options
    sent(place, size)
    stats.sentDatagrams += datagrams
    stats.sentBytes += bytes
    stats.continuousSendFailures = 0
  }
}
