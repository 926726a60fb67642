// The quorum service of a cluster whose replicas follow it. In: the rings, whenever they change. Out: whether each is
// quorate. `device`: a majority of the nodes may lose against a smaller side, but at most one ring is quorate at a time.
// `both sides`: every ring is, as with `two_node` or without a provider.

import type { Prng } from '../../prng.js'
import type { BusHost } from '../bus.js'

export type QuorumKind = 'device' | 'both sides'

export class SimQuorum {
  readonly #kind: QuorumKind
  readonly #prng: Prng
  /** The ring that has the device's vote. */
  #winner: BusHost['ring']

  constructor(kind: QuorumKind, prng: Prng) {
    this.#kind = kind
    this.#prng = prng
  }

  /** The device keeps its vote where it is for as long as that ring exists. */
  ringsChanged(hosts: readonly BusHost[]): void {
    const winner = this.#winner
    if (winner?.hosts.every(({ ring }) => ring === winner)) return
    const rings = hosts.map(({ ring }) => ring).filter(ring => ring !== undefined)
    this.#winner = this.#prng.pick(rings)
  }

  isQuorate({ ring }: BusHost): boolean {
    return this.#kind === 'both sides' || ring === this.#winner
  }
}
