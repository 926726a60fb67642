// Decides what the active `packets` faults do to a datagram. Input: the faults, and the kind of the packet being
// sent. Output: the delays of the datagram's copies, and counts. Must not depend on how datagrams travel.

import type { Counts } from './counts.js'
import type { Fault } from './faults.js'
import { WITHHELD } from './network.js'
import type { PacketKind } from './packet-tap.js'
import type { Prng } from './prng.js'

export type PacketFault = Extract<Fault, { kind: 'packets' }>

export const PACKET_FATES = ['lost', 'late', 'duplicated', 'withheld'] as const
export type PacketFate = (typeof PACKET_FATES)[number]

/** The probability that withheld datagrams arrive at one state change of their receiver. */
const RELEASE_CHANCE = 0.35

export class PacketFaults {
  /** The kind of the packet that is being sent. */
  sending: PacketKind | undefined
  readonly active = new Set<PacketFault>()
  readonly #prng: Prng
  readonly #counts: Counts

  constructor(prng: Prng, counts: Counts) {
    this.#prng = prng
    this.#counts = counts
  }

  /** Returns the additional delay of each copy that arrives, or undefined if no fault affects the datagram. */
  delaysOf(from: number, to: number): readonly number[] | undefined {
    for (const { packet, senders, receivers, share, fate, delayMs } of this.active) {
      if (packet !== this.sending || !senders.includes(from) || !receivers.includes(to)) continue
      if (!this.#prng.chance(share)) continue
      this.#counts.add(`${packet} ${fate}`)
      switch (fate) {
        case 'lost':
          return []
        case 'late':
          return [this.#prng.between(0, delayMs)]
        case 'duplicated':
          return [0, this.#prng.between(0, delayMs)]
        case 'withheld':
          return this.#prng.chance(0.5) ? [WITHHELD] : [0, WITHHELD]
      }
    }
    return undefined
  }

  releasesWithheld(): boolean {
    return this.#prng.chance(RELEASE_CHANCE)
  }
}
