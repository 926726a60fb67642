// Chooses the nodes that relay a probe to a suspect. Only corosync-ts nodes relay, and a node can identify only its
// neighbours as such. Each probe therefore uses one known relay, plus one other node in rotation. In: the senders of
// probes. Out: relays.

import type { Processor } from '../../../base/wire/generation.js'

export class Relays {
  /**
   * The nodes known to relay. They are kept across a ring change, because probes pause until the new ring is installed.
   */
  readonly #known = new Set<Processor>()
  #turn = 0

  probed(processor: Processor): void {
    this.#known.add(processor)
  }

  ringInstalled(members: readonly Processor[]): void {
    for (const processor of this.#known) if (!members.includes(processor)) this.#known.delete(processor)
  }

  /** Returns up to two relays from the candidates. */
  choose(candidates: readonly Processor[]): Processor[] {
    const known = candidates.find(processor => this.#known.has(processor))
    const others = candidates.filter(processor => processor !== known)
    return [known, others[this.#turn++ % others.length]].filter(relay => relay !== undefined)
  }
}
