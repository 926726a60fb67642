// When a join leaves. Every join that names a new node is answered by all nodes, to all nodes: n cubed datagrams when n
// nodes start. So in a larger cluster a node leaves a gap between two joins, and then tells all news at once.
// In: the wish to send a join. Out: now, or the timer 'sendJoin'.

import type { RingEnvironment } from './environment.js'

/** Up to this number of nodes there is no gap. */
const SMALL_CLUSTER = 8
const GAP_MS_PER_NODE = 0.25

export class JoinPace {
  readonly #environment: RingEnvironment
  #sentAt = Number.NEGATIVE_INFINITY

  constructor(environment: RingEnvironment) {
    this.#environment = environment
  }

  /** Whether a join among that many nodes may leave now. If not, the timer says when. */
  allows(nodes: number): boolean {
    const { timers, random } = this.#environment
    const { sendJoinMs } = timers.parameters
    const earlyMs = nodes > SMALL_CLUSTER ? this.#sentAt + nodes * GAP_MS_PER_NODE - timers.now : 0
    if (sendJoinMs === 0 && earlyMs <= 0) return true
    // A delayed join says what is true when it is sent. Starting the timer again would delay it for ever.
    if (!timers.isRunning('sendJoin')) timers.startIn('sendJoin', Math.max(earlyMs, random() * sendJoinMs))
    return false
  }

  sent(): void {
    this.#sentAt = this.#environment.timers.now
  }
}
