// Queues this node's messages until the token arrives. Each message then gets the ring's next sequence number, is
// stored in the receive log like any other node's message, and is multicast (spec: totem 4.7, 6.6).

import {
  ACK_WANTED,
  createMcastHeader,
  type OrfToken,
  type Processor,
  type RingId,
  type WireGeneration,
} from '../../../base/wire/generation.js'
import type { RingEnvironment } from '../environment.js'
import type { Frame, FramePool } from '../frame.js'
import { seqLess, seqNext } from '../sequence.js'
import { ringIdentity, type TotemLower, type TotemObserver } from '../types.js'
import type { Forwarding } from './forwarding.js'
import { ORDINARY, type ReceiveLog, WRAPPER } from './receive-log.js'
import { RETRANS_QUEUE_SIZE } from './recovery.js'
import { SendQueue } from './send-queue.js'

/** The capacity of a send queue in bytes. Divided by the frame size, it gives the number of slots (spec: totem 6.5). */
const QUEUE_BYTES = 4 * 1048576
/** The number of queue slots that are never offered to the layer above. */
const RESERVED_PLACES = 2

export class Outbox {
  /** The number of slots in each send queue. */
  readonly queueSize: number
  /**
   * True from the installation of a ring until its services are synchronised. Messages of that phase have a queue of
   * their own, which overtakes ordinary messages that were queued before the installation.
   */
  isTransitional = true
  readonly #newMessages: SendQueue
  readonly #transitionalMessages: SendQueue
  /** In RECOVERY: messages of the old ring, each in a wrapper. */
  readonly #retransQueue = new SendQueue(RETRANS_QUEUE_SIZE)
  readonly #nodeId: number
  readonly #self: Processor
  readonly #wire: WireGeneration
  readonly #lower: TotemLower
  readonly #observer: TotemObserver | undefined
  readonly #pool: FramePool
  readonly #log: ReceiveLog
  readonly #forwarding: Forwarding
  readonly #header = createMcastHeader()
  #thisSeqno = 0

  constructor({ nodeId, self, wire, lower, observer, pool }: RingEnvironment, log: ReceiveLog, forwarding: Forwarding) {
    this.#forwarding = forwarding
    this.#nodeId = nodeId
    this.#self = self
    this.#wire = wire
    this.#lower = lower
    this.#observer = observer
    this.#pool = pool
    this.#log = log
    this.queueSize = Math.floor(QUEUE_BYTES / (pool.frameSize - 2 * wire.mcastHeaderLength))
    this.#newMessages = new SendQueue(this.queueSize)
    this.#transitionalMessages = new SendQueue(this.queueSize)
    this.#header.nodeId = nodeId
    this.#header.systemFrom = self
  }

  /** The number of free slots available to the layer above. */
  get available(): number {
    return this.queueSize - this.#active().length - RESERVED_PLACES
  }

  /** Queues a filled frame and takes ownership of it. */
  push(frame: Frame): void {
    this.#active().push(frame)
  }

  /** The number of messages that are waiting for the next token. */
  get waiting(): number {
    return this.#log.isRecovering ? this.#retransQueue.length : this.#active().length
  }

  /** Whether any regular (non-transitional) messages are queued. */
  get hasNewMessages(): boolean {
    return this.#newMessages.length > 0
  }

  /** Empties and returns the queue of old-ring messages to retransmit in RECOVERY. */
  clearRetransQueue(): SendQueue {
    const queue = this.#retransQueue
    for (let frame = queue.shift(); frame !== null; frame = queue.shift()) this.#pool.give(frame)
    return queue
  }

  /**
   * Numbers and multicasts up to `allowed` messages, advancing the token's sequence number. Returns how many were sent.
   * With `wantsAcks`, the last one asks for acknowledgements.
   */
  send(token: Pick<OrfToken, 'seq'>, ring: RingId, allowed: number, wantsAcks: boolean): number {
    const { queue, isRecovering } = this.#log
    const source = isRecovering ? this.#retransQueue : this.#active()
    let sent = 0
    // A message of a loan, or a forged one, can have a number that the token has not reached. Such numbers are skipped.
    // rule: number-from-token
    if (seqLess(token.seq, this.#log.aru)) token.seq = this.#log.aru
    while (sent < allowed) {
      let seq = seqNext(token.seq)
      while (queue.has(seq)) seq = seqNext(seq)
      if (!queue.inRange(seq)) break
      if (isRecovering) this.dropRecovered()
      const frame = source.shift()
      if (frame === null) break
      token.seq = seq
      sent++
      // rule: last-frame-ends-loan
      this.#header.guarantee = wantsAcks && (sent === allowed || source.length === 0) ? ACK_WANTED : 0
      this.#multicast(frame, seq, ring)
    }
    // Only a forged message or token puts the highest message received above the token's number.
    // rule: own-messages-raise-high
    if (sent > 0 && seqLess(this.#log.high, token.seq)) this.#log.high = token.seq
    return sent
  }

  #multicast(frame: Frame, seq: number, ring: RingId): void {
    const header = this.#header
    header.encapsulated = frame.wrapper ? WRAPPER : ORDINARY
    header.seq = seq
    header.thisSeqno = this.#thisSeqno
    header.ring.rep = ring.rep
    header.ring.seq = ring.seq
    this.#thisSeqno = (this.#thisSeqno + 1) | 0
    this.#wire.writeMcast(header, frame.buf, frame.off)
    frame.origin = this.#self
    frame.originNodeId = this.#nodeId
    frame.foreign = false
    this.#log.queue.insert(seq, frame)
    if (!frame.wrapper && this.#observer?.numbered) {
      const { mcastHeaderLength } = this.#wire
      const off = frame.off + mcastHeaderLength
      this.#observer.numbered(ringIdentity(this.#wire, ring), seq, frame.buf, off, frame.len - mcastHeaderLength)
    }
    if (this.#forwarding.isActive) this.#forwarding.send(frame)
    else this.#lower.multicast(frame.buf, frame.off, frame.len, false)
  }

  /**
   * In RECOVERY: drops messages at the head of the queue that another member has sent meanwhile, because every node
   * that installs the new ring has them. If members far behind their old ring all sent the same messages, these would
   * fill the new ring's window several times over, and RECOVERY could not end.
   */
  dropRecovered(): void {
    const queue = this.#retransQueue
    for (let frame = queue.peek(); frame !== null && this.#log.isRecovered(frame); frame = queue.peek()) {
      queue.shift()
      // rule: free-recovered-frame
      this.#pool.give(frame)
    }
  }

  #active(): SendQueue {
    return this.isTransitional ? this.#transitionalMessages : this.#newMessages
  }
}
