// The quorum service of a cluster whose replicas follow it. In: the rings, whenever they change. Out: whether each is
// quorate. `device`: a majority of the nodes may lose against a smaller side, but at most one ring is quorate at a
// time. `both sides`: every ring is, as with `two_node` or without a provider.

import type { Prng } from '../../prng.js'
import type { BusHost } from '../bus.js'

export type QuorumKind = 'device' | 'both sides'

/** False while the node has not noticed that others have left its ring. */
export function isInWholeRing({ ring }: BusHost): boolean {
  return ring?.hosts.every(other => other.ring === ring) ?? false
}

export class SimQuorum {
  readonly #kind: QuorumKind
  readonly #prng: Prng
  /** The ring that has the device's vote. */
  #winner: BusHost['ring']
  /** While this node runs, its ring gets the vote. */
  favorite: BusHost | undefined

  constructor(kind: QuorumKind, prng: Prng) {
    this.#kind = kind
    this.#prng = prng
  }

  /** The device keeps its vote where it is for as long as that ring exists. */
  ringsChanged(hosts: readonly BusHost[]): void {
    const rings = hosts.filter(isInWholeRing).map(({ ring }) => ring)
    this.#winner = this.favorite?.ring ?? (rings.includes(this.#winner) ? this.#winner : this.#prng.pick(rings))
  }

  isQuorate({ ring }: BusHost): boolean {
    return this.#kind === 'both sides' || ring === this.#winner
  }
}
