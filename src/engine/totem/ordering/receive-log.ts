// Stores a ring's messages on this node, and tracks how far they have been processed (spec: totem 4.6, 4.11):
//
//     released    delivered     aru          high
//   ------|-----------|----------|-- gap ------|-->  sequence number
//
// There are two sort queues: one for the last installed ring, and one for the ring being formed. In: multicasts, and
// each token's aru. Out: frames to deliver, in agreed order.

import {
  copyRingId,
  createMcastHeader,
  createRingId,
  type McastHeader,
  MessageType,
  type Processor,
  type RingId,
  sameRingId,
  type WireGeneration,
} from '../../../base/wire/generation.js'
import type { Frame, FramePool } from '../frame.js'
import { seqLess, seqNext } from '../sequence.js'
import type { RingIdentity } from '../types.js'
import { SortQueue } from './sort-queue.js'

/** The encapsulation byte of a multicast: it is a wrapper around a message of an old ring, or an ordinary message. */
export const WRAPPER = 1
export const ORDINARY = 2

/**
 * Called for each frame in delivery order. `previous` is the old ring while its last messages are delivered, or else
 * null.
 */
export type DeliverFrame = (seq: number, frame: Frame, previous: RingIdentity | null) => void

export class ReceiveLog {
  /**
   * "All received up to": this node has every message of the ring up to and including this sequence number. The next
   * one is missing, or was not sent yet. The token has an aru, too: the lowest of all members.
   */
  aru = 0
  /** The highest sequence number seen. If it is above the aru, messages between them are missing. */
  high = 0
  /** The sequence number of the last delivered message of the installed ring. */
  highDelivered = 0
  /** The sequence number of the last released message. Every member has those messages, so their frames were freed. */
  lastReleased = 0
  /** `aru` and `high` of the installed ring, saved before the first attempt to form the next one. */
  snapshotAru = 0
  snapshotHigh = 0

  readonly #pool: FramePool
  readonly #wire: WireGeneration
  readonly #headerLength: number
  readonly #firstSeq: number
  readonly #deliver: DeliverFrame
  readonly #inner = createMcastHeader()
  readonly #oldRing = createRingId()
  /** In RECOVERY, the sequence numbers of the old-ring messages that have arrived in wrappers. */
  readonly #recoveredSeqs = new Set<number>()
  #regular: SortQueue
  #recovered: SortQueue
  #recovering = false

  constructor(pool: FramePool, wire: WireGeneration, firstSeq: number, deliver: DeliverFrame) {
    this.#pool = pool
    this.#wire = wire
    this.#headerLength = wire.mcastHeaderLength
    this.#firstSeq = firstSeq
    this.#deliver = deliver
    this.#regular = new SortQueue(pool)
    this.#recovered = new SortQueue(pool)
  }

  /** The queue that `aru` and `high` refer to: the new ring's in RECOVERY, and otherwise the installed ring's. */
  get queue(): SortQueue {
    return this.#recovering ? this.#recovered : this.#regular
  }

  /** True in RECOVERY, until the ring is installed or the attempt is abandoned. */
  get isRecovering(): boolean {
    return this.#recovering
  }

  /** The queue of the last installed ring. */
  get regular(): SortQueue {
    return this.#regular
  }

  /** Stores a multicast, unless it is a duplicate or its sequence number is outside the queue's window. */
  add(header: McastHeader, foreign: boolean, buf: Uint8Array, off: number, len: number): void {
    const queue = this.queue
    if (queue.inRange(header.seq) && !queue.has(header.seq)) {
      this.#store(queue, header, foreign, buf, off, len)
      if (seqLess(this.high, header.seq)) this.high = header.seq
      if (this.#recovering && this.#openWrapped(buf, off, len)) this.#recoveredSeqs.add(this.#inner.seq)
    }
    this.advanceAru()
  }

  /** In RECOVERY, whether another node has already retransmitted the old message in this wrapper. */
  isRecovered(wrapper: Frame): boolean {
    return this.#openWrapped(wrapper.buf, wrapper.off, wrapper.len) && this.#recoveredSeqs.has(this.#inner.seq)
  }

  advanceAru(): void {
    const queue = this.queue
    let next = seqNext(this.aru)
    while (queue.has(next)) {
      this.aru = next
      next = seqNext(next)
    }
  }

  /**
   * Frees the messages that this node has delivered and that every member has had for two token visits, according to
   * the aru of this token and the previous one. Returns false if there are none.
   */
  release(tokenAru: number, lastAru: number): boolean {
    let upTo = tokenAru
    // rule: release-after-two-visits
    if (seqLess(lastAru, upTo)) upTo = lastAru
    if (seqLess(this.highDelivered, upTo)) upTo = this.highDelivered
    if (!seqLess(this.lastReleased, upTo)) return false
    this.#regular.release(upTo)
    this.lastReleased = upTo
    return true
  }

  takeSnapshot(): void {
    this.snapshotAru = this.aru
    this.snapshotHigh = this.high
  }

  /** Starts RECOVERY: empties the new ring's queue, and makes `aru` and `high` refer to that ring. */
  beginRecovery(oldRing: RingId): void {
    this.#recovering = true
    copyRingId(oldRing, this.#oldRing)
    this.#recoveredSeqs.clear()
    this.#recovered.reset(seqNext(this.#firstSeq))
    this.aru = this.#firstSeq
    this.high = this.#firstSeq
    this.lastReleased = this.#firstSeq
  }

  /** Abandons RECOVERY, if it is running, and restores the old ring's `aru` and `high`. */
  abandonRecovery(): void {
    if (!this.#recovering) return
    this.#recovering = false
    this.aru = this.snapshotAru
    this.high = this.snapshotHigh
  }

  /** Reads the header of the message in a wrapper into `#inner`. Returns false if it is not of the old ring. */
  #openWrapped(buf: Uint8Array, off: number, len: number): boolean {
    const at = off + this.#headerLength
    const length = len - this.#headerLength
    if (this.#wire.open(buf, at, length) !== MessageType.mcast) return false
    return this.#wire.readMcast(buf, at, length, this.#inner) && sameRingId(this.#inner.ring, this.#oldRing)
  }

  /**
   * Moves recovered messages of the old ring into its queue. `isOrigin`: whether the originator in a header is a member
   * of that ring. Returns the highest sequence number of the old ring that was seen.
   */
  unwrap(isOrigin: (header: McastHeader) => boolean): number {
    let oldHigh = this.snapshotHigh
    const span = (this.aru - this.#firstSeq) >>> 0
    for (let i = 1; i <= span; i++) {
      const wrapper = this.#recovered.get((this.#firstSeq + i) >>> 0)
      if (wrapper === null || !wrapper.wrapper) continue
      if (!this.#openWrapped(wrapper.buf, wrapper.off, wrapper.len)) continue
      const { seq } = this.#inner
      if (!this.#regular.inRange(seq) || this.#regular.has(seq) || !isOrigin(this.#inner)) continue
      const off = wrapper.off + this.#headerLength
      const len = wrapper.len - this.#headerLength
      this.#store(this.#regular, /* rule: inner-origin */ this.#inner, this.#wire.header.foreign, wrapper.buf, off, len)
      // rule: recovered-raise-high
      if (seqLess(oldHigh, seq)) oldHigh = seq
    }
    return oldHigh
  }

  /** Installs the ring being formed. Its recovery wrappers count as delivered, and ordinary messages follow them. */
  install(): void {
    const finished = this.#regular
    this.#regular = this.#recovered
    this.#recovered = finished
    this.#recovered.reset(0)
    this.#recoveredSeqs.clear()
    this.#recovering = false
    this.highDelivered = this.aru
    this.#regular.release(this.highDelivered)
    this.lastReleased = this.highDelivered
  }

  /**
   * Agreed delivery: in order, up to the first gap. `previous`: the old ring, while its last messages are delivered.
   */
  deliverContiguous(upTo: number, previous: RingIdentity | null): void {
    while (seqLess(this.highDelivered, upTo)) {
      const seq = seqNext(this.highDelivered)
      const frame = this.#regular.get(seq)
      // rule: stop-at-gap
      if (frame === null) return
      this.highDelivered = seq
      this.#deliver(seq, frame, previous)
    }
  }

  /** Delivery in the transitional configuration: gaps are skipped, and so are messages of nodes not in `members`. */
  deliverSkippingGaps(upTo: number, members: readonly Processor[], previous: RingIdentity): void {
    // rule: transitional-order
    while (seqLess(this.highDelivered, upTo)) {
      const seq = seqNext(this.highDelivered)
      const frame = this.#regular.get(seq)
      this.highDelivered = seq
      // rule: transitional-packet
      if (frame !== null && /* rule: transitional-senders */ members.includes(frame.origin)) {
        this.#deliver(seq, frame, previous)
      }
    }
  }

  #store(queue: SortQueue, header: McastHeader, foreign: boolean, buf: Uint8Array, off: number, len: number): void {
    const frame = this.#pool.take(len)
    frame.buf.set(/* rule: store-whole-packet */ buf.subarray(off, off + len), frame.off)
    frame.len = len
    frame.origin = header.systemFrom
    // rule: packet-origin
    frame.originNodeId = header.nodeId
    frame.foreign = foreign
    frame.wrapper = header.encapsulated === WRAPPER
    queue.insert(header.seq, frame)
  }
}
