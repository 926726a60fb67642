// The executive's side of the embedded library: serves the group members in this process. In: requests from each
// member's mailbox. Out: calls to the closed-process-group service, and its events, written to the mailbox. Never
// blocks the ring: events that a member does not read in time wait in its own queue, and the member is disconnected
// when that is full. Independent of threads; the caller supplies the wake-up function.

import { CsError, type CsErrorCode } from '../../base/cs-errors.js'
import { Fifo } from '../../base/fifo.js'
import {
  isDirectReceipt,
  JOIN_DIRECT_RECEIPTS,
  JOIN_EARLY_RECEIPTS,
  JOIN_SAFELY,
  JOIN_SAFETY_FLAGS,
} from '../../base/wire/cpg-safety-ipc.js'
import { PROCESSOR_COUNT_MAX } from '../../base/wire/generation.js'
import {
  type CpgConnection,
  type CpgListener,
  type CpgMembershipChange,
  CpgPartial,
  type CpgPartialType,
} from '../../engine/services/cpg/types.js'
import type { RingIdentity } from '../../engine/totem/types.js'
import { RingReader, RingWriter } from '../ipc/ring-buffer.js'
import {
  ANSWERED,
  EventKind,
  encodeAddresses,
  encodeNodeIds,
  HASTY,
  MAILBOX_WORDS,
  MAX_RECORD_BYTES,
  MailboxWord,
  mailboxLayoutOf,
  QUIET,
  RequestKind,
  type SharedMemory,
} from './mailbox.js'
import type { MailboxBell, MailboxBells } from './mailbox-bell.js'

/** Unread bytes that an in-process member may have beyond its mailbox's ring before it is disconnected. */
export const DEFAULT_MAX_QUEUED_BYTES = 64 << 20
/** The overhead in bytes that each queued event counts towards the queue limit, in addition to its payload. */
const QUEUED_EVENT_OVERHEAD = 128
/**
 * Messages submitted while the token is held are certain to be sent with it up to this total size, including headers.
 */
const LEAVING_BYTES_MAX = 640
const HEADERS_BYTES = 200

export interface CpgConnector {
  connect(listener: CpgListener): CpgConnection
}

interface QueuedEvent {
  readonly kind: number
  readonly a: number
  readonly b: number
  readonly c: number
  readonly bytes: Uint8Array
}

/** An acknowledgement of the oldest unacknowledged messages. */
interface SendAnswer {
  readonly messages: number
  readonly unknown: readonly number[]
}

const EMPTY = new Uint8Array(0)

/**
 * The bytes of messages that can still be submitted with the guarantee that they are sent during the current token
 * visit.
 */
interface LeavingRoom {
  bytes: number
}

class LocalMember implements CpgListener {
  readonly id: number
  /** True while the member is in the list of members to serve next. */
  isDue = false
  readonly #control: Int32Array
  readonly #doubtfulNodes: Uint32Array
  readonly #requests: RingReader
  readonly #events: RingWriter
  readonly #connection: CpgConnection
  readonly #maxQueuedBytes: number
  readonly #nodeId: number
  readonly #leaving: LeavingRoom
  readonly #queue = new Fifo<QueuedEvent>()
  #queuedBytes = 0
  /**
   * The difference between the maximum and the current size of the mailbox's event ring buffer. Queued events up to
   * this many bytes do not count towards the queue limit.
   */
  #ungrownBytes: number
  readonly #answers = new Fifo<SendAnswer>()
  /** The bytes of the first queued event that have already been written to the ring buffer. */
  #written = 0
  #pid = 0
  /**
   * True once the membership is over: no more requests are performed or events added, but queued events are still
   * delivered.
   */
  #ended = false
  #closed = false
  /** The members whose mailboxes have changes to publish. All members share this list. */
  readonly #changed: LocalMember[]
  #hasChanged = false
  /** True if one of the member's own messages was delivered back to it, or acknowledged by all nodes. */
  #isAnswered = false

  constructor(
    { cpg, nodeId }: LocalMembersOptions,
    memory: SharedMemory,
    maxQueuedBytes: number,
    leaving: LeavingRoom,
    changed: LocalMember[],
  ) {
    const layout = mailboxLayoutOf(memory)
    this.#control = new Int32Array(memory, 0, MAILBOX_WORDS)
    this.id = this.#control[MailboxWord.ID]!
    this.#doubtfulNodes = new Uint32Array(memory, layout.doubtfulNodes, PROCESSOR_COUNT_MAX)
    this.#requests = new RingReader(memory, layout.requestRing, layout.ringDataBytes, MAX_RECORD_BYTES)
    this.#events = new RingWriter(memory, layout.eventRing, layout.ringDataBytes)
    this.#maxQueuedBytes = maxQueuedBytes
    this.#ungrownBytes = Math.max(0, this.#control[MailboxWord.LARGEST_RING]! - layout.ringDataBytes)
    this.#nodeId = nodeId
    this.#leaving = leaving
    this.#changed = changed
    this.#connection = cpg.connect(this)
  }

  /** True if the membership is over but its connection to the service is not closed yet. */
  get ended(): boolean {
    return this.#ended && !this.#closed
  }

  /** True once the member's connection is closed and all its queued events have been written to the mailbox. */
  get finished(): boolean {
    return this.#closed && this.#queue.length === 0
  }

  /** Switches to the larger ring buffers in `memory`. The user's thread already writes to the new request buffer. */
  grow(memory: SharedMemory): void {
    const { requestRing, eventRing, ringDataBytes } = mailboxLayoutOf(memory)
    this.#requests.follow(memory, requestRing, ringDataBytes)
    this.#events.moveTo(memory, eventRing, ringDataBytes)
    this.#ungrownBytes = this.#control[MailboxWord.LARGEST_RING]! - ringDataBytes
    Atomics.add(this.#control, MailboxWord.MOVES, 1)
    this.#flush()
  }

  /** Performs pending requests. Returns false if the service asks to retry later. */
  service(): boolean {
    Atomics.store(this.#control, MailboxWord.REQUESTED, 0)
    if (Atomics.load(this.#control, MailboxWord.ABANDONED) !== 0) {
      this.#ended = true
      this.#queue.clear()
    }
    this.#flush()
    this.#writeAnswers()
    if (this.#ended) {
      this.close()
      return true
    }
    let accepted = true
    while (!this.#ended && Atomics.load(this.#control, MailboxWord.FAILED) === 0 && this.#requests.peek()) {
      const code = this.#perform()
      if (code === CsError.TRY_AGAIN || code === CsError.BUSY) {
        accepted = false
        break
      }
      const isSent = code === CsError.OK && this.#requests.kind === RequestKind.MCAST
      this.#leaving.bytes -= HEADERS_BYTES + this.#requests.len
      const isLeaving = isSent && this.#requests.a === HASTY && this.#leaving.bytes >= 0
      const isQuiet = isSent && this.#requests.b === QUIET && !isLeaving
      this.#requests.consume()
      if (code !== CsError.OK) {
        Atomics.store(this.#control, MailboxWord.FAILED_AT, this.#control[MailboxWord.COMPLETED]!)
        Atomics.store(this.#control, MailboxWord.FAILED, code)
      }
      if (isLeaving) {
        Atomics.store(this.#control, MailboxWord.LEAVING, (this.#control[MailboxWord.COMPLETED]! + 1) | 0)
        this.#isAnswered = true
      }
      Atomics.add(this.#control, MailboxWord.COMPLETED, 1)
      if (!isQuiet) this.#noteChange()
    }
    if (Atomics.exchange(this.#control, MailboxWord.REQUEST_SPACE_WANTED, 0) !== 0) this.#noteChange()
    return accepted
  }

  /** Flags the mailbox as changed for the user's thread. Returns whether the member received a response. */
  publishChanges(bell: MailboxBell | undefined): boolean {
    const isAnswered = this.#isAnswered
    this.#hasChanged = false
    this.#isAnswered = false
    if (Atomics.exchange(this.#control, MailboxWord.CHANGED, 1) === 0) bell?.add(this.id)
    return isAnswered
  }

  #noteChange(): void {
    if (!this.#hasChanged) this.#changed.push(this)
    this.#hasChanged = true
  }

  /** Releases a finished member's mailbox. The executive never accesses it again. */
  release(): void {
    Atomics.store(this.#control, MailboxWord.RELEASED, 1)
  }

  /** Closes the membership, if it is still open. Other members see reason PROCDOWN. */
  close(): void {
    this.#ended = true
    if (this.#closed) return
    this.#closed = true
    this.#connection.close()
    Atomics.store(this.#control, MailboxWord.ENDED, 1)
    this.#noteChange()
  }

  deliver(nodeId: number, pid: number, buf: Uint8Array, off: number, len: number): void {
    if (this.#ended) return
    const isWritten = this.#write(EventKind.DELIVER, nodeId, pid, 0, buf, off, len)
    if (isWritten && isDirectReceipt(buf, off, len) && this.#takeQuietReceipt()) return
    if (nodeId === this.#nodeId && pid === this.#pid) this.#isAnswered = true
    this.#noteChange()
  }

  #takeQuietReceipt(): boolean {
    const word = MailboxWord.QUIET_RECEIPTS
    return Atomics.load(this.#control, word) > 0 && Atomics.sub(this.#control, word, 1) > 0
  }

  deliverPartial(
    nodeId: number,
    pid: number,
    type: CpgPartialType,
    total: number,
    buf: Uint8Array,
    off: number,
    len: number,
  ): void {
    const kind =
      type === CpgPartial.FIRST
        ? EventKind.PARTIAL_FIRST
        : type === CpgPartial.LAST
          ? EventKind.PARTIAL_LAST
          : EventKind.PARTIAL_CONTINUED
    this.#tell(kind, nodeId, pid, total, buf, off, len)
  }

  membershipChanged(change: CpgMembershipChange): void {
    const { members, left, joined } = change
    const bytes = encodeAddresses(members, left, joined)
    this.#tell(EventKind.MEMBERSHIP, members.length, left.length, joined.length, bytes, 0, bytes.length)
    // The member's own leave is its last event. The connection is closed later, not from within the service's callback.
    if (left.some(address => address.nodeId === this.#nodeId && address.pid === this.#pid)) this.#ended = true
  }

  ringChanged(ring: RingIdentity, members: readonly number[]): void {
    const bytes = encodeNodeIds(members)
    const high = Math.floor(ring.seq / 0x1_0000_0000)
    this.#tell(EventKind.RING, ring.nodeId, ring.seq >>> 0, high, bytes, 0, bytes.length)
  }

  uncertain(nodes: readonly number[]): void {
    const bytes = encodeNodeIds(nodes)
    this.#tell(EventKind.UNCERTAIN, 0, 0, 0, bytes, 0, bytes.length)
  }

  torn(): void {
    this.#tell(EventKind.TORN, 0, 0, 0, EMPTY, 0, 0)
  }

  sendsAnswered(messages: number, unknown: readonly number[]): void {
    this.#isAnswered = true
    this.#answers.push({ messages, unknown })
    this.#writeAnswers()
  }

  #writeAnswers(): void {
    for (let answer = this.#answers.peek(); answer !== undefined; answer = this.#answers.peek()) {
      if (Atomics.load(this.#control, MailboxWord.DOUBTFUL) !== 0) return
      const { messages, unknown } = answer
      if (unknown.length > 0) {
        this.#doubtfulNodes.set(unknown)
        Atomics.store(this.#control, MailboxWord.DOUBTFUL_NODES, unknown.length)
        Atomics.store(this.#control, MailboxWord.DOUBTFUL_AT, this.#control[MailboxWord.ANSWERED]!)
        Atomics.store(this.#control, MailboxWord.DOUBTFUL, messages)
      }
      Atomics.add(this.#control, MailboxWord.ANSWERED, messages)
      this.#answers.shift()
      this.#noteChange()
    }
  }

  #perform(): CsErrorCode {
    const { buf, off, len, a, b } = this.#requests
    switch (this.#requests.kind) {
      case RequestKind.JOIN:
        this.#pid = a
        if ((b & JOIN_SAFELY) !== 0) {
          this.#connection.deliverSafely((b & JOIN_EARLY_RECEIPTS) !== 0, (b & JOIN_DIRECT_RECEIPTS) !== 0)
        }
        return this.#connection.join(buf.slice(off, off + len), a, b & ~JOIN_SAFETY_FLAGS)
      case RequestKind.LEAVE:
        return this.#connection.leave(buf.slice(off, off + len), a)
      case RequestKind.MCAST:
        return this.#connection.mcast(buf, off, len, a === ANSWERED)
      case RequestKind.PARTIAL:
        return this.#connection.mcastPartial((a & ~ANSWERED) as CpgPartialType, b, buf, off, len, (a & ANSWERED) !== 0)
      default:
        return CsError.INVALID_PARAM
    }
  }

  #tell(kind: number, a: number, b: number, c: number, buf: Uint8Array, off: number, len: number): void {
    if (this.#ended) return
    this.#noteChange()
    this.#write(kind, a, b, c, buf, off, len)
  }

  /** Returns false if the event had to be queued. */
  #write(kind: number, a: number, b: number, c: number, buf: Uint8Array, off: number, len: number): boolean {
    if (this.#queue.length === 0) {
      const written = this.#events.write(kind, a, b, c, buf, off, len, 0)
      if (written === len) return true
      this.#written = Math.max(written, 0)
    }
    this.#queuedBytes += len + QUEUED_EVENT_OVERHEAD
    if (this.#queuedBytes > this.#maxQueuedBytes + this.#ungrownBytes) this.#disconnect()
    else this.#queue.push({ kind, a, b, c, bytes: buf.slice(off, off + len) })
    this.#flush()
    return false
  }

  /**
   * Disconnects a member whose queue overflowed. It still gets the events that would fit a ring buffer of the maximum
   * size.
   */
  #disconnect(): void {
    this.#ended = true
    let room = this.#ungrownBytes
    for (let left = this.#queue.length; left > 0; left--) {
      const event = this.#queue.shift()!
      room -= event.bytes.length + QUEUED_EVENT_OVERHEAD
      if (room >= 0) this.#queue.push(event)
    }
    // Abandon a partly written event if it was dropped. The reader accepts DISCONNECTED after such an incomplete event.
    if (this.#queue.length === 0) this.#written = 0
    this.#queue.push({ kind: EventKind.DISCONNECTED, a: 0, b: 0, c: 0, bytes: EMPTY })
  }

  /** Moves queued events to the ring. If it is full, sets a flag that asks to be woken when there is space. */
  #flush(): void {
    if (this.#queue.length === 0) return
    this.#moveQueued()
    if (this.#queue.length === 0) return
    // The user's thread may have emptied the ring meanwhile, so check again after setting the flag, or both sides
    // sleep.
    Atomics.store(this.#control, MailboxWord.EVENT_SPACE_WANTED, 1)
    this.#moveQueued()
  }

  #moveQueued(): void {
    for (;;) {
      const event = this.#queue.peek()
      if (event === undefined) return
      const { kind, a, b, c, bytes } = event
      const written = this.#events.write(kind, a, b, c, bytes, 0, bytes.length, this.#written)
      if (written < 0) return
      this.#noteChange()
      this.#written = written
      if (written < bytes.length) return
      this.#queue.shift()
      this.#queuedBytes -= bytes.length + QUEUED_EVENT_OVERHEAD
      this.#written = 0
    }
  }
}

export interface LocalMembersOptions {
  readonly cpg: CpgConnector
  readonly nodeId: number
  /** Wakes the user's thread, unless a wake-up is already pending. */
  readonly ringUser: () => void
  /** The queues of changed mailboxes. Without them, `service` checks every member. */
  readonly bells?: MailboxBells
  readonly maxQueuedBytes?: number
}

export class LocalMembers {
  readonly #options: LocalMembersOptions
  readonly #maxQueuedBytes: number
  readonly #members = new Set<LocalMember>()
  readonly #byId = new Map<number, LocalMember>()
  /**
   * The members to serve next: those with new or deferred requests, and former members whose connection is still open.
   */
  #due: LocalMember[] = []
  readonly #changed: LocalMember[] = []
  readonly #leaving: LeavingRoom = { bytes: 0 }

  constructor(options: LocalMembersOptions) {
    this.#options = options
    this.#maxQueuedBytes = options.maxQueuedBytes ?? DEFAULT_MAX_QUEUED_BYTES
  }

  get count(): number {
    return this.#members.size
  }

  /** Call after each turn of the node: retries deferred requests, and wakes the user's thread if mailboxes changed. */
  worked(): void {
    if (this.#due.length === 0 && this.#changed.length === 0) return
    if (this.#due.length > 0 || this.#changed.some(hasEnded)) this.service()
    else this.notify()
  }

  add(memory: SharedMemory): void {
    const member = new LocalMember(this.#options, memory, this.#maxQueuedBytes, this.#leaving, this.#changed)
    this.#members.add(member)
    this.#byId.set(member.id, member)
    this.#makeDue(member)
    this.service()
  }

  /** Switches a mailbox to larger ring buffers. The caller must call `service` afterwards. */
  grow(id: number, memory: SharedMemory): void {
    const member = this.#byId.get(id)
    if (member === undefined) return
    member.grow(memory)
    this.#makeDue(member)
  }

  /**
   * Serves the members that have work. Call it when the executive is woken, and when refused requests may now succeed.
   * `leaves`: the token is held, and nothing else is in flight. Returns whether any member received a response.
   */
  service(leaves = false): boolean {
    const { bells } = this.#options
    if (bells === undefined) this.#members.forEach(this.#makeDue)
    else bells.toExecutive.take(this.#byId, this.#makeDue)
    for (let i = 0; i < this.#changed.length; i++) if (this.#changed[i]!.ended) this.#makeDue(this.#changed[i]!)
    this.#leaving.bytes = leaves ? LEAVING_BYTES_MAX : 0
    const due = this.#due
    this.#due = []
    let finished: LocalMember[] | undefined
    let refused: LocalMember | undefined
    for (let i = 0; i < due.length; i++) {
      const member = due[i]!
      member.isDue = false
      if (member.service()) {
        if (!member.finished) continue
        finished ??= []
        finished.push(member)
      } else if (refused === undefined) refused = member
      else this.#makeDue(member)
    }
    // For fairness, serve the first deferred member last next time: it has just used the remaining space in the send
    // queue.
    if (refused !== undefined) this.#makeDue(refused)
    const isAnswered = this.notify()
    if (finished !== undefined) for (const member of finished) this.#release(member)
    return isAnswered
  }

  /**
   * Wakes the user's thread if any mailbox changed since the last call. Called once per turn. Returns whether any
   * member received a response.
   */
  notify(): boolean {
    if (this.#changed.length === 0) return false
    let isAnswered = false
    for (let member = this.#changed.pop(); member !== undefined; member = this.#changed.pop()) {
      if (member.publishChanges(this.#options.bells?.toUser)) isAnswered = true
      if (member.ended) this.#makeDue(member)
    }
    this.#options.ringUser()
    return isAnswered
  }

  closeAll(): void {
    for (const member of this.#members) member.close()
  }

  readonly #makeDue = (member: LocalMember): void => {
    if (!member.isDue) this.#due.push(member)
    member.isDue = true
  }

  #release(member: LocalMember): void {
    this.#members.delete(member)
    this.#byId.delete(member.id)
    member.release()
  }
}

function hasEnded(member: LocalMember): boolean {
  return member.ended
}
