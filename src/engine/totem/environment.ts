// The context shared by the parts of the single-ring state machine: the node's identity, the adjacent layers, counters
// and timers.

import type { Processor, WireGeneration } from '../../base/wire/generation.js'
import type { TotemEvent, TotemStats } from './events.js'
import type { FramePool } from './frame.js'
import type { Invariant } from './invariant.js'
import type { SelfDoubt } from './self-doubt.js'
import type { RingTimers } from './timers.js'
import type { QuorumRules, TotemLower, TotemObserver, TotemUpper } from './types.js'

export interface RingEnvironment {
  readonly nodeId: number
  /** This node's processor id, whose form depends on the wire protocol version. */
  readonly self: Processor
  readonly wire: WireGeneration
  readonly lower: TotemLower
  readonly upper: TotemUpper
  /** Returns the quorum rules, or undefined if there is no quorum provider and every ring is quorate. */
  readonly quorumRules: () => QuorumRules | undefined
  /** Whether the coordination services could commit in a ring of these nodes. */
  readonly servicesHaveMajority: (nodeIds: readonly number[]) => boolean
  /** Whether the coordination services wait for the lease of a removed node. */
  readonly servicesHaveLeases: () => boolean
  /** Returns a uniform random number in [0, 1). */
  readonly random: () => number
  readonly event: (event: TotemEvent) => void
  readonly observer: TotemObserver | undefined
  /** True if this node announces in its joins that it answers queries. */
  readonly answersQueries?: boolean
  readonly invariant: Invariant
  /** The sequence number before the first message of every ring: 0, except in tests. */
  readonly firstSeq: number
  readonly stats: TotemStats
  readonly timers: RingTimers
  readonly doubt: SelfDoubt
  readonly pool: FramePool
}
