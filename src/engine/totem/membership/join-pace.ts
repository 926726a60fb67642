// Rate-limits join messages. Every join that names a new node makes all nodes send a join to all nodes, which is O(n^3)
// datagrams when n nodes start. In a larger cluster, a node therefore waits between joins and batches its changes. In:
// a request to send a join. Out: permission to send now, or the 'sendJoin' timer.

import type { RingEnvironment } from '../environment.js'
import { RingTimer } from '../timers.js'

/** Clusters of up to this many nodes send joins without delay. */
const SMALL_CLUSTER = 8
const GAP_MS_PER_NODE = 0.25

export class JoinPace {
  readonly #environment: RingEnvironment
  #sentAt = Number.NEGATIVE_INFINITY

  constructor(environment: RingEnvironment) {
    this.#environment = environment
  }

  /** Whether a join may be sent now in a cluster of this size. If not, the 'sendJoin' timer is started. */
  allows(nodes: number): boolean {
    const { timers, random } = this.#environment
    const { sendJoinMs } = timers.parameters
    const earlyMs = nodes > SMALL_CLUSTER ? this.#sentAt + nodes * GAP_MS_PER_NODE - timers.now : 0
    if (sendJoinMs === 0 && earlyMs <= 0) return true
    // A delayed join carries the sets as of its send time. Restarting the timer could postpone it forever.
    if (!timers.isRunning(RingTimer.sendJoin))
      timers.startIn(RingTimer.sendJoin, Math.max(earlyMs, random() * sendJoinMs))
    return false
  }

  sent(): void {
    this.#sentAt = this.#environment.timers.now
  }
}
