// The client side of a group member's mailbox: it enqueues requests, settles them as the executive performs them, and
// exposes the events in order. Large messages are sent as partial messages (spec: services 2.10). It knows the
// mailbox's layout, but does not interpret the events.

import { CsError, type CsErrorCode } from '../../base/cs-errors.js'
import { Fifo } from '../../base/fifo.js'
import { PROCESSOR_COUNT_MAX } from '../../base/wire/generation.js'
import { CPG_MAX_ATOMIC_LENGTH, CpgPartial } from '../../engine/services/cpg/types.js'
import {
  ANSWERED,
  HASTY,
  MAILBOX_RING_BYTES_MAX,
  MAILBOX_RING_BYTES_MIN,
  MAILBOX_WORDS,
  MAX_RECORD_BYTES,
  MailboxWord,
  mailboxLayout,
  mailboxLayoutOf,
  QUIET,
  RequestKind,
  type SharedMemory,
} from '../../runtime/executive/mailbox.js'
import type { MailboxBell } from '../../runtime/executive/mailbox-bell.js'
import { RingReader, RingWriter } from '../../runtime/ipc/ring-buffer.js'
import { OpenSends, type SendAnswer } from '../core/open-sends.js'

/** The limits on queued requests, by count and in bytes. A client that awaits `send` stays far below them. */
export const WAITING_MAX = 65_536
const MAX_WAITING_BYTES = 256 << 20

/** A full ring buffer is replaced by one that is at least this many times as large. */
const GROWTH = 4

/** The client's interface to the executive (the node's event loop), which runs in this thread or another one. */
export interface MailboxExecutive {
  /** Allocates memory shared with the executive. All bytes outside the data areas of its ring buffers are zero. */
  allocate(bytes: number): SharedMemory
  /** Passes larger ring buffers for a mailbox to the executive, and wakes it. */
  growMember(id: number, memory: SharedMemory): void
  /** Wakes the executive, unless a wake-up is already pending. */
  ring(): void
}

interface Request {
  readonly kind: number
  readonly a: number
  readonly b: number
  readonly bytes: Uint8Array
  readonly done: (failure: CsErrorCode | undefined, isLeaving?: boolean) => void
}

/**
 * The progress of a fragmented message. It has exclusive use of the mailbox until all fragments are processed, so that
 * it can be restarted.
 */
interface LargeMessage {
  sentBytes: number
  performedBytes: number
  failure: CsErrorCode | undefined
}

export class MailboxClient {
  /** The mailbox's first memory block, which holds the control words. */
  readonly memory: SharedMemory
  /** All memory blocks of the mailbox: the first one, then those with larger ring buffers. */
  readonly memories: SharedMemory[]
  readonly #id: number
  readonly #executive: MailboxExecutive
  readonly #bell: MailboxBell
  readonly #control: Int32Array
  readonly #doubtfulNodes: Uint32Array
  readonly #requests: RingWriter
  readonly #events: RingReader
  /** The size of each ring buffer in the newest memory block. */
  #ringBytes = MAILBOX_RING_BYTES_MIN
  /** The index of the newest memory block that the event reader has switched to. */
  #followed = 0
  /** The requests that are not in the request ring yet. The first may be partly written. */
  readonly #waiting = new Fifo<Request>()
  #waitingBytes = 0
  /** How many bytes of the first waiting request, or piece, have been written to the ring. */
  #progress = 0
  #large: LargeMessage | undefined
  /** The requests that are in the ring, but not performed yet. */
  readonly #written = new Fifo<Request>()
  /** The number of settled requests, modulo 2^32 like COMPLETED. */
  #settled = 0
  /** The last processed value of the LEAVING control word. */
  #left = 0
  readonly #openSends = new OpenSends()
  /** The number of acknowledged safe sends, modulo 2^32 like ANSWERED. */
  #answered = 0
  /** True if requests were written since the executive was last woken. */
  #wrote = false
  #isTogether = false
  #refusal: CsErrorCode | undefined

  constructor(id: number, executive: MailboxExecutive, bell: MailboxBell) {
    const layout = mailboxLayout(this.#ringBytes)
    this.memory = executive.allocate(layout.totalBytes)
    this.memories = [this.memory]
    this.#control = new Int32Array(this.memory, 0, MAILBOX_WORDS)
    this.#doubtfulNodes = new Uint32Array(this.memory, layout.doubtfulNodes, PROCESSOR_COUNT_MAX)
    this.#requests = new RingWriter(this.memory, layout.requestRing, layout.ringDataBytes)
    this.#events = new RingReader(this.memory, layout.eventRing, layout.ringDataBytes, MAX_RECORD_BYTES)
    this.#control[MailboxWord.ID] = id
    this.#control[MailboxWord.LARGEST_RING] = MAILBOX_RING_BYTES_MAX
    this.#id = id
    this.#executive = executive
    this.#bell = bell
  }

  join(name: Uint8Array, pid: number, flags: number): Promise<CsErrorCode> {
    return this.#request(RequestKind.JOIN, pid, flags, name)
  }

  leave(name: Uint8Array, pid: number): Promise<CsErrorCode> {
    return this.#request(RequestKind.LEAVE, pid, 0, name)
  }

  /**
   * Resolves when the ring has accepted the whole message; do not modify the bytes until then. `isQuiet`: this thread
   * is not woken for the result, which may wait until the next event. `placed`: see MemberConnection.
   */
  mcast(bytes: Uint8Array, isQuiet = false, placed?: () => void): Promise<CsErrorCode> {
    const b = isQuiet ? QUIET : 0
    if (placed === undefined || bytes.length > CPG_MAX_ATOMIC_LENGTH) {
      return this.#request(RequestKind.MCAST, 0, b, bytes)
    }
    return new Promise(resolve =>
      this.#enter(RequestKind.MCAST, HASTY, b, bytes, (failure, isLeaving) => {
        if (isLeaving) placed()
        resolve(failure ?? CsError.OK)
      }),
    )
  }

  /** Resolves when every node has the message, or with the nodes that may lack it. */
  mcastSafely(bytes: Uint8Array): Promise<SendAnswer> {
    return new Promise(resolve => {
      const send = this.#openSends.begin(resolve)
      this.#enter(RequestKind.MCAST, ANSWERED, 0, bytes, failure => {
        if (failure !== undefined) this.#openSends.refuse(send, failure)
      })
    })
  }

  /** Runs `act`, and wakes the executive once at the end instead of for each request. */
  together(act: () => void): void {
    this.#isTogether = true
    try {
      act()
    } finally {
      this.#isTogether = false
      this.#offerRequests()
    }
  }

  /** See MemberConnection. */
  deferReceipts(count: number): void {
    Atomics.store(this.#control, MailboxWord.QUIET_RECEIPTS, count)
  }

  /** True once the membership is closed and the service has released it. Unread events may remain. */
  get ended(): boolean {
    return Atomics.load(this.#control, MailboxWord.ENDED) !== 0
  }

  /** Returns the reader, positioned at the oldest event, or undefined. `consumeEvent` releases the event. */
  peekEvent(): RingReader | undefined {
    if (this.#events.peek() || (this.#follow() && this.#events.peek())) return this.#events
    // The reader may have consumed part of a long event, which frees space for the rest.
    this.#offerSpace()
    return undefined
  }

  consumeEvent(): void {
    this.#events.consume()
    this.#offerSpace()
  }

  /** Wakes the executive if it is waiting for event space, and at least half of the ring is free. */
  #offerSpace(): void {
    if (this.#control[MailboxWord.EVENT_SPACE_WANTED] === 0 || this.#events.used > this.#ringBytes / 2) return
    if (Atomics.exchange(this.#control, MailboxWord.EVENT_SPACE_WANTED, 0) === 0) return
    // Grow only if the reader has switched to the newest ring buffer; otherwise the full buffer may be an older one.
    if (this.#followed === this.memories.length - 1) this.#grow(0)
    this.#ring()
  }

  /**
   * Switches the event reader to the larger ring buffers that the executive has moved to. Returns false if there are
   * none.
   */
  #follow(): boolean {
    if (this.#followed === this.memories.length - 1) return false
    for (const moves = Atomics.load(this.#control, MailboxWord.MOVES); this.#followed < moves; ) {
      const memory = this.memories[++this.#followed]!
      const { eventRing, ringDataBytes } = mailboxLayoutOf(memory)
      this.#events.follow(memory, eventRing, ringDataBytes)
    }
    return true
  }

  /** Switches to larger ring buffers, big enough for a message of `length` bytes if the maximum size allows that. */
  #grow(length: number): boolean {
    if (this.#ringBytes === MAILBOX_RING_BYTES_MAX || this.#refusal !== undefined) return false
    let bytes = GROWTH * this.#ringBytes
    while (bytes < MAILBOX_RING_BYTES_MAX && bytes < GROWTH * length) bytes *= GROWTH
    const { totalBytes, requestRing } = mailboxLayout(bytes)
    const memory = this.#executive.allocate(totalBytes)
    this.#ringBytes = bytes
    this.memories.push(memory)
    this.#requests.moveTo(memory, requestRing, bytes)
    this.#executive.growMember(this.#id, memory)
    return true
  }

  #ring(): void {
    if (Atomics.exchange(this.#control, MailboxWord.REQUESTED, 1) === 0) this.#bell.add(this.#id)
    this.#executive.ring()
  }

  /** True if the executive has signalled this mailbox since the last call. */
  takeChanged(): boolean {
    return Atomics.exchange(this.#control, MailboxWord.CHANGED, 0) !== 0
  }

  /** Handles a wake-up from the executive: settles performed requests, and writes waiting ones. */
  service(): void {
    if (this.#refusal !== undefined) return
    this.#settleAll()
    this.#pump()
  }

  /** Fails all pending and future requests with `failure`. Events can still be read. */
  refuse(failure: CsErrorCode): void {
    if (this.#refusal !== undefined) return
    // Settle performed requests first, such as a leave whose own event was read before the executive's wake-up.
    this.#settleAll()
    this.#refusal = failure
    for (const queue of [this.#written, this.#waiting]) {
      for (let request = queue.shift(); request !== undefined; request = queue.shift()) request.done(failure)
    }
    this.#openSends.end(failure)
  }

  /** Abandons the mailbox. The executive ends the membership if it still exists. */
  close(failure: CsErrorCode): void {
    this.refuse(failure)
    Atomics.store(this.#control, MailboxWord.ABANDONED, 1)
    this.#ring()
  }

  #request(kind: number, a: number, b: number, bytes: Uint8Array): Promise<CsErrorCode> {
    return new Promise(resolve => this.#enter(kind, a, b, bytes, failure => resolve(failure ?? CsError.OK)))
  }

  #enter(kind: number, a: number, b: number, bytes: Uint8Array, done: Request['done']): void {
    if (this.#refusal !== undefined) done(this.#refusal)
    else if (this.#waiting.length >= WAITING_MAX || this.#waitingBytes >= MAX_WAITING_BYTES) done(CsError.QUEUE_FULL)
    else {
      this.#waiting.push({ kind, a, b, bytes, done })
      this.#waitingBytes += bytes.length
      if (this.#waiting.length === 1) this.#pump()
    }
  }

  /** Acknowledgements refer to requests that were already performed, so read their count first and apply it last. */
  #settleAll(): void {
    const answered = Atomics.load(this.#control, MailboxWord.ANSWERED)
    this.#settle()
    if (answered !== this.#answered) this.#answer(answered)
  }

  #answer(answered: number): void {
    const doubtful = Atomics.load(this.#control, MailboxWord.DOUBTFUL)
    const doubtfulAt = Atomics.load(this.#control, MailboxWord.DOUBTFUL_AT)
    const messages = (answered - this.#answered) | 0
    this.#answered = answered
    // Messages with unconfirmed delivery (DOUBTFUL) are always the last ones acknowledged. If the counts do not match,
    // they were added after `answered` was read, and are not part of this batch.
    if (doubtful === 0 || answered !== ((doubtfulAt + doubtful) | 0)) {
      this.#openSends.answer(messages, [])
      return
    }
    const nodes = Array.from(this.#doubtfulNodes.subarray(0, this.#control[MailboxWord.DOUBTFUL_NODES]))
    this.#openSends.answer(messages - doubtful, [])
    this.#openSends.answer(doubtful, nodes)
    Atomics.store(this.#control, MailboxWord.DOUBTFUL, 0)
    this.#ring()
  }

  #settle(): void {
    const completed = Atomics.load(this.#control, MailboxWord.COMPLETED)
    // Read the failure after the count, so that the failure of a counted request is always seen.
    const failure = Atomics.load(this.#control, MailboxWord.FAILED) as CsErrorCode | 0
    const failedAt = Atomics.load(this.#control, MailboxWord.FAILED_AT)
    const left = Atomics.load(this.#control, MailboxWord.LEAVING)
    // All requests performed before the one marked as LEAVING are being sent too.
    let leaving = left === this.#left ? 0 : (left - this.#settled) | 0
    if (((completed - left) | 0) >= 0) this.#left = left
    while (this.#settled !== completed) {
      const failed = failure !== 0 && this.#settled === failedAt
      this.#settled = (this.#settled + 1) | 0
      if (failed) {
        Atomics.store(this.#control, MailboxWord.FAILED, 0)
        this.#ring()
      }
      this.#written.shift()?.done(failed ? failure : undefined, !failed && leaving-- > 0)
    }
  }

  #offerRequests(): void {
    if (!this.#wrote || this.#isTogether) return
    this.#wrote = false
    this.#ring()
  }

  #pump(): void {
    for (let request = this.#waiting.peek(); request !== undefined; request = this.#waiting.peek()) {
      if (request.bytes.length > CPG_MAX_ATOMIC_LENGTH) {
        if (!this.#pumpLarge(request)) break
      } else {
        if (!this.#put(request.kind, request.a, request.b, request.bytes, 0, request.bytes.length)) break
        this.#waiting.shift()
        this.#waitingBytes -= request.bytes.length
        this.#written.push(request)
      }
    }
    this.#offerRequests()
  }

  /** Writes further pieces of a large message. Returns false if it must wait for the executive. */
  #pumpLarge(request: Request): boolean {
    const total = request.bytes.length
    this.#large ??= { sentBytes: 0, performedBytes: 0, failure: undefined }
    const large = this.#large
    while (large.failure === undefined && large.sentBytes < total) {
      const length = Math.min(CPG_MAX_ATOMIC_LENGTH, total - large.sentBytes)
      const type =
        large.sentBytes === 0
          ? CpgPartial.FIRST
          : large.sentBytes + length === total
            ? CpgPartial.LAST
            : CpgPartial.CONTINUED
      if (!this.#put(RequestKind.PARTIAL, type + request.a, total, request.bytes, large.sentBytes, length)) return false
      large.sentBytes += length
      this.#written.push({
        ...request,
        done: failure => {
          large.performedBytes += length
          large.failure ??= failure
        },
      })
    }
    // After a failure, abandon a partly written fragment. It is never processed, and the next record replaces it.
    if (large.failure !== undefined) this.#progress = 0
    if (large.performedBytes < large.sentBytes) return false
    this.#large = undefined
    // The membership changed between two pieces, so no node delivers them. Restart the message.
    if (large.failure === CsError.INTERRUPT) return true
    this.#waiting.shift()
    this.#waitingBytes -= total
    request.done(large.failure)
    return true
  }

  /** Continues writing a record. Returns false if the ring is full; the executive then signals when there is space. */
  #put(kind: number, a: number, b: number, bytes: Uint8Array, off: number, len: number): boolean {
    for (let wordLeft = false; ; ) {
      const progress = this.#requests.write(kind, a, b, 0, bytes, off, len, this.#progress)
      if (progress >= 0) {
        this.#wrote = true
        this.#progress = progress
      }
      if (progress === len) {
        this.#progress = 0
        return true
      }
      if (this.#grow(len)) continue
      if (wordLeft) return false
      wordLeft = true
      // Set the flag, then try once more: the executive may have freed space meanwhile, and both sides would sleep.
      Atomics.store(this.#control, MailboxWord.REQUEST_SPACE_WANTED, 1)
    }
  }
}
