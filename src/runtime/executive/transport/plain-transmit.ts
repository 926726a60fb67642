// The send path of udp and udpu: frames are collected in a slab and sent in runs, with one system call per run and
// destination, at the end of a turn and before every token. Frames for which the kernel has no room are sent later.
// Failed sends are counted; the protocol recovers from them.

import { RateLimitedLog } from '../../../base/log-rate-limit.js'
import type { LogSink } from '../../../base/log-types.js'
import { DATAGRAM_SIZE_MAX } from '../../../base/sys/datagrams.js'
import type { NativeMemory } from '../../../base/sys/native.js'
import { type AddressBook, GROUP_PLACE } from '../../net/members.js'
import { SendRuns } from '../../net/send-runs.js'
import type { SocketLayer } from '../../net/socket-types.js'
import type { TransportStats } from '../../net/stats.js'
import { QueuedSender, QueuedTransmitter } from './queued-sender.js'

/** Room for a token visit's worth of the largest frames; a fuller slab is sent at once. */
const SLAB_BYTES = 2 * 1024 * 1024
const RUNS_MAX = 1024

export class Transmitter extends QueuedTransmitter {
  /** The send buffers, which are accessed at every turn. */
  readonly arenas: readonly NativeMemory[]
  readonly #sockets: SocketLayer
  readonly #runs: SendRuns
  readonly #slab: NativeMemory
  protected readonly sender: QueuedSender
  readonly #stats: TransportStats
  readonly #clock: () => number
  readonly #failures: RateLimitedLog
  #fd = -1
  /** The address book indexes of a multicast's destinations: every other member, or the multicast group. */
  #everyone: readonly number[] = []
  #successor: readonly number[] = []
  /** The destinations of the collected frames: one of the two lists above. */
  #targets: readonly number[] = []

  constructor(
    sockets: SocketLayer,
    book: AddressBook,
    sockaddrs: NativeMemory,
    offload: boolean,
    stats: TransportStats,
    log: LogSink,
    clock: () => number,
    /** Whether a send failed because of an earlier datagram, and can be retried. */
    mayRetry: (fd: number, errno: number) => boolean = () => false,
  ) {
    super()
    // After the runs, the slab has one slot for a token that does not fit, and one for the QueuedSender.
    const slab = sockets.memory(SLAB_BYTES + 2 * DATAGRAM_SIZE_MAX)
    this.arenas = [slab]
    this.#runs = new SendRuns(slab.bytes.subarray(0, SLAB_BYTES), RUNS_MAX)
    this.#slab = slab
    this.#sockets = sockets
    this.sender = new QueuedSender({
      sender: sockets.sender(slab, sockaddrs, book.lengths),
      slab: slab.bytes,
      spare: SLAB_BYTES + DATAGRAM_SIZE_MAX,
      fdOf: () => this.#fd,
      offload,
      stats,
      log,
      clock,
      failed: (place, errno, frames) => this.#failed(place, errno, frames),
      mayRetry,
    })
    this.#stats = stats
    this.#clock = clock
    this.#failures = new RateLimitedLog(log, 'debug', 'TOTEM')
  }

  /** Sets the socket to send from (-1 while the link is down) and the multicast destinations. */
  use(fd: number, targets: readonly number[]): void {
    this.#runs.clear()
    this.sender.forget()
    this.#fd = fd
    this.#everyone = targets
    this.#targets = targets
  }

  multicast(buf: Uint8Array, off: number, len: number): void {
    this.#collect(this.#everyone, buf, off, len)
  }

  forward(place: number, buf: Uint8Array, off: number, len: number): void {
    if (this.#successor[0] !== place) this.#successor = [place]
    this.#collect(this.#successor, buf, off, len)
  }

  #collect(targets: readonly number[], buf: Uint8Array, off: number, len: number): void {
    if (this.#fd < 0) {
      this.#stats.unsentLinkDown++
      return
    }
    if (targets !== this.#targets || !this.#runs.fits(len)) this.flush()
    this.#targets = targets
    this.#runs.add(buf, off, len)
  }

  /** Sends a unicast after all earlier multicasts, in the same system call if the destination is the same. */
  unicast(place: number, buf: Uint8Array, off: number, len: number): void {
    if (this.#fd < 0) {
      this.#stats.unsentLinkDown++
      return
    }
    const runs = this.#runs
    this.sender.beginBatch()
    const at = runs.fits(len) ? runs.putBehind(buf, off, len) : this.#putAside(buf, off, len)
    const joined = at < SLAB_BYTES && runs.extendsLast(len) && this.#targets.includes(place)
    for (let t = 0; t < this.#targets.length; t++) {
      // The token's recipient is served last, so that all other data has been sent by then.
      if (!joined || this.#targets[t] !== place) this.#sendRuns(this.#targets[t]!, runs.count, 0)
    }
    if (joined) this.#sendRuns(place, runs.count, len)
    else this.sender.sendRun(place, at, len, len, 1, 'data')
    runs.clear()
  }

  flush(): void {
    const runs = this.#runs
    this.sender.beginBatch()
    if (runs.empty) return
    for (let t = 0; t < this.#targets.length; t++) this.#sendRuns(this.#targets[t]!, runs.count, 0)
    runs.clear()
  }

  #putAside(buf: Uint8Array, off: number, len: number): number {
    this.#slab.bytes.set(buf.subarray(off, off + len), SLAB_BYTES)
    return SLAB_BYTES
  }

  /** Sends the runs to one destination. `more` is the length of an extra frame that is appended to the last run. */
  #sendRuns(place: number, count: number, more: number): void {
    const { starts, lengths, segments, frames } = this.#runs
    for (let r = 0; r < count; r++) {
      const extra = r === count - 1 ? more : 0
      const datagrams = frames[r]! + (extra === 0 ? 0 : 1)
      this.sender.sendRun(place, starts[r]!, lengths[r]! + extra, segments[r]!, datagrams, 'data')
    }
  }

  #failed(place: number, errno: number, frames: number): void {
    this.#stats.sendFailures += frames
    this.#stats.continuousSendFailures++
    const now = this.#clock()
    if (!this.#failures.ready(now)) return
    const kind = place === GROUP_PLACE ? 'mcast' : 'ucast'
    this.#failures.write(now, `sendmsg(${kind}) failed (non-critical): ${this.#sockets.sendProblem(errno)}`)
  }
}
