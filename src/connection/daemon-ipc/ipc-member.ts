// A group member's connection to a daemon's CPG service (spec: services 2), opened by `join`. In: joins, messages. Out:
// events in their public form, with partial messages reassembled. Events are read as they arrive and queued here with a
// bound, because the daemon's own queue is unbounded.

import { CsError, type CsErrorCode } from '../../base/cs-errors.js'
import { transientBytes } from '../../base/pooled-bytes.js'
import { Errno } from '../../base/sys/errno.js'
import {
  bareRequest,
  type CpgDelivery,
  CpgEvent,
  type CpgIpcAddress,
  type CpgMembershipEvent,
  CpgRequest,
  joinRequest,
  leaveRequest,
  mcastHead,
  PARTIAL_DATA,
  partialMcastHead,
  readDelivery,
  readMembershipEvent,
  readRingEvent,
} from '../../base/wire/cpg-ipc.js'
import {
  ANSWERED_GUARANTEE,
  CpgSafetyEvent,
  JOIN_DIRECT_RECEIPTS,
  JOIN_SAFELY,
  readSafetyEvent,
  type SafetyEvent,
} from '../../base/wire/cpg-safety-ipc.js'
import { JOIN_IN_SLOT } from '../../base/wire/cpg-slots-ipc.js'
import { HOST_LITTLE_ENDIAN, readS32 } from '../../base/wire/cursor.js'
import { readText } from '../../base/wire/text.js'
import { CHANNEL_GROUP_PREFIX, EVS_GROUP, ROSTER_GROUP_PREFIX } from '../../engine/services/cpg/shared-groups.js'
import { CPG_MAX_ATOMIC_LENGTH, CpgPartial } from '../../engine/services/cpg/types.js'
import { IpcError } from '../../runtime/ipc/errors.js'
import { Assembly } from '../core/assembly.js'
import { ClusterError, ConnectionLostError, oldReleaseError } from '../core/errors.js'
import { toMember, toMemberChange } from '../core/events.js'
import { assembledEvent, type ConnectionEvent, type MemberConnection } from '../core/member-connection.js'
import { OpenSends, type SendAnswer } from '../core/open-sends.js'
import { answerCode, pause, type ServiceListener } from '../core/service-client.js'
import { UnreadEvents } from '../core/unread-events.js'
import { settledWithin } from '../core/validation/wait-options.js'
import { type DaemonAccessOptions, openConnection } from './daemon-access.js'
import type { MemberLink, SharedConnections } from './shared-connection.js'

/** CPG_TYPE_AGREED; daemons treat all guarantees alike. */
const AGREED = 2
/** Multicasts honor a flow control level that other requests ignore (spec: ipc 12.1). */
const MCAST_THRESHOLD = 2
const OTHER_THRESHOLD = 1
/** The size counted for an event in addition to its data. */
const EVENT_OVERHEAD_BYTES = 64
/** The limits on messages that are queued behind one that is sent in pieces. */
const MAX_ORDERED = 65_536
const MAX_ORDERED_BYTES = 256 << 20
/** The initial and maximum retry delay while the ring is busy. */
const RETRY_MIN_MS = 1
const RETRY_MAX_MS = 20
/** A message up to this length fits into the queue of a C daemon, unless it follows a longer one. */
const SHORT_BYTES = 16 << 10
/**
 * The maximum message size on a roster group's connection; enough for a membership event with thousands of members.
 * Full-sized buffers would make the coordination server fill a container's default 64 MiB of /dev/shm.
 */
const ROSTER_MESSAGE_BYTES = 128 << 10
/** The timeout of the finalize request to the daemon. */
const FINALIZE_MS = 1000

export interface IpcMemberOptions extends DaemonAccessOptions {
  readonly nodeId: number
  /** The maximum size of unread events. Beyond it, the membership is ended. */
  readonly maxQueuedBytes: number
  /** Resolves with true if the daemon supports safe delivery. Rejects with ClusterError. */
  readonly tellsSafety: () => Promise<boolean>
  readonly channelConnections: SharedConnections
}

export class IpcMemberConnection implements MemberConnection {
  readonly #options: IpcMemberOptions
  /** Called when there are new events, or the connection has closed. */
  readonly #rung: () => void
  readonly #events = new UnreadEvents<ConnectionEvent>(sizeOfEvent)
  readonly #assembly = new Assembly()
  /** The node ids of the last 'uncertain' event. */
  #survivors: readonly number[] = []
  readonly #delivery: CpgDelivery = { nodeId: 0, pid: 0, dataOff: 0, dataLength: 0, type: 0, total: 0 }
  #client: MemberLink | undefined
  readonly #openSends = new OpenSends()
  /** Whether the daemon supports safe delivery, which a C daemon does not. Undefined until it has been queried. */
  #tellsSafety: boolean | undefined
  #lastWasLong = false
  /** True if the reader copies the small messages that it keeps, and returns the large ones that it does not. */
  #poolsMessages = false
  #refusal: CsErrorCode | undefined
  lostBy: Error | undefined
  hasDirectReceipts = false
  #ended = false
  #closing: Promise<void> | undefined
  #rings = false
  /** The promise chain that keeps messages and requests in order behind a long message. */
  #order: Promise<unknown> | undefined
  #ordered = 0
  #orderedBytes = 0

  constructor(options: IpcMemberOptions, rung: () => void) {
    this.#options = options
    this.#rung = rung
  }

  /** Resolves when the connection is fully closed. */
  get closed(): Promise<void> {
    return this.#closing ?? Promise.resolve()
  }

  get ended(): boolean {
    return this.#ended
  }

  async join(name: Uint8Array, pid: number, joinFlags: number): Promise<CsErrorCode> {
    let flags = joinFlags
    if (this.#refusal !== undefined) return this.#refusal
    try {
      if ((flags & JOIN_SAFELY) !== 0 && !(await this.#asksSafety())) return CsError.NOT_SUPPORTED
      const text = readText(name, 0, name.length)
      this.#poolsMessages = text === EVS_GROUP
      const options = text.startsWith(ROSTER_GROUP_PREFIX)
        ? { ...this.#options, maxMessage: ROSTER_MESSAGE_BYTES }
        : this.#options
      const listener: ServiceListener = {
        event: (buf, off, len) => this.#event(buf, off, len),
        lost: error => this.#lost(error),
      }
      const slot = text.startsWith(CHANNEL_GROUP_PREFIX) ? await options.channelConnections.open(listener) : undefined
      if (slot !== undefined) {
        flags |= JOIN_IN_SLOT
        // Every daemon with slots has safe delivery, and the query would take a connection for each channel.
        this.#tellsSafety = true
      }
      this.#client = slot ?? (await openConnection('cpg', options, listener))
    } catch (error) {
      // End the membership with the error itself, because the returned code does not describe the cause.
      this.#end(error as Error)
      return error instanceof ClusterError ? error.number : CsError.LIBRARY
    }
    if (this.#refusal !== undefined) {
      this.#client.close()
      return this.#refusal
    }
    const code = await this.#insist(joinRequest(name, pid, flags))
    this.hasDirectReceipts = (flags & JOIN_DIRECT_RECEIPTS) !== 0
    if (code === CsError.INVALID_PARAM && this.hasDirectReceipts) this.#end(oldReleaseError('the daemon'))
    return code
  }

  async leave(name: Uint8Array, pid: number): Promise<CsErrorCode> {
    await this.#order
    return this.#insist(leaveRequest(name, pid))
  }

  mcast(bytes: Uint8Array): Promise<CsErrorCode> {
    return this.#enter(bytes, AGREED)
  }

  mcastSafely(bytes: Uint8Array): Promise<SendAnswer> {
    return new Promise(resolve => {
      const send = this.#openSends.begin(resolve)
      void this.#enter(bytes, ANSWERED_GUARANTEE).then(code => {
        if (code !== CsError.OK) this.#openSends.refuse(send, code)
      })
    })
  }

  #enter(bytes: Uint8Array, guarantee: number): Promise<CsErrorCode> {
    const isLong = bytes.length > SHORT_BYTES
    const needsRoom = isLong || this.#lastWasLong
    this.#lastWasLong = isLong
    const isPossible = this.#tellsSafety === true || (guarantee === AGREED && !needsRoom)
    if (this.#order === undefined && isPossible && bytes.length <= this.#wholeBytes) return this.#send(bytes, guarantee)
    if (this.#ordered >= MAX_ORDERED || this.#orderedBytes >= MAX_ORDERED_BYTES) {
      return Promise.resolve(CsError.QUEUE_FULL)
    }
    this.#ordered++
    this.#orderedBytes += bytes.length
    const result = (this.#order ?? Promise.resolve()).then(() => this.#sendNext(bytes, guarantee, needsRoom))
    const done = result.then(() => {
      this.#ordered--
      this.#orderedBytes -= bytes.length
      if (this.#order === done) this.#order = undefined
    })
    this.#order = done
    return result
  }

  /** Does nothing, because IPC requests settle without polling. */
  service(): void {}

  next(): ConnectionEvent | undefined {
    return this.#events.shift()
  }

  refuse(failure: CsErrorCode): void {
    this.#refusal ??= failure
    this.#finalize()
  }

  close(failure: CsErrorCode): void {
    this.#events.clear()
    this.refuse(failure)
  }

  /**
   * The largest message that can be sent in one piece. An unprivileged user's datagrams hold less than shared memory.
   */
  get #wholeBytes(): number {
    if (this.#client === undefined) return CPG_MAX_ATOMIC_LENGTH
    return Math.min(CPG_MAX_ATOMIC_LENGTH, this.#client.maxMessage - PARTIAL_DATA)
  }

  async #sendNext(bytes: Uint8Array, guarantee: number, needsRoom: boolean): Promise<CsErrorCode> {
    const isWhole = bytes.length <= this.#wholeBytes
    try {
      if (guarantee !== AGREED && !(await this.#asksSafety())) return CsError.NOT_SUPPORTED
      if (isWhole && needsRoom && !(await this.#asksSafety())) return this.#sendWhenRoom(bytes, guarantee)
    } catch (error) {
      return error instanceof ClusterError ? error.number : CsError.LIBRARY
    }
    return isWhole ? this.#send(bytes, guarantee) : this.#sendPieces(bytes, guarantee)
  }

  /**
   * Sends a message only when a C daemon's queue has room. After a membership change, that daemon turns flow control
   * off even if its queue is full. It notices this at the next request, and drops the request if it is a message (spec:
   * ipc 13.3). So a harmless query is sent first.
   */
  async #sendWhenRoom(bytes: Uint8Array, guarantee: number): Promise<CsErrorCode> {
    do {
      const code = await this.#insist(bareRequest(CpgRequest.localGet))
      if (code !== CsError.OK) return code
    } while (this.#client?.isThrottled)
    return this.#send(bytes, guarantee)
  }

  async #asksSafety(): Promise<boolean> {
    this.#tellsSafety ??= await this.#options.tellsSafety()
    return this.#tellsSafety
  }

  #send(bytes: Uint8Array, guarantee: number): Promise<CsErrorCode> {
    if (this.#refusal !== undefined || this.#client === undefined) {
      return Promise.resolve(this.#refusal ?? CsError.BAD_HANDLE)
    }
    return this.#client.post(mcastHead(guarantee, bytes.length), bytes, MCAST_THRESHOLD).then(
      () => CsError.OK,
      error => this.#codeOf(error),
    )
  }

  /** Sends a message in acknowledged pieces. If the membership changes between two pieces, the message is restarted. */
  async #sendPieces(bytes: Uint8Array, guarantee: number): Promise<CsErrorCode> {
    const total = bytes.length
    let off = 0
    while (off < total) {
      const length = Math.min(this.#wholeBytes, total - off)
      const type = off === 0 ? CpgPartial.FIRST : off + length === total ? CpgPartial.LAST : CpgPartial.CONTINUED
      const code = await this.#insist(partialMcastHead(guarantee, type, total, length), bytes, off, length)
      if (code === CsError.OK) off += length
      else if (code === CsError.INTERRUPT) off = 0
      else return code
    }
    return CsError.OK
  }

  /** Sends a request, and retries it while the ring is busy. */
  async #insist(
    head: Uint8Array,
    body: Uint8Array = new Uint8Array(0),
    bodyOffset = 0,
    bodyLength = body.length,
  ): Promise<CsErrorCode> {
    const threshold = bodyLength > 0 ? MCAST_THRESHOLD : OTHER_THRESHOLD
    for (let wait = RETRY_MIN_MS; ; wait = Math.min(wait * 2, RETRY_MAX_MS)) {
      if (this.#refusal !== undefined || this.#client === undefined) return this.#refusal ?? CsError.BAD_HANDLE
      let code: number
      try {
        code = answerCode(await this.#client.request(head, body, bodyOffset, bodyLength, threshold))
      } catch (error) {
        return this.#codeOf(error)
      }
      // BUSY: an earlier join or leave on this connection is still in progress.
      if (code !== CsError.TRY_AGAIN && code !== CsError.BUSY) return code as CsErrorCode
      await pause(wait)
    }
  }

  #codeOf(error: unknown): CsErrorCode {
    if (this.#refusal !== undefined) return this.#refusal
    return error instanceof IpcError && error.errno === Errno.ENOBUFS ? CsError.QUEUE_FULL : CsError.LIBRARY
  }

  #event(buf: Uint8Array, off: number, len: number): void {
    if (this.#refusal !== undefined || this.#ended) return
    if (!this.#take(buf, off, len)) {
      this.#end(new ConnectionLostError('the daemon sent an invalid event'))
    }
  }

  /** Handles an event from the daemon. Returns false if it is malformed. Unknown events are ignored. */
  #take(buf: Uint8Array, off: number, len: number): boolean {
    switch (readS32(buf, off, HOST_LITTLE_ENDIAN)) {
      case CpgEvent.deliver:
        return this.#deliver(buf, off, len, false)
      case CpgEvent.deliverPartial:
        return this.#deliver(buf, off, len, true)
      case CpgEvent.membership:
        return this.#membership(readMembershipEvent(buf, off, len))
      case CpgEvent.ring: {
        const event = readRingEvent(buf, off, len)
        if (event !== undefined) this.#push({ type: 'ring', ring: event.ring, members: event.members })
        return event !== undefined
      }
      case CpgSafetyEvent.uncertain:
      case CpgSafetyEvent.torn:
      case CpgSafetyEvent.answered: {
        const event = readSafetyEvent(buf, off, len)
        if (event !== undefined) this.#safety(readS32(buf, off, HOST_LITTLE_ENDIAN), event)
        return event !== undefined
      }
      default:
        return true
    }
  }

  #safety(kind: number, { messages, nodes }: SafetyEvent): void {
    if (kind === CpgSafetyEvent.answered) {
      this.#openSends.answer(messages, nodes)
      return
    }
    const torn = kind === CpgSafetyEvent.torn
    if (!torn) this.#survivors = nodes
    this.#push({ type: 'uncertain', nodes: this.#survivors, torn })
  }

  #membership(change: CpgMembershipEvent | undefined): boolean {
    if (change === undefined) return false
    for (const { nodeId, pid } of change.left) this.#assembly.drop(nodeId, pid)
    this.#push({
      type: 'membership',
      members: change.members.map(toMember),
      left: change.left.map(toMemberChange),
      joined: change.joined.map(toMemberChange),
    })
    if (change.left.some(address => this.#isSelf(address))) this.#finalize()
    return true
  }

  #deliver(buf: Uint8Array, off: number, len: number, partial: boolean): boolean {
    const delivery = this.#delivery
    if (!readDelivery(buf, off, len, partial, delivery)) return false
    const { nodeId, pid, type, total } = delivery
    const start = off + delivery.dataOff
    const end = start + delivery.dataLength
    const isPooled = this.#poolsMessages && !partial
    const data = isPooled ? transientBytes(end - start) : buf.slice(start, end)
    if (isPooled) data.set(buf.subarray(start, end))
    if (!partial) this.#push({ type: 'message', nodeId, pid, data })
    else if (type === CpgPartial.FIRST) this.#assembly.first(nodeId, pid, total, data)
    else {
      const whole = this.#assembly.next(nodeId, pid, data, type === CpgPartial.LAST)
      if (whole !== undefined) this.#push(assembledEvent(nodeId, pid, whole))
    }
    return true
  }

  #push(event: ConnectionEvent): void {
    this.#events.push(event)
    if (this.#events.bytes > this.#options.maxQueuedBytes) this.#end('slow')
    else this.#ring()
  }

  #isSelf({ nodeId, pid }: CpgIpcAddress): boolean {
    return nodeId === this.#options.nodeId && pid === process.pid
  }

  #lost(error: ConnectionLostError): void {
    if (!this.#ended) this.#end(error)
  }

  /** Ends the membership without a request from the client. The last event gives the reason. */
  #end(reason: 'slow' | Error): void {
    this.#refusal ??= reason === 'slow' ? CsError.NO_RESOURCES : CsError.LIBRARY
    if (reason !== 'slow') this.lostBy = reason
    this.#events.push({ type: 'end', reason })
    this.#finalize()
    this.#ring()
  }

  /** Sends a finalize request, so that the daemon immediately allows this process to join again. */
  #finalize(): void {
    this.#closing ??= this.#sayGoodBye()
  }

  async #sayGoodBye(): Promise<void> {
    this.#refusal ??= CsError.BAD_HANDLE
    this.#openSends.end(this.#refusal)
    const client = this.#client
    if (client !== undefined) {
      await settledWithin(FINALIZE_MS, client.request(bareRequest(CpgRequest.finalize)))
      client.close()
    }
    this.#ended = true
    this.#ring()
  }

  /** Notifies the owner once for all events of this turn. */
  #ring(): void {
    if (this.#rings) return
    this.#rings = true
    queueMicrotask(() => {
      this.#rings = false
      this.#rung()
    })
  }
}

export function sizeOfEvent(event: ConnectionEvent): number {
  return event.type === 'message' ? EVENT_OVERHEAD_BYTES + event.data.length : EVENT_OVERHEAD_BYTES
}
