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

export type SaEvtHandleT = bigint
export type SaEvtChannelHandleT = bigint
export type SaEvtEventHandleT = bigint
export type SaEvtEventIdT = bigint
/** An unsigned 32-bit subscription id. */
export type SaEvtSubscriptionIdT = number
export type SaEvtChannelOpenFlagsT = number
export type SaEvtEventPriorityT = number
export type SaEvtEventPatternT = Uint8Array
export type SaEvtEventPatternArrayT = readonly SaEvtEventPatternT[]
export type SaEvtEventFilterArrayT = readonly SaEvtEventFilterT[]

export const SA_EVT_CHANNEL_PUBLISHER = 0x1
export const SA_EVT_CHANNEL_SUBSCRIBER = 0x2
export const SA_EVT_CHANNEL_CREATE = 0x4

export const SA_EVT_HIGHEST_PRIORITY = 0
export const SA_EVT_LOWEST_PRIORITY = 3

export const SA_EVT_EVENTID_NONE: SaEvtEventIdT = 0n
export const SA_EVT_EVENTID_LOST: SaEvtEventIdT = 1n
export const SA_EVT_LOST_EVENT = 'SA_EVT_LOST_EVENT_PATTERN'
/** The pattern of the event that reports lost events: SA_EVT_LOST_EVENT without the terminating NUL of C. */
export const SA_EVT_LOST_EVENT_PATTERN: SaEvtEventPatternT = new TextEncoder().encode(SA_EVT_LOST_EVENT)
/** The maximum size of an event's data in bytes, excluding its patterns. */
export const SA_EVT_DATA_MAX_LEN = EVT_MAX_DATA_BYTES

export type SaEvtLimitIdT = 1 | 2 | 3 | 4 | 5
export const SA_EVT_MAX_NUM_CHANNELS_ID = 1
export const SA_EVT_MAX_EVT_SIZE_ID = 2
export const SA_EVT_MAX_PATTERN_SIZE_ID = 3
export const SA_EVT_MAX_NUM_PATTERNS_ID = 4
export const SA_EVT_MAX_RETENTION_DURATION_ID = 5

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
