// A model of the cluster's quorum service. Input: ring changes. Output: whether each ring is quorate. With `device`, at
// most one ring is quorate at a time, and it may be a minority. With `both sides`, every ring is quorate, as with
// `two_node` or without a provider.

import type { PauseSource } from '../../../replication/consensus/context.js'
import type { Prng } from '../../prng.js'
import type { BusHost } from '../bus.js'

export type QuorumKind = 'device' | 'both sides'

/** Whether all members of the node's ring are still on it. False if one has left and the node has not noticed yet. */
export function isInWholeRing({ ring }: BusHost): boolean {
  return ring?.hosts.every(other => other.ring === ring) ?? false
}

/** The daemon's record of its pauses, which a process reads over another connection. */
export class SimPauses implements PauseSource {
  recorded = 0
  count = 0
  readonly #requests: (() => void)[] = []

  refresh(done: () => void): void {
    this.#requests.push(done)
  }

  answer(): void {
    if (this.#requests.length === 0) return
    this.count = this.recorded
    for (const done of this.#requests.splice(0)) done()
  }
}

export class SimQuorum {
  readonly #kind: QuorumKind
  readonly #prng: Prng
  /** The ring that has the device's vote. */
  #winner: BusHost['ring']
  /** While this node runs, its ring gets the quorum device's vote. */
  favorite: BusHost | undefined

  constructor(kind: QuorumKind, prng: Prng) {
    this.#kind = kind
    this.#prng = prng
  }

  /** Reassigns the device's vote, which stays with a ring for as long as that ring exists. */
  ringsChanged(hosts: readonly BusHost[]): void {
    const rings = hosts.filter(isInWholeRing).map(({ ring }) => ring)
    this.#winner = this.favorite?.ring ?? (rings.includes(this.#winner) ? this.#winner : this.#prng.pick(rings))
  }

  isQuorate({ ring }: BusHost): boolean {
    return this.#kind === 'both sides' || ring === this.#winner
  }
}
