// EVS and pipelined events without round trips, for one connection (spec: sa-calls 9 and 10). In: posts, and reports of
// dispatched callbacks. Out: multicasts, events, and batches of callbacks. A window bounds each direction.

import { isBorrowed } from '../../base/borrowed-bytes.js'
import { readU32 } from '../../base/wire/cursor.js'
import type { PostReceiver } from '../../connection/call-protocol/posts.js'
import type { CallSession } from '../../connection/call-protocol/session.js'
import { EVS_KEY_BYTES, groupKeyOf } from '../../connection/evs/state.js'
import { SA_AIS_ERR_BAD_HANDLE, SA_AIS_ERR_NO_RESOURCES } from '../common/ais.js'
import { findSaSession, resultOf } from '../common/session.js'
import { EvsSession } from '../evs/session.js'
import { EVT_EVENTS, EvtSession, eventAttributesOf } from '../evt/session.js'
import type { SaEvtEventAttributes } from '../evt/types.js'
import type { Callback, SaConnection, SaReply } from './connection.js'
import { SA_INTERFACES } from './functions.js'
import { PipelinedEvents } from './pipelined-events.js'

/** The callbacks that a client holds for one handle. */
const PUSHED_BYTES_MAX = 1 << 20
const BATCH_BYTES = 64 << 10
/** An estimate of the memory of a callback without its message. */
const CALLBACK_BYTES = 256
/** The same for the attributes of an event. It limits the pushed events to about one default backlog. */
const ATTRIBUTES_BYTES = 768
/** The posts of one handle, and of all handles. The latter fit into the queue of the connection to the daemon. */
const HANDLE_POSTS_MAX = 256
const SERVER_POSTS_MAX = 8192
/** The offsets in a post. */
const POST = { handle: 4, groupCount: 12, groups: 16 } as const
const JOINED_GROUPS = 0xffff_ffff
const MESSAGE_CALLBACK = 0

interface Stream {
  readonly session: EvsSession | EvtSession
  /** Includes the batch. */
  pushedBytes: number
  /** The callbacks of the next push. */
  batch: unknown[]
  batchBytes: number
  /** Whether the client knows of callbacks in the server. */
  isPending: boolean
  isPushDue: boolean
}

interface DeliveredEvent extends SaEvtEventAttributes {
  readonly eventData: Uint8Array
  readonly eventDataSize: number
}

let streamCount = 0

/** The attributes and data of a delivered event. Undefined for other callbacks. */
export function deliveredEventOf({ callback, args }: Partial<Callback>): DeliveredEvent | undefined {
  const event = callback === 'saEvtEventDeliverCallback' ? EVT_EVENTS.find(args![1] as bigint) : undefined
  if (event === undefined) return undefined
  const eventData = event.content.data
  return Object.assign(eventAttributesOf(event), { eventData, eventDataSize: eventData.length })
}

export class SaStreams implements PostReceiver {
  /** Set once the client reads a pipelined session. */
  events: PipelinedEvents | undefined
  readonly #connection: SaConnection
  readonly #notify: CallSession['notify']
  readonly #streams = new Map<bigint, Stream>()
  readonly acceptsPosts: boolean
  #lastPost: Promise<void> | undefined

  constructor(connection: SaConnection, session: CallSession) {
    this.#connection = connection
    this.#notify = session.notify
    this.acceptsPosts = session.acceptPosts?.(this) ?? false
  }

  /** How many messages may be posted after an acknowledged one. */
  get window(): number {
    return this.acceptsPosts ? Math.min(HANDLE_POSTS_MAX, Math.floor(SERVER_POSTS_MAX / streamCount)) : 0
  }

  receive(frame: Uint8Array): void {
    const fields = new DataView(frame.buffer, frame.byteOffset, frame.length)
    const session = this.#streams.get(fields.getBigUint64(POST.handle, true))?.session
    // Another thread may have finalized the handle. The library reports that.
    if (session === undefined) return
    if (session instanceof EvsSession) this.#multicast(session, frame)
    else this.events!.receive(session, frame, fields)
  }

  #multicast(session: EvsSession, frame: Uint8Array): void {
    const count = frame.length < POST.groups ? 0 : readU32(frame, POST.groupCount, true)
    const keys: string[] | undefined = count === JOINED_GROUPS ? undefined : []
    const dataAt = POST.groups + (keys === undefined ? 0 : count * EVS_KEY_BYTES)
    if (dataAt > frame.length || frame.length > BATCH_BYTES) throw new RangeError('a post is truncated or too long')
    for (let at = POST.groups; at < dataAt; at += EVS_KEY_BYTES) {
      keys!.push(groupKeyOf(frame.subarray(at, at + EVS_KEY_BYTES))!)
    }
    this.#lastPost = session.connection.post(frame.subarray(dataAt), keys)
  }

  async settled(): Promise<void> {
    await Promise.all([this.#lastPost, this.events?.pipeline.flush(), this.#connection.client.flushWrites?.()])
  }

  pushAll(): void {
    for (const stream of this.#streams.values()) this.#push(stream)
  }

  /** Starts or continues the pushing of callbacks. */
  async read(handle: bigint, dispatchedBytes: number): Promise<SaReply> {
    const session = findSaSession(handle)
    if (session instanceof EvtSession && session.isPipelined) this.events ??= new PipelinedEvents(this.#connection)
    else if (!(session instanceof EvsSession)) return { rc: SA_AIS_ERR_BAD_HANDLE }
    const stream = this.#streams.get(handle) ?? this.#open(session)
    if (dispatchedBytes < 0 || dispatchedBytes > stream.pushedBytes) {
      throw new RangeError(`args.bytes must be between 0 and the ${stream.pushedBytes} bytes that were pushed`)
    }
    stream.pushedBytes -= dispatchedBytes
    this.#push(stream)
    if (session.hasCallbacks && this.#lacksHandles(stream)) return { rc: SA_AIS_ERR_NO_RESOURCES }
    return resultOf(() => {
      if (!session.hasCallbacks) session.checkConnected()
      return {}
    })
  }

  #open(session: Stream['session']): Stream {
    const stream: Stream = { session, pushedBytes: 0, batch: [], batchBytes: 0, isPending: false, isPushDue: false }
    this.#streams.set(session.handle, stream)
    streamCount++
    session.onFinalize(() => {
      this.#streams.delete(session.handle)
      streamCount--
    })
    session.onPending = (): void => this.#pushSoon(stream)
    if (session instanceof EvtSession) return stream
    session.forward = (nodeId: number, data: Uint8Array): boolean => {
      if (stream.pushedBytes >= PUSHED_BYTES_MAX) return false
      this.#add(stream, [MESSAGE_CALLBACK, nodeId, data], data.length)
      if (isBorrowed(data) && stream.batch.length > 0) this.#send(stream)
      this.#pushSoon(stream)
      return true
    }
    return stream
  }

  #pushSoon(stream: Stream): void {
    if (!stream.isPushDue) setImmediate(() => this.#push(stream))
    stream.isPushDue = true
  }

  #push(stream: Stream): void {
    const { session } = stream
    stream.isPushDue = true
    while (session.hasCallbacks && stream.pushedBytes < PUSHED_BYTES_MAX && !this.#lacksHandles(stream)) {
      const taken = this.#connection.takeCallback(session)
      if (taken !== undefined) this.#addTaken(stream, taken)
    }
    if (stream.batch.length > 0 || stream.isPending !== session.isPending) this.#send(stream)
    stream.isPushDue = false
  }

  /** Each pushed event has a handle. */
  #lacksHandles({ session }: Stream): boolean {
    return session instanceof EvtSession && this.#connection.client.handles.isFull
  }

  #addTaken(stream: Stream, { callback, args }: Callback): void {
    if (stream.session instanceof EvsSession) {
      const dataBytes = args[2] instanceof Uint8Array ? args[2].length : 0
      this.#add(stream, args.with(0, SA_INTERFACES.evs!.callbacks.indexOf(callback)), dataBytes)
    } else {
      const event = deliveredEventOf({ callback, args })
      const dataBytes = event?.patternArray.reduce((sum, { length }) => sum + length, event.eventDataSize) ?? 0
      this.#add(stream, { callback, args, event }, ATTRIBUTES_BYTES + dataBytes)
    }
  }

  #add(stream: Stream, callback: unknown, dataBytes: number): void {
    stream.batch.push(callback)
    stream.batchBytes += CALLBACK_BYTES + dataBytes
    stream.pushedBytes += CALLBACK_BYTES + dataBytes
    if (stream.batchBytes >= BATCH_BYTES) this.#send(stream)
  }

  #send(stream: Stream): void {
    const { session, batch: callbacks, batchBytes: bytes } = stream
    stream.batch = []
    stream.batchBytes = 0
    stream.isPending = session.isPending
    this.#notify({ event: 'sa.pending', handle: session.handle, pending: stream.isPending, bytes, callbacks })
  }
}
