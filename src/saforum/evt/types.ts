// The types and constants of the C header saEvt.h, under their names there (spec: ais 5.1). Arrays with their lengths
// are arrays here, and patterns are bytes.

import type { SaAisErrorT, SaInvocationT, SaNameT, SaSizeT, SaTimeT } from '../common/ais.js'
import type { SaEvtEventFilterT } from './filters.js'
import { EVT_MAX_DATA_BYTES } from './messages.js'

export {
  SA_EVT_EXACT_FILTER,
  SA_EVT_PASS_ALL_FILTER,
  SA_EVT_PREFIX_FILTER,
  SA_EVT_SUFFIX_FILTER,
  type SaEvtEventFilterT,
  type SaEvtEventFilterTypeT,
} from './filters.js'

/** A handle of the event service, from `saEvtInitialize`. */
export type SaEvtHandleT = bigint
/** A handle of an open event channel, from `saEvtChannelOpen`. */
export type SaEvtChannelHandleT = bigint
/** A handle of an allocated or received event. Free it with `saEvtEventFree`. */
export type SaEvtEventHandleT = bigint
/** The id that an event gets when it is published. */
export type SaEvtEventIdT = bigint
/** An unsigned 32-bit subscription id. */
export type SaEvtSubscriptionIdT = number
/** A combination of `SA_EVT_CHANNEL_PUBLISHER`, `SA_EVT_CHANNEL_SUBSCRIBER` and `SA_EVT_CHANNEL_CREATE`. */
export type SaEvtChannelOpenFlagsT = number
/** From `SA_EVT_HIGHEST_PRIORITY` to `SA_EVT_LOWEST_PRIORITY`. It only reorders events that are not yet read. */
export type SaEvtEventPriorityT = number
/** A label of an event, which the filters of subscriptions are matched against. */
export type SaEvtEventPatternT = Uint8Array
/** The patterns of an event. */
export type SaEvtEventPatternArrayT = readonly SaEvtEventPatternT[]
/** The filters of a subscription, each for the pattern at the same index. `[]` matches every event. */
export type SaEvtEventFilterArrayT = readonly SaEvtEventFilterT[]

/** Open flag: the handle may publish. */
export const SA_EVT_CHANNEL_PUBLISHER = 0x1
/** Open flag: the handle may subscribe. */
export const SA_EVT_CHANNEL_SUBSCRIBER = 0x2
/** Open flag: create the channel if it does not exist. */
export const SA_EVT_CHANNEL_CREATE = 0x4

/** The highest priority of an event. */
export const SA_EVT_HIGHEST_PRIORITY = 0
/** The lowest priority of an event. A slow subscriber loses these first. */
export const SA_EVT_LOWEST_PRIORITY = 3

/** The id of an event that was allocated locally instead of received. */
export const SA_EVT_EVENTID_NONE: SaEvtEventIdT = 0n
/** The id of the event that notifies a subscriber of lost events. */
export const SA_EVT_EVENTID_LOST: SaEvtEventIdT = 1n
/** The pattern of the event that reports lost events, as text. */
export const SA_EVT_LOST_EVENT = 'SA_EVT_LOST_EVENT_PATTERN'
/** The pattern of the event that reports lost events: SA_EVT_LOST_EVENT without the terminating NUL of C. */
export const SA_EVT_LOST_EVENT_PATTERN: SaEvtEventPatternT = new TextEncoder().encode(SA_EVT_LOST_EVENT)
/** The maximum size of an event's data in bytes, excluding its patterns. */
export const SA_EVT_DATA_MAX_LEN = EVT_MAX_DATA_BYTES

/** Selects the limit that `saEvtLimitGet` returns. */
export type SaEvtLimitIdT = 1 | 2 | 3 | 4 | 5
/** Limit id: the number of channels. */
export const SA_EVT_MAX_NUM_CHANNELS_ID = 1
/** Limit id: the size of an event. */
export const SA_EVT_MAX_EVT_SIZE_ID = 2
/** Limit id: the size of a pattern. */
export const SA_EVT_MAX_PATTERN_SIZE_ID = 3
/** Limit id: the number of patterns of an event. */
export const SA_EVT_MAX_NUM_PATTERNS_ID = 4
/** Limit id: the retention time of an event. */
export const SA_EVT_MAX_RETENTION_DURATION_ID = 5

/** The callbacks for `saEvtInitialize`. A subscriber needs `saEvtEventDeliverCallback`. */
export interface SaEvtCallbacksT {
  /** `channelHandle` is undefined if `error` is not SA_AIS_OK. */
  readonly saEvtChannelOpenCallback?: (
    invocation: SaInvocationT,
    channelHandle: SaEvtChannelHandleT | undefined,
    error: SaAisErrorT,
  ) => void
  /** Delivers an event. The client must free it with `saEvtEventFree` after reading it. */
  readonly saEvtEventDeliverCallback?: (
    subscriptionId: SaEvtSubscriptionIdT,
    eventHandle: SaEvtEventHandleT,
    eventDataSize: SaSizeT,
  ) => void
}

/** The attributes of an event, from `saEvtEventAttributesGet`. */
export interface SaEvtEventAttributes {
  readonly patternArray: SaEvtEventPatternArrayT
  readonly priority: SaEvtEventPriorityT
  readonly retentionTime: SaTimeT
  readonly publisherName: SaNameT
  /** When the event was published; SA_TIME_UNKNOWN for an event that was allocated locally instead of received. */
  readonly publishTime: SaTimeT
  /** The event's id; SA_EVT_EVENTID_NONE for an event that was allocated locally instead of received. */
  readonly eventId: SaEvtEventIdT
}
