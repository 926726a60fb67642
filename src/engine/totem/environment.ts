// What the parts of the single-ring machine share: the identity of the node, the layers around the
// ring, counters, timers.

import type { Processor, WireGeneration } from '../../base/wire/generation.js'
import type { TotemEvent, TotemStats } from './events.js'
import type { FramePool } from './frame.js'
import type { Invariant } from './invariant.js'
import type { SelfDoubt } from './self-doubt.js'
import type { RingTimers } from './timers.js'
import type { QuorumRules, TotemLower, TotemObserver, TotemUpper } from './types.js'

export interface RingEnvironment {
  readonly nodeId: number
  /** The same node, as the wire generation names it. */
  readonly self: Processor
  readonly wire: WireGeneration
  readonly lower: TotemLower
  readonly upper: TotemUpper
  /** Undefined where every ring has quorum. */
  readonly quorumRules: () => QuorumRules | undefined
  /** Uniform in [0, 1). */
  readonly random: () => number
  readonly event: (event: TotemEvent) => void
  readonly observer: TotemObserver | undefined
  readonly invariant: Invariant
  /** The sequence number before the first message of every ring: 0, except in tests. */
  readonly firstSeq: number
  readonly stats: TotemStats
  readonly timers: RingTimers
  readonly doubt: SelfDoubt
  readonly pool: FramePool
}
