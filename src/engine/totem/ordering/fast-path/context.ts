// What the parts of the fast path share: the ring, this node's place in it, and the counters.

import type { ProbeKind } from '../../../../base/wire/generation.js'
import type { RingEnvironment } from '../../environment.js'
import type { Ordering } from '../ordering.js'
import type { FastPathCounts } from './counts.js'

export interface FastPathContext {
  readonly environment: RingEnvironment
  readonly ordering: Ordering
  readonly counts: FastPathCounts
  /** The node ids of the installed ring. The index is a member's position, and 0 is the representative. */
  members: readonly number[]
  position: number
  send(position: number, probe: ProbeKind, values: readonly number[]): void
  multicast(probe: ProbeKind, values: readonly number[]): void
  /** Makes the token rotate. */
  cancelHold(): void
}
