// Which nodes pass on a question to a suspect. Only nodes of this engine do, and a node knows that of its neighbours
// alone. So each question takes one known relay, and one of the other nodes in turn.
// In: the senders of probes. Out: relays.

import type { Processor } from '../../base/wire/generation.js'

export class Relays {
  /** Kept over a change of the ring: probes pause until the new one is installed. */
  readonly #known = new Set<Processor>()
  #turn = 0

  probed(processor: Processor): void {
    this.#known.add(processor)
  }

  ringInstalled(members: readonly Processor[]): void {
    for (const processor of this.#known) if (!members.includes(processor)) this.#known.delete(processor)
  }

  /** Up to two of the candidates. */
  choose(candidates: readonly Processor[]): Processor[] {
    const known = candidates.find(processor => this.#known.has(processor))
    const others = candidates.filter(processor => processor !== known)
    return [known, others[this.#turn++ % others.length]].filter(relay => relay !== undefined)
  }
}
