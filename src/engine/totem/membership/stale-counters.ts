// Finds out whether a C daemon may have counters left from an interrupted RECOVERY (spec: totem 4.5.5). Its joins name
// the last ring that it committed to, and its entry in the commit token names the last one that it installed. In:
// joins and commit tokens. Out: whether the members have to recount.

import type { CommitToken, Join, Processor } from '../../../base/wire/generation.js'

export class StaleCounters {
  /** For each C daemon, the ring sequence number in its last join; null if none has arrived since the last RECOVERY. */
  #committed = new Map<Processor, number | null>()

  /** Call this only for the nodes of the current round, which bounds the memory. */
  joinCame({ systemFrom, ringSeq, notes, leave }: Join): void {
    if (notes === undefined && !leave) this.#committed.set(systemFrom, ringSeq)
    else this.#committed.delete(systemFrom)
  }

  /** True unless all C members are known to have installed their last ring. A paused node can miss all joins. */
  recoveryBegins({ members, entries }: CommitToken): boolean {
    const committed = this.#committed
    this.#committed = new Map(members.filter(member => committed.has(member)).map(member => [member, null]))
    return members.some((member, i) => committed.has(member) && committed.get(member) !== entries[i]?.ring.seq)
  }
}
