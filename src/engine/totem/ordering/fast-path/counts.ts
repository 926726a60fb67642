// The fast path's counters. This file imports nothing, because the client's type declarations include it.

/** Counters since the start. */
export interface FastPathCounts {
  /** Loans of the token that this node has sent messages with. */
  loans: number
  /** Sends of this node that direct acknowledgements have made safe. */
  acknowledgedSends: number
  /** Rounds that this node has started. */
  rounds: number
  /** Direct messages that this node has sent. */
  directMessages: number
  /** Waits that took too long, and were left to the token's rotation. */
  timeouts: number
}
