// Paces an attack. Packets are sent in bursts, and occasionally in reaction to a captured datagram, just before or
// after it arrives. Input: a function that injects a packet, notifications of traffic, and a function that advances
// time. Output: injections. Must not depend on the packets' content.

import type { Prng } from '../prng.js'
import type { FuzzRing } from './ring.js'

/** The possible burst sizes, and the possible mean gaps between bursts in virtual time. */
const VOLLEYS = [1, 3, 10, 100]
const GAPS_MS = [0.2, 1, 4]
/** A wave ends after this many bursts, even if no packet could be built or no node was running. */
const VOLLEYS_MAX = 1000
/** The probability of reacting to a captured datagram, and the maximum delay and packet count of the reaction. */
const REACTIONS = 0.1
const REACTION_MS = 0.5
const REACTION_PACKETS = 3
const POLL_MS = 20

export class Wave {
  readonly #ring: FuzzRing
  readonly #prng: Prng
  readonly #run: (until: number, packets: number) => void
  #left = 0
  #shoot: () => number = () => 0

  /** The `run` callback advances virtual time to `until` while a wave of `packets` packets is injected. */
  constructor(ring: FuzzRing, prng: Prng, run: (until: number, packets: number) => void) {
    this.#ring = ring
    this.#prng = prng
    this.#run = run
  }

  /** Runs one wave. `shoot` returns the number of packets that it injected, which may be 0. */
  roll(packets: number, shoot: () => number): void {
    const volley = this.#prng.pick(VOLLEYS)
    const gapMs = this.#prng.pick(GAPS_MS)
    this.#left = packets
    this.#shoot = shoot
    let volleys = 0
    const next = () => {
      if (++volleys > VOLLEYS_MAX) this.#left = 0
      this.#fire(volley)
      if (this.#left > 0) this.#ring.queue.pushAction(this.#ring.now + this.#prng.exponential(gapMs), next)
    }
    next()
    while (this.#left > 0) this.#run(this.#ring.now + POLL_MS, packets)
    this.#left = 0
  }

  /** Called whenever a member sends a datagram. */
  heard(): void {
    if (this.#left <= 0 || !this.#prng.chance(REACTIONS)) return
    this.#ring.queue.pushAction(this.#ring.now + this.#prng.float() * REACTION_MS, () => {
      this.#fire(this.#prng.int(REACTION_PACKETS + 1))
    })
  }

  #fire(shots: number): void {
    for (let i = 0; i < shots && this.#left > 0; i++) this.#left -= this.#shoot()
  }
}
