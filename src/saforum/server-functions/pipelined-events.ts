// The calls and posts of pipelined events, for one connection (spec: sa-calls 10). In: publications, and the calls that
// must not overtake them. Out: events for the pipeline, and early replies.

import { SA_AIS_ERR_BAD_HANDLE, SA_AIS_ERR_LIBRARY, SA_AIS_ERR_TRY_AGAIN, SA_AIS_OK } from '../common/ais.js'
import { isRefusedBesideOpenais } from '../common/openais.js'
import { lossReasonOf } from '../common/pipelining.js'
import { findSaSession, SaError } from '../common/session.js'
import { EVT_RESERVED_IDS_MAX, type EventContent, LAST_RESERVED_ID } from '../evt/messages.js'
import { EventPipeline } from '../evt/pipeline.js'
import { EVT_CHANNELS, EVT_EVENTS, type EvtChannel, EvtSession } from '../evt/session.js'
import { SA_EVT_EVENTID_LOST, SA_EVT_EVENTID_NONE } from '../evt/types.js'
import type { SaConnection, SaReply } from './connection.js'

/** The calls that wait for the pipeline. */
export const AFTER_EVENTS = /^saEvt(Event(Publish|Subscribe|Unsubscribe)|Channel(Close|Unlink)|Finalize)$/
const DATA_BYTES_MAX = 16 << 10
/** The offsets in a post. */
const POST = { eventHandle: 12, eventId: 20, data: 28 } as const

export class PipelinedEvents {
  readonly pipeline: EventPipeline
  readonly #connection: SaConnection

  constructor(connection: SaConnection) {
    this.pipeline = new EventPipeline(connection.client.cluster)
    this.#connection = connection
  }

  /** Runs a call of `AFTER_EVENTS`, whose first argument is `handle`. */
  async runAfter(name: string, handle: bigint, run: () => Promise<SaReply>): Promise<SaReply> {
    const session = findSaSession(handle) ?? (EVT_CHANNELS.find(handle) ?? channelOf(handle))?.session
    if (!(session instanceof EvtSession)) return run()
    const { pipeline } = this
    if (name === 'saEvtFinalize') {
      if (!(await pipeline.flush())) pipeline.abandon(session)
    } else if (!pipeline.isEmpty) {
      // Without a majority, the batch in flight would delay the refusal until its timeout.
      const isFlushed = (await session.state.isAvailable()) && (await pipeline.flush())
      if (!isFlushed) return { rc: SA_AIS_ERR_TRY_AGAIN }
    }
    if (session.hasLostEvents) {
      if (name === 'saEvtFinalize' || name === 'saEvtChannelClose') await run()
      return { rc: SA_AIS_ERR_LIBRARY }
    }
    const reply = await run()
    return name === 'saEvtEventPublish' && session.isPipelined ? { ...reply, session: session.handle } : reply
  }

  /** Needs a `reservedId`, or the `count` of ids to reserve. */
  async publish(handle: bigint, data: Uint8Array, reservedId: bigint | undefined, count = 0): Promise<SaReply> {
    const channel = channelOf(handle)
    const content = isRefusedBesideOpenais('evt') ? undefined : pipelinedContent(handle, data)
    const eventId = content && (reservedId ?? (await this.#reserve(channel!, count)))
    if (eventId === undefined) return this.#connection.call('saEvtEventPublish', [handle, data])
    // The channel may have been closed or lost during the reservation.
    if (EVT_CHANNELS.get(channel!.handle).isLost) return { rc: SA_AIS_ERR_LIBRARY }
    this.pipeline.add(channel!, checkedId(eventId), content!)
    return { rc: SA_AIS_OK, eventId, session: channel!.session.handle, isPipelined: true }
  }

  /** Throws a RangeError if the post is truncated. */
  receive(session: EvtSession, frame: Uint8Array, fields: DataView): void {
    const handle = fields.getBigUint64(POST.eventHandle, true)
    const id = fields.getBigUint64(POST.eventId, true)
    const channel = channelOf(handle)
    const isOwn = channel?.session === session
    if (id === SA_EVT_EVENTID_NONE) {
      if (isOwn) channel.freeEvent(handle)
      return
    }
    try {
      const content = isOwn ? pipelinedContent(handle, frame.subarray(POST.data)) : undefined
      if (content === undefined) this.pipeline.fail(session, 'another thread has changed or freed the event')
      else this.pipeline.add(channel!, checkedId(id), content)
    } catch (error) {
      this.pipeline.fail(session, lossReasonOf(error))
    }
  }

  async #reserve({ session }: EvtChannel, count: number): Promise<bigint | undefined> {
    if (count < 1 || count > EVT_RESERVED_IDS_MAX) throw new RangeError(`cannot reserve ${count} event ids`)
    const [isFlushed, first] = await Promise.all([this.pipeline.flush(), session.state.reserve(count)])
    if (!isFlushed) throw new SaError(SA_AIS_ERR_TRY_AGAIN)
    return first
  }
}

/** Matches a pushed event against the current subscriptions, and frees it if none is left. */
export async function rematchEvent(handle: bigint): Promise<SaReply> {
  const channel = channelOf(handle)
  const event = EVT_EVENTS.find(handle)
  if (channel === undefined || event?.id === undefined) return { rc: SA_AIS_ERR_BAD_HANDLE }
  // A loss notice keeps its subscription id.
  if (event.id === SA_EVT_EVENTID_LOST) return { rc: SA_AIS_OK }
  const subscriptionId = channel.subscriptionFor(event.content)
  if (subscriptionId !== undefined && !event.isCancelled) return { rc: SA_AIS_OK, subscriptionId }
  channel.notDelivered(event.id)
  channel.freeEvent(handle)
  return { rc: SA_AIS_ERR_BAD_HANDLE }
}

function channelOf(eventHandle: bigint): EvtChannel | undefined {
  const event = EVT_EVENTS.find(eventHandle)
  return event && EVT_CHANNELS.find(event.channel.handle)
}

/** Undefined if the publication must wait for its commit. */
function pipelinedContent(eventHandle: bigint, data: Uint8Array): EventContent | undefined {
  const channel = channelOf(eventHandle)
  if (!channel?.session.isPipelined || data.length > DATA_BYTES_MAX) return undefined
  const { content } = EVT_EVENTS.get(eventHandle)
  return content.retentionTime === 0n ? channel.prepare(content, data) : undefined
}

function checkedId(id: bigint): bigint {
  if (BigInt.asUintN(32, id) <= LAST_RESERVED_ID) throw new RangeError(`${id} is not the id of an event`)
  return id
}
