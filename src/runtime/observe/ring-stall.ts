// A ring whose token has stopped, but has not timed out yet. With a long token timeout, membership and quorum look
// normal for all that time. In: the token's age and the hold time. Out: whether the ring is stalled, and a sentence.

import { durationText } from '../../base/duration.js'

export const TOKEN_AGE_KEY = 'stats.srp.time_since_token_last_received'
export const TOKEN_HOLD_KEY = 'runtime.config.totem.hold'
/** An idle ring holds its token. Beyond that time, this margin allows for a slow rotation and a retransmission. */
export const STALL_MARGIN_MS = 2000

/** The token's age if the ring is stalled, and otherwise undefined. */
export function ringStallMs(tokenAgeMs: number, holdMs: number): number | undefined {
  return tokenAgeMs > holdMs + STALL_MARGIN_MS ? tokenAgeMs : undefined
}

export function ringStallText(stallMs: number): string {
  return `the ring is stalled: no token has arrived for ${durationText(stallMs)}`
}
