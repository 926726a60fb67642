// The event service of the SA Forum, B.03.01, under the names of its C header saEvt.h (spec: ais 5). In: calls. Out:
// results, and callbacks that the client dispatches. Arguments are checked first, then handles, then access rights
// (spec: ais 1.2). Must not know: which subscriber gets which event.

import { SYSTEM_TIMERS } from '../../connection/core/timers.js'
import {
  SA_AIS_ERR_ACCESS,
  SA_AIS_ERR_BAD_HANDLE,
  SA_AIS_ERR_INIT,
  SA_AIS_ERR_INVALID_PARAM,
  SA_AIS_ERR_NO_SPACE,
  SA_AIS_ERR_NOT_EXIST,
  SA_AIS_ERR_TIMEOUT,
  SA_AIS_ERR_TOO_BIG,
  SA_AIS_OK,
  SA_TIME_MAX,
  type SaAisErrorT,
  type SaDispatchFlagsT,
  type SaInvocationT,
  type SaNameT,
  type SaSizeT,
  type SaTimeT,
  type SaVersionT,
} from '../common/ais.js'
import { acquireCluster, endingWith } from '../common/cluster.js'
import {
  checkSaFlags,
  checkSaName,
  codeOf,
  dataOf,
  msOf,
  resultOf,
  SaError,
  type SaSelectionObject,
  SaService,
  within,
} from '../common/session.js'
import {
  SA_EVT_PASS_ALL_FILTER,
  SA_EVT_PREFIX_FILTER,
  type SaEvtEventFilterT,
  type SaEvtEventFilterTypeT,
} from './filters.js'
import { unreadEventLimits } from './limits.js'
import { EVT_MAX_DATA_BYTES, EVT_MAX_PATTERN_BYTES, EVT_MAX_PATTERNS, FRESH_EVENT } from './messages.js'
import { evtStateOf } from './replica.js'
import { EVT_CHANNELS, EVT_EVENTS, EvtSession, eventAttributesOf, eventBytesOf } from './session.js'
import {
  SA_EVT_CHANNEL_CREATE,
  SA_EVT_CHANNEL_PUBLISHER,
  SA_EVT_CHANNEL_SUBSCRIBER,
  SA_EVT_LOWEST_PRIORITY,
  SA_EVT_MAX_EVT_SIZE_ID,
  SA_EVT_MAX_NUM_CHANNELS_ID,
  SA_EVT_MAX_NUM_PATTERNS_ID,
  SA_EVT_MAX_PATTERN_SIZE_ID,
  SA_EVT_MAX_RETENTION_DURATION_ID,
  type SaEvtCallbacksT,
  type SaEvtChannelHandleT,
  type SaEvtChannelOpenFlagsT,
  type SaEvtEventAttributes,
  type SaEvtEventFilterArrayT,
  type SaEvtEventHandleT,
  type SaEvtEventIdT,
  type SaEvtEventPatternArrayT,
  type SaEvtEventPriorityT,
  type SaEvtHandleT,
  type SaEvtLimitIdT,
  type SaEvtSubscriptionIdT,
} from './types.js'

export * from './types.js'

const ALL_FLAGS = SA_EVT_CHANNEL_PUBLISHER | SA_EVT_CHANNEL_SUBSCRIBER | SA_EVT_CHANNEL_CREATE
const LAST_RESERVED_ID = 1000n
const MAX_SUBSCRIPTION_ID = 2 ** 32 - 1
const LIMITS = new Map<SaEvtLimitIdT, SaSizeT | SaTimeT>([
  // Channels have no fixed limit. This value still fits in an int of C.
  [SA_EVT_MAX_NUM_CHANNELS_ID, 2 ** 31 - 1],
  [SA_EVT_MAX_EVT_SIZE_ID, EVT_MAX_DATA_BYTES],
  [SA_EVT_MAX_PATTERN_SIZE_ID, EVT_MAX_PATTERN_BYTES],
  [SA_EVT_MAX_NUM_PATTERNS_ID, EVT_MAX_PATTERNS],
  [SA_EVT_MAX_RETENTION_DURATION_ID, SA_TIME_MAX],
])

const EVT = new SaService<EvtSession>(
  { releaseCode: 'B', majorVersion: 1, minorVersion: 1 },
  { releaseCode: 'B', majorVersion: 3, minorVersion: 1 },
)

/**
 * Opens the event service (EVT) for publish/subscribe, version B.01.01 or B.03.01. See `saEvtChannelOpen` for an
 * example.
 *
 * @returns In `rc`: `SA_AIS_ERR_VERSION` for an unsupported version, or `SA_AIS_ERR_TRY_AGAIN` if the service is not
 *   available yet.
 */
export async function saEvtInitialize(
  evtCallbacks: SaEvtCallbacksT | undefined,
  version: SaVersionT | undefined,
): Promise<{ rc: SaAisErrorT; evtHandle?: SaEvtHandleT; version?: SaVersionT }> {
  const { handle, ...result } = await EVT.initialize(version, async () => {
    const { cluster, release } = await acquireCluster(true)
    const state = evtStateOf(cluster)
    // A majority of the nodes must hold a replica, even if their clients use no channel.
    state.replica.keepRunning()
    const limits = await unreadEventLimits(cluster)
    return endingWith(cluster, new EvtSession(state, evtCallbacks ?? {}, limits, release))
  })
  return handle === undefined ? result : { ...result, evtHandle: handle }
}

/** Returns an object on which to wait for callbacks, in place of the file descriptor of the C API. */
export function saEvtSelectionObjectGet(
  evtHandle: SaEvtHandleT,
): Promise<{ rc: SaAisErrorT; selectionObject?: SaSelectionObject }> {
  return EVT.selectionObject(evtHandle)
}

/** Runs queued callbacks, as `dispatchFlags` selects. Rejects if a callback throws. */
export function saEvtDispatch(evtHandle: SaEvtHandleT, dispatchFlags: SaDispatchFlagsT): Promise<{ rc: SaAisErrorT }> {
  return EVT.dispatch(evtHandle, dispatchFlags)
}

/** Closes the handle, and all channels that were opened with it. */
export function saEvtFinalize(evtHandle: SaEvtHandleT): Promise<{ rc: SaAisErrorT }> {
  return EVT.finalize(evtHandle)
}

/** Returns a limit of the event service. The limit of the retention time is a bigint; the others are numbers. */
export function saEvtLimitGet(
  evtHandle: SaEvtHandleT,
  limitId: SaEvtLimitIdT,
): Promise<{ rc: SaAisErrorT; limitValue?: SaSizeT | SaTimeT }> {
  return resultOf(() => {
    const limitValue = LIMITS.get(limitId)
    check(limitValue !== undefined)
    EVT.get(evtHandle)
    return { limitValue }
  })
}

/**
 * Opens or creates an event channel. Every event is committed before it is delivered. A subscriber that is slow or
 * partitioned can lose events, and then receives one with the id `SA_EVT_EVENTID_LOST`.
 *
 * @returns In `rc`: `SA_AIS_ERR_NOT_EXIST` for a missing channel without the CREATE flag, or `SA_AIS_ERR_TRY_AGAIN`
 *   without a majority.
 * @example
 * ```ts
 * import * as sa from 'corosync-ts/sa'
 *
 * const { evtHandle = 0n } = await sa.saEvtInitialize({}, { releaseCode: 'B', majorVersion: 1, minorVersion: 1 })
 * const flags = sa.SA_EVT_CHANNEL_CREATE | sa.SA_EVT_CHANNEL_PUBLISHER
 * const { rc, channelHandle = 0n } = await sa.saEvtChannelOpen(evtHandle, 'alerts', flags)
 * if (rc !== sa.SA_AIS_OK) throw new Error(`cannot open the channel: ${rc}`)
 * const { eventHandle = 0n } = await sa.saEvtEventAllocate(channelHandle)
 * await sa.saEvtEventPublish(eventHandle, Buffer.from('disk full'))
 * await sa.saEvtEventFree(eventHandle)
 * ```
 */
export function saEvtChannelOpen(
  evtHandle: SaEvtHandleT,
  channelName: SaNameT,
  channelOpenFlags: SaEvtChannelOpenFlagsT,
  timeout: SaTimeT = SA_TIME_MAX,
): Promise<{ rc: SaAisErrorT; channelHandle?: SaEvtChannelHandleT }> {
  return resultOf(async () => {
    checkOpen(channelName, channelOpenFlags)
    const ms = msOf(timeout)
    if (ms === 0) throw new SaError(SA_AIS_ERR_TIMEOUT)
    const session = EVT.get(evtHandle)
    let isWanted = true
    const opening = session.open(channelName, channelOpenFlags, () => isWanted)
    try {
      return { channelHandle: await within(SYSTEM_TIMERS, ms, opening) }
    } finally {
      isWanted = false
    }
  })
}

/** Opens a channel, and passes the result to `saEvtChannelOpenCallback`. */
export function saEvtChannelOpenAsync(
  evtHandle: SaEvtHandleT,
  invocation: SaInvocationT,
  channelName: SaNameT,
  channelOpenFlags: SaEvtChannelOpenFlagsT,
): Promise<{ rc: SaAisErrorT }> {
  return resultOf(() => {
    checkOpen(channelName, channelOpenFlags)
    const session = EVT.get(evtHandle)
    const { saEvtChannelOpenCallback: opened } = session.callbacks
    if (typeof opened !== 'function') throw new SaError(SA_AIS_ERR_INIT)
    session.background(session.open(channelName, channelOpenFlags)).then(
      channelHandle => session.later(() => opened(invocation, channelHandle, SA_AIS_OK)),
      error => session.later(() => opened(invocation, undefined, codeOf(error))),
    )
    return {}
  })
}

/** Closes the handle, with its events and subscriptions. The channel itself exists until it is unlinked. */
export function saEvtChannelClose(channelHandle: SaEvtChannelHandleT): Promise<{ rc: SaAisErrorT }> {
  return resultOf(async () => {
    const channel = EVT_CHANNELS.get(channelHandle)
    await channel.session.close([channel])
    return {}
  })
}

/** Removes the channel's name. Clients that have it open can still use it. */
export function saEvtChannelUnlink(evtHandle: SaEvtHandleT, channelName: SaNameT): Promise<{ rc: SaAisErrorT }> {
  return resultOf(async () => {
    checkSaName(channelName)
    if (!(await EVT.get(evtHandle).state.unlink(channelName))) throw new SaError(SA_AIS_ERR_NOT_EXIST)
    return {}
  })
}

/** Allocates an event to publish on the channel. */
export function saEvtEventAllocate(
  channelHandle: SaEvtChannelHandleT,
): Promise<{ rc: SaAisErrorT; eventHandle?: SaEvtEventHandleT }> {
  return resultOf(() => {
    const channel = EVT_CHANNELS.get(channelHandle)
    return { eventHandle: channel.addEvent({ channel, id: undefined, content: FRESH_EVENT }) }
  })
}

/** Frees an allocated or received event. Otherwise it stays in memory until its channel is closed. */
export function saEvtEventFree(eventHandle: SaEvtEventHandleT): Promise<{ rc: SaAisErrorT }> {
  return resultOf(() => {
    EVT_EVENTS.get(eventHandle).channel.freeEvent(eventHandle)
    return {}
  })
}

/** Sets the attributes of an event. An omitted `patternArray` or `publisherName` keeps its current value. */
export function saEvtEventAttributesSet(
  eventHandle: SaEvtEventHandleT,
  patternArray: SaEvtEventPatternArrayT | undefined,
  priority: SaEvtEventPriorityT,
  retentionTime: SaTimeT,
  publisherName?: SaNameT,
): Promise<{ rc: SaAisErrorT }> {
  return resultOf(() => {
    const isGiven = patternArray !== undefined && patternArray !== null
    const patterns = isGiven ? copyPatterns(patternArray) : undefined
    check(Number.isInteger(priority) && priority >= 0 && priority <= SA_EVT_LOWEST_PRIORITY)
    check(typeof retentionTime === 'bigint' && retentionTime >= 0n && retentionTime <= SA_TIME_MAX)
    // Unlike other names, the publisher name may be empty.
    if ((publisherName ?? '') !== '') checkSaName(publisherName!)
    const event = EVT_EVENTS.get(eventHandle)
    if (event.id !== undefined) throw new SaError(SA_AIS_ERR_ACCESS)
    const { content } = event
    event.content = {
      ...content,
      priority,
      retentionTime,
      patterns: patterns ?? content.patterns,
      publisherName: publisherName ?? content.publisherName,
    }
    EVT_EVENTS.resize(eventHandle, eventBytesOf(event.content))
    return {}
  })
}

/**
 * Returns the attributes of an event. `patternArray`: optional buffers into which the patterns are copied, as in C. If
 * they are too small, the code is NO_SPACE, but the result still has all patterns.
 */
export async function saEvtEventAttributesGet(
  eventHandle: SaEvtEventHandleT,
  patternArray?: SaEvtEventPatternArrayT,
): Promise<{ rc: SaAisErrorT } & Partial<SaEvtEventAttributes>> {
  const result = await resultOf((): SaEvtEventAttributes => {
    check(!patternArray || isPatternArray(patternArray))
    const attributes = eventAttributesOf(EVT_EVENTS.get(eventHandle))
    return { ...attributes, patternArray: attributes.patternArray.map(pattern => pattern.slice()) }
  })
  if (!patternArray || result.patternArray === undefined) return result
  const copied = result.patternArray.map((pattern, place) => copyInto(patternArray[place], pattern))
  return copied.every(isWhole => isWhole) ? result : { ...result, rc: SA_AIS_ERR_NO_SPACE }
}

/** Exists for code ported from C. There is nothing to free. */
export function saEvtEventPatternFree(
  eventHandle: SaEvtEventHandleT,
  patterns: SaEvtEventPatternArrayT,
): Promise<{ rc: SaAisErrorT }> {
  return resultOf(() => {
    check(isPatternArray(patterns))
    EVT_EVENTS.get(eventHandle)
    return {}
  })
}

/** Copies as much of `data` as fits. Returns false if it was truncated. */
function copyInto(room: Uint8Array | undefined, data: Uint8Array, size = room?.length ?? 0): boolean {
  const copied = data.subarray(0, size)
  room?.set(copied)
  return room !== undefined && copied.length === data.length
}

/**
 * Copies as much of a received event's data as fits into `eventData`. The result's `eventDataSize` is the full size.
 */
export async function saEvtEventDataGet(
  eventHandle: SaEvtEventHandleT,
  eventData?: Uint8Array,
  eventDataSize: SaSizeT = eventData?.length ?? 0,
): Promise<{ rc: SaAisErrorT; eventDataSize?: SaSizeT }> {
  const { rc, event } = await resultOf(() => {
    check(!eventData || eventData instanceof Uint8Array)
    check(Number.isInteger(eventDataSize) && eventDataSize >= 0)
    return { event: EVT_EVENTS.get(eventHandle) }
  })
  if (event === undefined) return { rc }
  const { data } = event.content
  if (!eventData) return { rc: SA_AIS_ERR_NO_SPACE, eventDataSize: data.length }
  if (event.id === undefined) return { rc: SA_AIS_ERR_BAD_HANDLE }
  const isWhole = copyInto(eventData, data, Math.min(eventDataSize, eventData.length))
  return { rc: isWhole ? SA_AIS_OK : SA_AIS_ERR_NO_SPACE, eventDataSize: data.length }
}

/**
 * Publishes an event, and resolves when it is committed. Publishing the same handle again creates a new event. After
 * `SA_AIS_ERR_TIMEOUT`, the event may have been published.
 */
export function saEvtEventPublish(
  eventHandle: SaEvtEventHandleT,
  eventData?: Uint8Array,
  eventDataSize?: SaSizeT,
): Promise<{ rc: SaAisErrorT; eventId?: SaEvtEventIdT }> {
  return resultOf(async () => {
    const data = dataOf(eventData, eventDataSize)
    if (data.length > EVT_MAX_DATA_BYTES) throw new SaError(SA_AIS_ERR_TOO_BIG)
    const { channel, content } = EVT_EVENTS.get(eventHandle)
    return { eventId: await channel.publish({ ...content, data }) }
  })
}

/**
 * Subscribes to the events that match the filters; `[]` matches all. Matching retained events are delivered first,
 * except those that this channel handle has already received.
 */
export function saEvtEventSubscribe(
  channelHandle: SaEvtChannelHandleT,
  filters: SaEvtEventFilterArrayT,
  subscriptionId: SaEvtSubscriptionIdT,
): Promise<{ rc: SaAisErrorT }> {
  return resultOf(async () => {
    const copies = copyFilters(filters)
    check(Number.isInteger(subscriptionId) && subscriptionId >= 0 && subscriptionId <= MAX_SUBSCRIPTION_ID)
    await EVT_CHANNELS.get(channelHandle).subscribe(subscriptionId, copies)
    return {}
  })
}

/** Cancels a subscription. */
export function saEvtEventUnsubscribe(
  channelHandle: SaEvtChannelHandleT,
  subscriptionId: SaEvtSubscriptionIdT,
): Promise<{ rc: SaAisErrorT }> {
  return resultOf(() => {
    EVT_CHANNELS.get(channelHandle).unsubscribe(subscriptionId)
    return {}
  })
}

/** Stops retaining the event. */
export function saEvtEventRetentionTimeClear(
  channelHandle: SaEvtChannelHandleT,
  eventId: SaEvtEventIdT,
): Promise<{ rc: SaAisErrorT }> {
  return resultOf(async () => {
    check(typeof eventId === 'bigint' && eventId > LAST_RESERVED_ID && eventId < 2n ** 64n)
    await EVT_CHANNELS.get(channelHandle).clear(eventId)
    return {}
  })
}

function check(isRight: boolean): asserts isRight {
  if (!isRight) throw new SaError(SA_AIS_ERR_INVALID_PARAM)
}

function checkOpen(name: SaNameT, flags: SaEvtChannelOpenFlagsT): void {
  check(typeof name === 'string')
  checkSaFlags(flags, ALL_FLAGS)
  checkSaName(name)
}

function isPatternArray(patterns: SaEvtEventPatternArrayT): boolean {
  return Array.isArray(patterns) && patterns.every(pattern => pattern instanceof Uint8Array)
}

/** Validates and copies the patterns, because the caller may modify its buffers. */
function copyPatterns(patterns: SaEvtEventPatternArrayT): SaEvtEventPatternArrayT {
  check(isPatternArray(patterns))
  const isTooBig = patterns.length > EVT_MAX_PATTERNS || patterns.some(({ length }) => length > EVT_MAX_PATTERN_BYTES)
  if (isTooBig) throw new SaError(SA_AIS_ERR_TOO_BIG)
  return patterns.map(pattern => new Uint8Array(pattern))
}

function copyFilters(filters: SaEvtEventFilterArrayT): SaEvtEventFilterArrayT {
  check(Array.isArray(filters) && filters.every(({ filterType }) => isFilterType(filterType)))
  // A pass-all filter may omit its pattern, as in C.
  const textOf = ({ filterType, filter }: SaEvtEventFilterT) =>
    filterType === SA_EVT_PASS_ALL_FILTER ? (filter ?? new Uint8Array()) : filter
  const patterns = copyPatterns(filters.map(textOf))
  return filters.map(({ filterType }, place): SaEvtEventFilterT => ({ filterType, filter: patterns[place]! }))
}

function isFilterType(type: number): type is SaEvtEventFilterTypeT {
  return Number.isInteger(type) && type >= SA_EVT_PREFIX_FILTER && type <= SA_EVT_PASS_ALL_FILTER
}
