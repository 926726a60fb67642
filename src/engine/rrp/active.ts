// rrp_mode: active. Packets leave on all rings, and a token is passed on when it has arrived on each (spec: legacy
// 13.5). A copy that does not come in time is a problem of its ring; time forgives problems, too many of them make the
// ring FAULTY. In: packets to send, packets received, the passing of time. Out: rings, verdicts, each token once or
// more. Must not know: what else packets hold, how a ring recovers.

import { seqLess } from '../totem/sequence.js'
import type { RingStates } from './ring-states.js'
import type { RingAlgorithm, RingsOutput, RrpParameters } from './types.js'

/** Longer than any token. Whatever claims to be one and is longer does not wait: the node rejects it. */
const TOKEN_LENGTH_MAX = 2048
/**
 * A token waits for its other copies for this part of the time after which a missing one is a problem. The C engine
 * waits for all of it, at every node and visit: with four nodes, the ring loses its token.
 */
const WAIT_SHARE = 8
const NEVER = Number.POSITIVE_INFINITY

export class ActiveRings implements RingAlgorithm {
  readonly #states: RingStates
  readonly #output: RingsOutput
  readonly #parameters: RrpParameters
  /** The last token: its number, and the rings on which it has arrived. */
  #seq = 0xffffffff
  #seen = 0
  /** Rings on which the token before it arrived: the others are not waited for again. */
  #awaited = 0
  /** The first copy of the last new token, while it waits for the others. */
  readonly #waiting = new Uint8Array(TOKEN_LENGTH_MAX)
  #waitingLength = 0
  #waitingFrom = ''
  #waitsUntil = NEVER
  /** When rings are judged, and those on which any token has arrived since the first copy of one. */
  #judgesAt = NEVER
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
    // A late copy of an earlier token, or the first one of a new ring, which counts from 0: the node can tell.
    if (this.#waitsUntil !== NEVER && seqLess(seq, this.#seq)) {
      this.#output.deliver(now, buf, off, len, from)
      return
    }
    const { working } = this.#states
    const isNew = seqLess(this.#seq, seq)
    if (isNew) {
      this.#awaited = this.#seen
      this.#seen = 0
      if (this.#judgesAt === NEVER) {
        this.#judgesAt = now + this.#parameters.tokenExpiredTimeoutMs
        this.#heard = 0
      }
    }
    // Lower numbers, too.
    this.#seq = seq
    this.#seen |= 1 << ring
    this.#heard |= 1 << ring
    if ((working & ~this.#heard) === 0) this.#judgesAt = NEVER
    if ((working & this.#awaited & ~this.#seen) === 0) {
      this.#waitsUntil = NEVER
      this.#output.deliver(now, buf, off, len, from)
    } else if (isNew || this.#waitsUntil === NEVER) {
      // One that is not new may be the first of a ring, on the only one that works.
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
    if (now >= this.#judgesAt) this.#judge(now)
    if (now >= this.#waitsUntil) {
      this.#waitsUntil = NEVER
      this.#output.deliver(now, this.#waiting, 0, this.#waitingLength, this.#waitingFrom)
    }
  }

  nextDeadline(): number {
    return Math.min(this.#waitsUntil, this.#judgesAt, this.#forgivesAt)
  }

  #judge(now: number): void {
    this.#judgesAt = NEVER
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
