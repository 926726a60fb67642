// An exact copy of the last token that this node sent. It is retransmitted if there is no evidence that the next node
// received it. The representative of an idle ring also holds the token here.

import {
  type CommitToken,
  createOrfToken,
  type OrfToken,
  PROCESSOR_COUNT_MAX,
  type Processor,
  type WireGeneration,
} from '../../../base/wire/generation.js'
import type { RingEnvironment } from '../environment.js'
import type { RingTimers } from '../timers.js'
import { RingTimer } from '../timers.js'
import type { TotemLower } from '../types.js'

export class TokenCopy {
  /** The next processor of the ring. */
  target: Processor = 0
  isCommitToken = false
  readonly #decoded = createOrfToken()
  readonly #wire: WireGeneration
  readonly #lower: TotemLower
  readonly #bytes: Uint8Array
  readonly #timers: RingTimers
  #length = 0
  /** While the token is held, `#decoded` can be changed, and replaces the bytes when it leaves. */
  #hold: 'none' | 'encoded' | 'decoded' = 'none'

  constructor({ wire, lower, timers }: RingEnvironment) {
    this.#wire = wire
    this.#lower = lower
    this.#timers = timers
    this.#bytes = new Uint8Array(Math.max(wire.maxTokenLength, wire.commitTokenLength(PROCESSOR_COUNT_MAX)))
  }

  get isEmpty(): boolean {
    return this.#length === 0
  }

  /** The token, from `hold` until it is first sent in any way. The caller may change it. */
  get held(): OrfToken | undefined {
    if (this.#hold === 'none') return undefined
    if (this.#hold === 'encoded') this.#decode()
    this.#hold = 'decoded'
    return this.#decoded
  }

  /** Notes that the token that was just written stays here. */
  hold(): void {
    this.#hold = 'encoded'
  }

  #release(): void {
    if (this.#hold === 'decoded') this.write(this.#decoded)
    // rule: sent-token-is-not-lent
    this.#hold = 'none'
  }

  #decode(): void {
    this.#wire.open(this.#bytes, 0, this.#length)
    this.#wire.readToken(this.#bytes, 0, this.#length, this.#decoded)
  }

  write(token: OrfToken): void {
    this.#hold = 'none'
    this.isCommitToken = false
    this.#length = this.#wire.writeToken(token, this.#bytes, 0)
  }

  writeCommitToken(token: CommitToken): void {
    this.#hold = 'none'
    this.isCommitToken = true
    this.#length = this.#wire.writeCommitToken(token, this.#bytes, 0)
  }

  /** Sends the token to the next processor, ending any hold. */
  send(): void {
    this.#timers.cancel(RingTimer.hold)
    this.#release()
    this.#lower.unicast(this.#wire.nodeIdOf(this.target), this.#bytes, 0, this.#length)
  }

  /** Sends the token again. `position` becomes its `repeatedBy`. */
  repeat(position: number): void {
    const wire = this.#wire
    this.#release()
    if (!this.isCommitToken) {
      this.#decode()
      this.#decoded.repeatedBy = position
      this.write(this.#decoded)
    }
    this.#lower.unicast(wire.nodeIdOf(this.target), this.#bytes, 0, this.#length, true)
  }
}
