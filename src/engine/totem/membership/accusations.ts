// Records which nodes listed which others as failed, and in what order, while a ring is forming
// (docs/internals/protocol.md). A node that is listed as failed lists its accuser in return, so only the first of two
// mutual accusations indicates a broken path. In: joins, including those received in COMMIT. Out: which accusations
// count.

import type { Join, Processor } from '../../../base/wire/generation.js'
import type { RingEnvironment } from '../environment.js'

/** A node's failed list expires after this many join intervals without a join from it. */
const UPHELD_JOINS = 3

interface LastJoin {
  /** The position of this join message among all received joins, in arrival order. */
  readonly number: number
  readonly at: number
  readonly hasNotes: boolean
  /** The join's failed list. Each entry maps to the number of the first join that listed it. */
  readonly failed: ReadonlyMap<Processor, number>
}

export class Accusations {
  readonly #environment: RingEnvironment
  readonly #joins = new Map<Processor, LastJoin>()
  #joinCount = 0

  constructor(environment: RingEnvironment) {
    this.#environment = environment
  }

  ringInstalled(): void {
    this.#joins.clear()
  }

  joinCame({ systemFrom, failedList, notes }: Join): void {
    const before = this.#joins.get(systemFrom)?.failed
    const number = ++this.#joinCount
    const failed = new Map(failedList.map(processor => [processor, before?.get(processor) ?? number]))
    this.#joins.set(systemFrom, { number, at: this.#environment.timers.now, hasNotes: notes !== undefined, failed })
  }

  /** Whether the two nodes list each other as failed, and `first` did so first. */
  accusedFirst(first: Processor, second: Processor): boolean {
    const { now, parameters } = this.#environment.timers
    const join = this.#joins.get(first)
    if (join === undefined || now - join.at > UPHELD_JOINS * parameters.joinMs) return false
    return (join.failed.get(second) ?? Number.POSITIVE_INFINITY) < (this.#joins.get(second)?.failed.get(first) ?? 0)
  }

  /**
   * Whether `sender` is a C daemon that has repeated its failed list while none of the listed nodes has listed it. The
   * list is then not a response to theirs: the daemon cannot hear them, and has no other way to report that.
   */
  insists(sender: Processor): boolean {
    const join = this.#joins.get(sender)
    if (join === undefined || join.hasNotes) return false
    return [...join.failed].every(
      ([other, since]) => since < join.number && !this.#joins.get(other)?.failed.has(sender),
    )
  }
}
