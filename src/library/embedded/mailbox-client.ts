// The user's side of a member's mailbox: puts requests in, settles them as the executive performs them, and shows the
// events in order. Messages larger than one piece are sent as partial messages (spec: services 2.10). Knows the
// mailbox's layout, not what a program makes of the events.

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

/** Bound of what waits on this side, in requests and in bytes; a program that awaits `send` never comes near. */
export const WAITING_MAX = 65_536
const MAX_WAITING_BYTES = 256 << 20

/** Full rings are replaced by ones that are at least this many times as large. */
const GROWTH = 4

/** The executive, in this thread or another one. */
export interface MailboxExecutive {
  /** Memory that the executive can reach. All bytes outside the data of its rings are zero. */
  allocate(bytes: number): SharedMemory
  /** Hands over larger rings for a mailbox, and wakes the executive. */
  growMember(id: number, memory: SharedMemory): void
  /** Wakes the executive if it does not know already. */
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
 * A message of several pieces. It has the mailbox to itself until every piece is performed, so that it can restart.
 */
interface LargeMessage {
  sentBytes: number
  performedBytes: number
  failure: CsErrorCode | undefined
}

export class MailboxClient {
  /** Has the control words. */
  readonly memory: SharedMemory
  /** That one, and those with larger rings. */
  readonly memories: SharedMemory[]
  readonly #id: number
  readonly #executive: MailboxExecutive
  readonly #bell: MailboxBell
  readonly #control: Int32Array
  readonly #doubtfulNodes: Uint32Array
  readonly #requests: RingWriter
  readonly #events: RingReader
  /** The size of each ring of the last memory. */
  #ringBytes = MAILBOX_RING_BYTES_MIN
  /** The index of the last memory to which the event reader follows. */
  #followed = 0
  /** Not in the request ring yet; the first may be there in part. */
  readonly #waiting = new Fifo<Request>()
  #waitingBytes = 0
  /** Bytes of the request (or piece) at the front that are in the ring. */
  #progress = 0
  #large: LargeMessage | undefined
  /** In the request ring, not performed yet. */
  readonly #written = new Fifo<Request>()
  /** Requests whose result is known, modulo 2^32 as COMPLETED. */
  #settled = 0
  /** As LEAVING was then. */
  #left = 0
  readonly #openSends = new OpenSends()
  /** How many have had their answer, modulo 2^32 as ANSWERED. */
  #answered = 0
  /** Requests of which the executive has not been told. */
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
   * Resolves when the ring has accepted the whole message. The bytes must stay as they are until then. `isQuiet`: that
   * may take until the next event, and this thread is not woken for it. `placed`: see MemberConnection.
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

  /** The executive is woken for all requests at the end of `act`, and not for each. */
  together(act: () => void): void {
    this.#isTogether = true
    try {
      act()
    } finally {
      this.#isTogether = false
      this.#offerRequests()
    }
  }

  /** The membership is over and the service has let go of it; events may remain. */
  get ended(): boolean {
    return Atomics.load(this.#control, MailboxWord.ENDED) !== 0
  }

  /** The oldest event, shown in the reader's fields, or undefined. `consumeEvent` lets go of it. */
  peekEvent(): RingReader | undefined {
    if (this.#events.peek() || (this.#follow() && this.#events.peek())) return this.#events
    // What there was of a long event has been taken in: there is room for the rest.
    this.#offerSpace()
    return undefined
  }

  consumeEvent(): void {
    this.#events.consume()
    this.#offerSpace()
  }

  /** Tells the executive that there is room, if it waits for that and it is worth its while. */
  #offerSpace(): void {
    if (this.#control[MailboxWord.EVENT_SPACE_WANTED] === 0 || this.#events.used > this.#ringBytes / 2) return
    if (Atomics.exchange(this.#control, MailboxWord.EVENT_SPACE_WANTED, 0) === 0) return
    // Until the reader has followed, the ring that was full may be an earlier one.
    if (this.#followed === this.memories.length - 1) this.#grow(0)
    this.#ring()
  }

  /** Lets the event reader follow the executive to larger rings. False if there are none. */
  #follow(): boolean {
    if (this.#followed === this.memories.length - 1) return false
    for (const moves = Atomics.load(this.#control, MailboxWord.MOVES); this.#followed < moves; ) {
      const memory = this.memories[++this.#followed]!
      const { eventRing, ringDataBytes } = mailboxLayoutOf(memory)
      this.#events.follow(memory, eventRing, ringDataBytes)
    }
    return true
  }

  /** Moves to larger rings, in which a message of this length travels in one piece if any ring allows that. */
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

  /** True once after the executive has rung for this mailbox. */
  takeChanged(): boolean {
    return Atomics.exchange(this.#control, MailboxWord.CHANGED, 0) !== 0
  }

  /** The executive has rung: settles what was performed, and writes what waits. */
  service(): void {
    if (this.#refusal !== undefined) return
    this.#settleAll()
    this.#pump()
  }

  /** No request will be performed any more: each gets `failure`, now and later. Events can still be taken. */
  refuse(failure: CsErrorCode): void {
    if (this.#refusal !== undefined) return
    // What has been performed by now has its result: a leave whose own event is taken before the executive rings, say.
    this.#settleAll()
    this.#refusal = failure
    for (const queue of [this.#written, this.#waiting]) {
      for (let request = queue.shift(); request !== undefined; request = queue.shift()) request.done(failure)
    }
    this.#openSends.end(failure)
  }

  /** Lets go of the mailbox: the executive ends the membership if it lives. */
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

  /** Answers are for messages that were performed before: their number is read first, and used last. */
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
    // Nothing is counted after doubtful ones; they may have come since the count was read.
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
    // Read after the count: a failure that is counted is seen.
    const failure = Atomics.load(this.#control, MailboxWord.FAILED) as CsErrorCode | 0
    const failedAt = Atomics.load(this.#control, MailboxWord.FAILED_AT)
    const left = Atomics.load(this.#control, MailboxWord.LEAVING)
    // Whatever was performed before leaves, too.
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

  /** Brings a large message on; false while something has to happen first. */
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
    // A piece that is in the ring only in part is never performed: the next record takes its place.
    if (large.failure !== undefined) this.#progress = 0
    if (large.performedBytes < large.sentBytes) return false
    this.#large = undefined
    // The membership changed between two pieces: nobody delivers what was sent, and it begins again.
    if (large.failure === CsError.INTERRUPT) return true
    this.#waiting.shift()
    this.#waitingBytes -= total
    request.done(large.failure)
    return true
  }

  /**
   * Writes a record from where it stopped; false when the ring is full, and then the executive rings when it is not.
   */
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
      // The executive may have made room since: look again after leaving word, or both sides sleep.
      Atomics.store(this.#control, MailboxWord.REQUEST_SPACE_WANTED, 1)
    }
  }
}
