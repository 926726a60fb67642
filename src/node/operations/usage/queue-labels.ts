// Decides which queues have a label in the metrics. A queue keeps its label, so that a drained queue reports 0, and an
// application with a queue for each request cannot flood Prometheus with series. In: names and the time. Out: names.

import { NAME_LENGTH_MAX } from '../../../runtime/observe/usage.js'

/** Each label costs six series on each node. */
export const QUEUE_LABELS_MAX = 100
/** A queue that has not been seen for this long loses its label. */
export const LABEL_KEPT_MS = 3_600_000

export class QueueLabels {
  readonly #seenAt = new Map<string, number>()

  /** Earlier candidates get the free labels first. */
  update(nowMs: number, exists: (name: string) => boolean, candidates: readonly string[]): readonly string[] {
    for (const [name, seenAt] of this.#seenAt) {
      if (exists(name)) this.#seenAt.set(name, nowMs)
      else if (nowMs - seenAt >= LABEL_KEPT_MS) this.#seenAt.delete(name)
    }
    for (const name of candidates) {
      if (this.#seenAt.size < QUEUE_LABELS_MAX && name.length <= NAME_LENGTH_MAX) this.#seenAt.set(name, nowMs)
    }
    return [...this.#seenAt.keys()]
  }
}
