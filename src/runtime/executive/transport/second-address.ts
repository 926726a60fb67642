// Decides when a node on two redundant rings may use a new address on ring 1. Tokens of wires 1.4 and 2.4 name no
// receiver, so an address that another member still announces would receive that member's tokens. In: the new address,
// the ring's events. Out: the address to bind and announce. Pure.

import { NO_ADDRESS } from '../../../engine/config/addresses.js'
import type { TotemEvent } from '../../../engine/totem/events.js'

/** Announcing forms a new ring. A member that has not yet installed the last one would seem to leave and join. */
export const SETTLE_MS = 1000

export class SecondAddress {
  /** When `take` has to be called. */
  dueAt = Number.POSITIVE_INFINITY
  readonly #addressOf: (nodeId: number) => string | undefined
  readonly #members = new Set<number>()
  #settledAt = Number.POSITIVE_INFINITY
  #bound: string
  #wanted: string

  /** `addressOf`: what a node announces for ring 1. */
  constructor(address: string, addressOf: (nodeId: number) => string | undefined) {
    this.#bound = address
    this.#wanted = address
    this.#addressOf = addressOf
  }

  want(address: string): void {
    this.#wanted = address
    this.#schedule()
  }

  totemEvent(now: number, event: TotemEvent): void {
    if (event.kind === 'gatherEntered') this.#settledAt = Number.POSITIVE_INFINITY
    else if (event.kind === 'membershipFormed') {
      for (const nodeId of event.left) this.#members.delete(nodeId)
      for (const nodeId of event.joined) this.#members.add(nodeId)
      this.#settledAt = now + SETTLE_MS
    } else return
    this.#schedule()
  }

  /** The address to change to, if any. The old one is given up first, so that two nodes can exchange theirs. */
  take(): string | undefined {
    this.dueAt = Number.POSITIVE_INFINITY
    // rule: second-address-is-free
    const isInUse = [...this.#members].some(nodeId => this.#addressOf(nodeId) === this.#wanted)
    const address = isInUse ? NO_ADDRESS : this.#wanted
    if (address === this.#bound) return undefined
    this.#bound = address
    return address
  }

  #schedule(): void {
    this.dueAt = this.#wanted === this.#bound ? Number.POSITIVE_INFINITY : this.#settledAt
  }
}
