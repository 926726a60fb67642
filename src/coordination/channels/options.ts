// The options and events of channels, and their checks.

import type { Member } from '../../connection/core/events.js'
import { checkBoolean, checkFunction } from '../../connection/core/validation/arguments.js'
import { CALL_CHECKS, type CallOptions } from '../../connection/core/validation/call-options.js'
import type { OptionChecks } from '../../connection/core/validation/options.js'
import { checkTime } from '../../connection/core/validation/wait-options.js'

/** The options of `channel.publish`. */
export interface PublishOptions extends CallOptions {
  /** Retains the event for this long, for clients that subscribe later. `Infinity` retains it until `clear`. */
  readonly retainMs?: number
}

/** The options of `channel.subscribe`. Its `signal` also stops the subscription. */
export interface SubscribeOptions<Value> extends CallOptions {
  /** Delivers only the events for which this function returns true. */
  readonly filter?: (value: Value, event: ReceivedEvent<Value>) => boolean
  /** Delivers the retained events first, in the order in which they were published. */
  readonly retained?: boolean
}

/** An event of a channel. `nodeId` and `pid` name the process that sent it: for a network client, its server. */
export interface ReceivedEvent<Value> extends Member {
  /** The published value. */
  readonly value: Value
  /** The time of publication, by the clock of the publisher's node. */
  readonly publishedAt: Date
  /** True if the event was published before this subscription started. */
  readonly isRetained: boolean
}

export const PUBLISH_CHECKS: OptionChecks<PublishOptions> = {
  ...CALL_CHECKS,
  retainMs: (name, time) => time === Number.POSITIVE_INFINITY || checkTime(name, time),
}
export const SUBSCRIBE_CHECKS = { ...CALL_CHECKS, filter: checkFunction, retained: checkBoolean }
