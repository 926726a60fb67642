// Implements `rrp_mode: passive`. Packets alternate between the rings, and a ring that delivers too few compared with
// the other is marked FAULTY (spec: legacy 13.4). With one ring, this is `rrp_mode: none`. In: outgoing and incoming
// packets. Out: the ring for each packet, and ring state changes. Ring recovery is in ring-tests.ts.

import type { RingStates } from './ring-states.js'
import type { RingAlgorithm, RingsOutput, RrpParameters } from './types.js'

/** When a ring's count of received packets exceeds this value, the counts of all rings are reduced. */
const COUNT_MAX = 2 ** 30 - 1
/**
 * A lagging ring is credited one lost packet for every this many that arrive on it. A few percent of loss therefore
 * never accumulate into a FAULTY state, as they do over hours in the C engine. A dead ring gets no credit.
 */
const ARRIVED_PER_LOSS = 5
/**
 * The number of tokens sent on all rings after a retransmission. It matches how many a ring may lose before it is
 * FAULTY.
 */
const DOUBLED_TOKENS = 10

export class PassiveRings implements RingAlgorithm {
  readonly #states: RingStates
  readonly #output: RingsOutput
  readonly #tokens: ArrivalCounts
  readonly #mcasts: ArrivalCounts
  readonly #parameters: RrpParameters
  // The rings that carried the last token and the last multicast. They advance before use, so with two rings the first
  // packet is sent on ring 1.
  #lastToken = 0
  #lastMcast = 0
  /** The sequence number of the last token received, and whether it has not been forwarded yet. */
  #seq = 0xffffffff
  #isNew = false
  /** The number of upcoming tokens to send on all rings. */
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
   * Tokens also alternate between rings, but after a retransmission they are sent on all rings for a while. Otherwise a
   * dead ring would cost each node one token_retransmit timeout per rotation, and a five-node ring would lose its
   * token.
   */
  tokenRings(): number {
    if (!this.#isNew) this.#doubled = DOUBLED_TOKENS
    else if (this.#doubled > 0) this.#doubled--
    this.#isNew = false
    const next = this.#states.after(this.#lastToken)
    // Do not advance the rotation, so that both rings carry the same number of tokens.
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

  /** Resets the counters of all rings, because the other rings are ahead of the re-enabled one. */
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
  /** For each ring, the packets received since it started to lag or was last credited for a loss. */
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

  /** Reduces all counters by the same amount. A FAULTY ring that has received nothing stays at 0. */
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
