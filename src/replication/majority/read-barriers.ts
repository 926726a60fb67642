// Linearizable reads without a log entry, like Raft's ReadIndex. The replica sends a barrier through the ring. Its safe
// delivery proves that the ring and the term were still current after the read started, so every acknowledged command
// is in the local log. In: reads, returned barriers. Out: barriers to send, and completed reads.
//
// It handles only a healthy term. In any other case the reads go through the log, which retries and reports errors.

import type { ConsensusCore } from '../consensus/core.js'
import type { Term } from '../consensus/term.js'
import type { CommandCallbacks } from '../machine/queue.js'

interface Barrier {
  readonly number: number
  readonly reads: CommandCallbacks<void>[]
  /** The log length at the barrier's return. The reads complete when that much is committed. */
  length: number
}

export interface BarrierOwner {
  /** Everything that the read must see is committed. */
  completed(read: CommandCallbacks<void>): void
  syncInstead(read: CommandCallbacks<void>): void
}

export class ReadBarriers {
  readonly #core: ConsensusCore
  readonly #owner: BarrierOwner
  /** Oldest first. Only the last may be unsent. */
  readonly #barriers: Barrier[] = []
  #lastSent = 0
  /** The term in which the pending reads started. */
  #term: Term | undefined

  constructor(core: ConsensusCore, owner: BarrierOwner) {
    this.#core = core
    this.#owner = owner
  }

  get isEmpty(): boolean {
    return this.#barriers.length === 0
  }

  add(read: CommandCallbacks<void>): void {
    this.review()
    this.#term = this.#core.committingTerm
    // A read must also see the earlier commands of this replica. Its entry then shares their disk write.
    if (this.#term === undefined || this.#core.pending.count > 0) {
      this.#owner.syncInstead(read)
      return
    }
    const last = this.#barriers.at(-1)
    if (last !== undefined && last.number > this.#lastSent) last.reads.push(read)
    else this.#barriers.push({ number: this.#lastSent + 1, reads: [read], length: Number.POSITIVE_INFINITY })
  }

  /** The number of the barrier to send now, if any. */
  take(): number | undefined {
    return (this.#barriers.at(-1)?.number ?? 0) > this.#lastSent ? ++this.#lastSent : undefined
  }

  /** Call `review` afterwards. */
  returned(number: number): void {
    const barrier = this.#barriers[number - (this.#barriers[0]?.number ?? 0)]
    if (barrier !== undefined) barrier.length = this.#core.kernel.log.point.length
  }

  /** Runs after every event of the group. */
  review(): void {
    if (this.isEmpty) return
    if (this.#core.committingTerm !== this.#term) this.moveToLog()
    while (!this.isEmpty && this.#barriers[0]!.length <= this.#core.kernel.log.committed) {
      for (const read of this.#barriers.shift()!.reads) this.#owner.completed(read)
    }
  }

  /** Call this before the replica submits an entry, so that its calls take effect in order. */
  moveToLog(): void {
    if (!this.isEmpty) for (const read of this.clear()) this.#owner.syncInstead(read)
  }

  /** Removes and returns the pending reads. */
  clear(): readonly CommandCallbacks<void>[] {
    return this.#barriers.splice(0).flatMap(({ reads }) => reads)
  }
}
