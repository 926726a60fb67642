// Implements `rrp_mode: active`. Packets are sent on all rings, and a token is forwarded once it has arrived on each
// (spec: legacy 13.5). A late token copy increments its ring's problem counter, which decays over time; at the
// threshold, the ring is marked FAULTY. In: outgoing and incoming packets, and the time. Out: the rings to use, ring
// state changes, and each token at least once. Ring recovery is in ring-tests.ts.

import { seqLess } from '../totem/sequence.js'
import type { RingStates } from './ring-states.js'
import type { RingAlgorithm, RingsOutput, RrpParameters } from './types.js'

/** An upper bound on the token length. A longer "token" is passed straight to the node, which rejects it. */
const TOKEN_LENGTH_MAX = 2048
/**
 * A token waits for its other copies for only 1/WAIT_SHARE of rrp_token_expired_timeout. The C engine waits for the
 * full timeout at every node, which makes a four-node ring lose its token.
 */
const WAIT_SHARE = 8
const NEVER = Number.POSITIVE_INFINITY

export class ActiveRings implements RingAlgorithm {
  readonly #states: RingStates
  readonly #output: RingsOutput
  readonly #parameters: RrpParameters
  /** The last token's sequence number, and the bit mask of rings on which it has arrived. */
  #seq = 0xffffffff
  #seen = 0
  /**
   * The bit mask of rings on which the previous token arrived. The current token waits only for copies from those
   * rings.
   */
  #awaited = 0
  /** The first copy of the last new token, while it waits for the others. */
  readonly #waiting = new Uint8Array(TOKEN_LENGTH_MAX)
  #waitingLength = 0
  #waitingFrom = ''
  #waitsUntil = NEVER
  /** The deadline for counting missing token copies, and the rings that have delivered any token since it was set. */
  #evaluatesAt = NEVER
  #heard = 0
  readonly #problems: Uint32Array
  #forgivesAt = NEVER

  constructor(states: RingStates, parameters: RrpParameters, output: RingsOutput) {
    this.#states = states
    this.#parameters = parameters
    this.#output = output
    this.#problems = new Uint32Array(states.rings)
  }

  multicastRings(): number {
    return this.#states.working === 0 ? 1 : this.#states.working
  }

  tokenRings(): number {
    return this.multicastRings()
  }

  receiveToken(now: number, ring: number, seq: number, buf: Uint8Array, off: number, len: number, from: string): void {
    if (len > TOKEN_LENGTH_MAX) {
      this.#output.deliver(now, buf, off, len, from)
      return
    }
    // A token with a lower sequence number is a late copy of an earlier token, or the first token of a new ring.
    // Deliver it, because only the node can tell which.
    if (this.#waitsUntil !== NEVER && seqLess(seq, this.#seq)) {
      this.#output.deliver(now, buf, off, len, from)
      return
    }
    const { working } = this.#states
    const isNew = seqLess(this.#seq, seq)
    if (isNew) {
      this.#awaited = this.#seen
      this.#seen = 0
      if (this.#evaluatesAt === NEVER) {
        this.#evaluatesAt = now + this.#parameters.tokenExpiredTimeoutMs
        this.#heard = 0
      }
    }
    // Record the token's sequence number even if it is lower than the previous one.
    this.#seq = seq
    this.#seen |= 1 << ring
    this.#heard |= 1 << ring
    if ((working & ~this.#heard) === 0) this.#evaluatesAt = NEVER
    if ((working & this.#awaited & ~this.#seen) === 0) {
      this.#waitsUntil = NEVER
      this.#output.deliver(now, buf, off, len, from)
    } else if (isNew || this.#waitsUntil === NEVER) {
      // Hold the token until its other copies arrive or the wait expires. Even one that looks old may be the first
      // token of a new ring, arriving on the only working network.
      for (let i = 0; i < len; i++) this.#waiting[i] = buf[off + i]!
      this.#waitingLength = len
      this.#waitingFrom = from
      this.#waitsUntil = now + this.#parameters.tokenExpiredTimeoutMs / WAIT_SHARE
    }
  }

  receiveOther(now: number, _ring: number, buf: Uint8Array, off: number, len: number, from: string): void {
    this.#output.deliver(now, buf, off, len, from)
  }

  enabled(ring: number): void {
    this.#seen &= ~(1 << ring)
    this.#heard &= ~(1 << ring)
    this.#problems[ring] = 0
  }

  expire(now: number): void {
    if (now >= this.#forgivesAt) this.#forgive(now)
    if (now >= this.#evaluatesAt) this.#evaluate(now)
    if (now >= this.#waitsUntil) {
      this.#waitsUntil = NEVER
      this.#output.deliver(now, this.#waiting, 0, this.#waitingLength, this.#waitingFrom)
    }
  }

  nextDeadline(): number {
    return Math.min(this.#waitsUntil, this.#evaluatesAt, this.#forgivesAt)
  }

  #evaluate(now: number): void {
    this.#evaluatesAt = NEVER
    for (let ring = 0; ring < this.#problems.length; ring++) {
      if ((this.#heard & (1 << ring)) === 0) this.#missed(now, ring)
    }
  }

  #missed(now: number, ring: number): void {
    if (!this.#states.works(ring)) return
    const { problemCountTimeoutMs, problemCountThreshold } = this.#parameters
    const tokenSeq = this.#seq
    const problems = ++this.#problems[ring]!
    if (this.#forgivesAt === NEVER) this.#forgivesAt = now + problemCountTimeoutMs
    this.#states.tell(now, { kind: 'problem', ring, tokenSeq, problems })
    if (problems < problemCountThreshold) return
    this.#forgivesAt = NEVER
    this.#states.tell(now, { kind: 'faulty', ring, tokenSeq })
  }

  #forgive(now: number): void {
    let any = false
    for (let ring = 0; ring < this.#problems.length; ring++) {
      if (this.#problems[ring] === 0 || !this.#states.works(ring)) continue
      any = true
      const problems = --this.#problems[ring]!
      this.#states.tell(now, { kind: 'forgiven', ring, problems })
    }
    this.#forgivesAt = any ? now + this.#parameters.problemCountTimeoutMs : NEVER
  }
}
