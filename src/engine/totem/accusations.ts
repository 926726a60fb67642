// Who has listed whom as failed, and in which order, while a ring is being formed (docs/internals/protocol.md). A node
// that is listed answers by listing the other one, so only the first of two accusations shows a broken way. In: joins,
// also those that come in COMMIT. Out: which accusations count.

import type { Join, Processor } from '../../base/wire/generation.js'
import type { RingEnvironment } from './environment.js'

/** A node that has sent no join for this many intervals no longer upholds its failed list. */
const UPHELD_JOINS = 3

interface LastJoin {
  /** Joins are counted as they come. */
  readonly number: number
  readonly at: number
  readonly hasNotes: boolean
  /** Its failed list. Each entry has the number of the join that began to list it. */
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

  /** Two nodes list each other as failed, and `first` began it. */
  accusedFirst(first: Processor, second: Processor): boolean {
    const { now, parameters } = this.#environment.timers
    const join = this.#joins.get(first)
    if (join === undefined || now - join.at > UPHELD_JOINS * parameters.joinMs) return false
    return (join.failed.get(second) ?? Number.POSITIVE_INFINITY) < (this.#joins.get(second)?.failed.get(first) ?? 0)
  }

  /**
   * A C daemon has repeated its failed list, and none in the list has listed the daemon. So the list is no answer to
   * theirs: the daemon does not hear them, and has no other way to say so.
   */
  insists(sender: Processor): boolean {
    const join = this.#joins.get(sender)
    if (join === undefined || join.hasNotes) return false
    return [...join.failed].every(
      ([other, since]) => since < join.number && !this.#joins.get(other)?.failed.has(sender),
    )
  }
}
