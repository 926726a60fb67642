// rrp_mode: passive. Packets take the rings in turn, and a ring on which fewer arrive than on the other is FAULTY
// (spec: legacy 13.4). With one ring this is rrp_mode: none. In: packets to send, packets received. Out: the ring for
// each, verdicts. Must not know: what packets hold, how a ring recovers.

import type { RingStates } from './ring-states.js'
import type { RingAlgorithm, RingsOutput, RrpParameters } from './types.js'

/** From here on counters are made smaller. */
const COUNT_MAX = 2 ** 30 - 1
/**
 * A ring that lags is forgiven one lost packet each time that this number has arrived on it. So a loss of some per cent
 * does not add up to a verdict in the course of hours, as it does in the C engine. It changes nothing for a dead ring.
 */
const ARRIVED_PER_LOSS = 5
/** After a token that was sent again, as many as a ring may lose before it is FAULTY. */
const DOUBLED_TOKENS = 10

export class PassiveRings implements RingAlgorithm {
  readonly #states: RingStates
  readonly #output: RingsOutput
  readonly #tokens: ArrivalCounts
  readonly #mcasts: ArrivalCounts
  readonly #parameters: RrpParameters
  // Rings are advanced before they are used: with two of them, the first packet leaves on ring 1.
  #lastToken = 0
  #lastMcast = 0
  /** The token that arrived last, and whether none has been sent since. */
  #seq = 0xffffffff
  #isNew = false
  /** So many tokens still leave on all rings. */
  #doubled = 0

  constructor(states: RingStates, parameters: RrpParameters, output: RingsOutput) {
    this.#states = states
    this.#parameters = parameters
    this.#output = output
    this.#tokens = new ArrivalCounts(states)
    this.#mcasts = new ArrivalCounts(states)
  }

  multicastRings(): number {
    this.#lastMcast = Math.max(0, this.#states.after(this.#lastMcast))
    return 1 << this.#lastMcast
  }

  /**
   * In turn, too. A token that is sent again may have been lost, and so may the next one: these leave on all rings.
   * Otherwise a dead ring would cost every node a token_retransmit at each visit, and five nodes their membership.
   */
  tokenRings(): number {
    if (!this.#isNew) this.#doubled = DOUBLED_TOKENS
    else if (this.#doubled > 0) this.#doubled--
    this.#isNew = false
    const next = this.#states.after(this.#lastToken)
    // No ring has its turn then: each has to carry as many as the other.
    if (this.#doubled > 0 && next >= 0) return this.#states.working
    if (next >= 0) this.#lastToken = next
    return 1 << this.#lastToken
  }

  receiveToken(now: number, ring: number, seq: number, buf: Uint8Array, off: number, len: number, from: string): void {
    if (seq !== this.#seq) this.#isNew = true
    this.#seq = seq
    this.#output.deliver(now, buf, off, len, from)
    this.#tokens.add(now, ring, this.#parameters.problemCountThreshold)
  }

  receiveOther(now: number, ring: number, buf: Uint8Array, off: number, len: number, from: string): void {
    this.#output.deliver(now, buf, off, len, from)
    this.#mcasts.add(now, ring, this.#parameters.problemCountMcastThreshold)
  }

  /** Every ring starts again, whichever was enabled: the others were ahead of it. */
  enabled(): void {
    this.#tokens.clear()
    this.#mcasts.clear()
  }

  expire(): void {}

  nextDeadline(): number {
    return Number.POSITIVE_INFINITY
  }
}

/** How many packets of one kind have arrived on each ring. */
class ArrivalCounts {
  readonly #states: RingStates
  readonly #counts: Float64Array
  /** Per ring: packets since it began to lag, or since a loss was forgiven. */
  readonly #arrived: Uint32Array

  constructor(states: RingStates) {
    this.#states = states
    this.#counts = new Float64Array(states.rings)
    this.#arrived = new Uint32Array(states.rings)
  }

  add(now: number, ring: number, threshold: number): void {
    const counts = this.#counts
    counts[ring]!++
    let most = this.#most()
    if (counts[ring]! === most) this.#arrived[ring] = 0
    else if (++this.#arrived[ring]! === ARRIVED_PER_LOSS) {
      this.#arrived[ring] = 0
      counts[ring]!++
    }
    if (most > COUNT_MAX) {
      this.#lower()
      most = this.#most()
    }
    for (let other = 0; other < counts.length; other++) {
      if (this.#states.works(other) && most - counts[other]! > threshold) {
        this.#states.tell(now, { kind: 'faulty', ring: other })
      }
    }
  }

  clear(): void {
    this.#counts.fill(0)
    this.#arrived.fill(0)
  }

  #most(): number {
    let most = 0
    for (let ring = 0; ring < this.#counts.length; ring++) most = Math.max(most, this.#counts[ring]!)
    return most
  }

  /** Keeps the differences, except to a ring that is FAULTY and received nothing. */
  #lower(): void {
    const counts = this.#counts
    const least = Math.min(...counts)
    if (least > 0) {
      for (let ring = 0; ring < counts.length; ring++) counts[ring]! -= least
      return
    }
    const working = counts.filter((_, ring) => this.#states.works(ring))
    const leastWorking = Math.min(...working)
    for (let ring = 0; ring < counts.length; ring++) if (this.#states.works(ring)) counts[ring]! -= leastWorking
  }
}
