// Tracks whether the other nodes keep this node out of their ring, for error messages only. In: ring changes, and the
// node's report on sick nodes. Out: advice for the operator. It reads nothing while the ring has most of the nodes.

import { EXPLAIN_SICK } from '../../runtime/observe/keys.js'
import { keptOutAdvice, type SickReport } from '../../runtime/observe/sickness.js'
import { FeatureKey } from './context.js'
import type { ClusterHandle } from './handle.js'
import type { Timer } from './timers.js'

const KEPT_OUT = new FeatureKey<KeptOutWatch>()

/** The report is polled, because a wait can start or end without a ring change. */
const POLL_MS = 500

export class KeptOutWatch {
  readonly #cluster: ClusterHandle
  #advice: string | undefined
  #timer: Timer | undefined

  private constructor(cluster: ClusterHandle) {
    this.#cluster = cluster
    cluster.on('ring', () => this.#schedule())
    cluster.once('end', () => this.#timer?.cancel())
    this.#schedule()
  }

  static of(cluster: ClusterHandle): KeptOutWatch {
    return cluster.context.feature(KEPT_OUT, () => new KeptOutWatch(cluster))
  }

  /** Undefined unless this node is known to be kept out. */
  get advice(): string | undefined {
    return this.#advice
  }

  #schedule(): void {
    const { members, nodes, context } = this.#cluster
    this.#timer?.cancel()
    if (context.departure.isClosed || 2 * members.length > nodes.length) this.#advice = undefined
    else this.#timer = context.timers.after(POLL_MS, () => this.#poll()).unref()
  }

  async #poll(): Promise<void> {
    const report = await this.#cluster.replicaStats.get(EXPLAIN_SICK).catch(() => undefined)
    this.#advice = undefined
    // A C daemon or an older release has no report, and is never kept out.
    if (report?.type !== 'str') return
    this.#advice = keptOutAdvice(JSON.parse(report.value) as SickReport)
    this.#schedule()
  }
}
