// The network of the side datagrams, which loses, delays and duplicates them. Input: messages and turns. Output: the
// messages that arrive in a turn.

import type { GossipMessage } from '../../../node/membership/gossip.js'
import type { Prng } from '../../prng.js'
import { TURNS_PER_SECOND } from '../operator/process.js'

export const DELAY_MAX_TURNS = TURNS_PER_SECOND
const USUAL_DELAY_TURNS = 3
/** The probabilities of a loss, a long delay and a duplicate. The seed selects one. */
const FAULT_RATES = [0.02, 0.1, 0.3] as const

export interface GossipDatagram {
  readonly source: string
  readonly target: string
  readonly message: GossipMessage
}

export class DatagramNetwork {
  readonly #prng: Prng
  readonly #faultRate: number
  /** By the turn of their arrival. */
  readonly #inFlight = new Map<number, GossipDatagram[]>()
  #turn = 0
  /** If false, no datagram is lost or late. */
  hasFaults = true
  /** If true, every datagram is lost. */
  isDown = false

  constructor(prng: Prng) {
    this.#prng = prng
    this.#faultRate = prng.pick(FAULT_RATES)
  }

  send(datagram: GossipDatagram): void {
    if (this.isDown) return
    const isHit = (): boolean => this.hasFaults && this.#prng.chance(this.#faultRate)
    for (let copies = isHit() ? 2 : 1; copies > 0; copies--) {
      if (isHit()) continue
      const at = this.#turn + 1 + this.#prng.int(isHit() ? DELAY_MAX_TURNS : USUAL_DELAY_TURNS)
      this.#inFlight.set(at, [...(this.#inFlight.get(at) ?? []), datagram])
    }
  }

  turn(): readonly GossipDatagram[] {
    const arrived = this.#inFlight.get(++this.#turn) ?? []
    this.#inFlight.delete(this.#turn)
    return arrived
  }
}
