// Delivers the changes of each map in order, even if some take many turns of the event loop, such as those of a clear.
// In: reports and their watches. Out: calls of those watches. A short report is delivered at once if none precedes it.

import { ENTRY_WORK_PER_STEP } from '../state-machine/entry-work.js'
import type { ChangeListener, ChangeReport } from './catch-up.js'
import type { Prefixed, PrefixIndex } from './prefix-index.js'

export interface ReportRecipient extends ChangeListener, Prefixed {
  readonly hasEnded: boolean
}

/** A queued report advances the queue by this many times its own work, so writers cannot outrun the delivery. */
const CATCH_UP_FACTOR = 8

/** Yields the work that it has done. */
type Delivery = Generator<number, void>

export class WatchBacklog {
  /** Called when the watches of a map have all its changes up to this revision; with 0 at a gap. */
  onDelivered: (map: string, revision: number) => void = () => {}
  /** By map, in the order of their next turns. */
  readonly #queues = new Map<string, Set<Delivery>>()
  #isScheduled = false
  /** The work that new reports may still do in this turn of the event loop. */
  #workLeft = ENTRY_WORK_PER_STEP

  has(map: string): boolean {
    return this.#queues.has(map)
  }

  /** `work` is that for all recipients together. */
  add(map: string, report: ChangeReport, recipients: PrefixIndex<ReportRecipient>, work: number): void {
    recipients.readers++
    const delivery = deliver(report, recipients, revision => this.onDelivered(map, revision))
    this.#queues.set(map, (this.#queues.get(map) ?? new Set()).add(delivery))
    this.#workLeft -= this.#advance(map, Math.max(this.#workLeft, CATCH_UP_FACTOR * work))
    this.#schedule()
  }

  /** Resolves when the map's reports so far are delivered. Undefined if they are already. */
  delivered(map: string): Promise<void> | undefined {
    const queue = this.#queues.get(map)
    function* marker(resolve: () => void): Delivery {
      yield 0
      resolve()
    }
    return queue && new Promise(resolve => queue.add(marker(resolve)))
  }

  /** Returns the work done. */
  #advance(map: string, work: number): number {
    const queue = this.#queues.get(map)!
    let done = 0
    for (const delivery of queue) {
      for (let step = delivery.next(); !step.done; step = delivery.next()) {
        done += step.value
        if (done >= work) return done
      }
      queue.delete(delivery)
    }
    this.#queues.delete(map)
    return done
  }

  #schedule(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    setImmediate(() => {
      this.#isScheduled = false
      this.#workLeft = ENTRY_WORK_PER_STEP
      for (const [map, queue] of this.#queues) {
        this.#workLeft -= this.#advance(map, this.#workLeft)
        if (this.#queues.delete(map)) this.#queues.set(map, queue)
        if (this.#workLeft <= 0) break
      }
      if (this.#workLeft < ENTRY_WORK_PER_STEP) this.#schedule()
    })
  }
}

function* deliver(
  report: ChangeReport,
  recipients: PrefixIndex<ReportRecipient>,
  delivered: (revision: number) => void,
): Delivery {
  /** The most recipients of a change in the current step. */
  let reached = 1
  const recipientsOf = (key: string): readonly ReportRecipient[] => {
    const matching = recipients.matching(key)
    reached = Math.max(reached, matching.length)
    return matching
  }
  const listener: ChangeListener = {
    changed(change) {
      for (const recipient of recipientsOf(change.key)) recipient.changed(change)
      delivered(change.revision)
    },
    skipped(fromRevision, toRevision) {
      const resyncs = new Map(Array.from(recipients, each => [each, each.skipped(fromRevision, toRevision)]))
      delivered(0)
      return {
        add(difference) {
          for (const recipient of recipientsOf(difference.key)) resyncs.get(recipient)!.add(difference)
        },
        end() {
          for (const resync of resyncs.values()) resync.end()
        },
      }
    },
  }
  const candidates = recipients[Symbol.iterator]()
  let open = candidates.next()
  try {
    for (const work of report.steps(listener)) {
      while (!open.done && open.value.hasEnded) open = candidates.next()
      if (open.done) return
      yield work * reached
      reached = 1
    }
  } finally {
    recipients.readers--
    report.close()
  }
}
