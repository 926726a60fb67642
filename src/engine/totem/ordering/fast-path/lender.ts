// The representative's side of a token loan. While it holds the token, it lets one member at a time number messages.
// In: requests, and the frames that end loans. Out: loans, and the `seq` and the borrower of the held token.
//
// A loan does not count as a token visit, and the token stays here. It can leave at any time: it then names the
// borrower, and no other member numbers a message until the token has reached that one.

import { type OrfToken, Probe } from '../../../../base/wire/generation.js'
import { seqLess } from '../../sequence.js'
import type { FastPathContext } from './context.js'
import { LIGHT_FRAMES_MAX } from './load.js'
import { BORROWER_BITS, BORROWER_SHIFT, fieldAt } from './token-fields.js'

/** Only rotations free frames, and `hold` can be long. */
export const LENT_FRAMES_MAX = 1024
/** A member that waits for its turn loses this many message delays to each loan before it. */
const TURN_DELAYS = 2

export class Lender {
  readonly #context: FastPathContext
  readonly #borrow: (token: OrfToken) => void
  /** By position, oldest first: the `tokenSeq` with which the token last left each member that asks. */
  readonly #requests = new Map<number, number>()
  #lentFrames = 0

  /** `borrow` sends this node's own frames with the held token. */
  constructor(context: FastPathContext, borrow: (token: OrfToken) => void) {
    this.#context = context
    this.#borrow = borrow
  }

  /** Call this at the end of each visit. Requests that have overtaken the token are kept if it stays here. */
  tokenPassed(isHeld: boolean): void {
    this.#lentFrames = 0
    if (!isHeld && this.#requests.size > 0) this.#requests.clear()
  }

  requestCame(position: number, tokenSeq: number): void {
    const held = this.#context.ordering.copy.held
    if (position !== 0 && held !== undefined && fieldAt(held.retransFlag, BORROWER_SHIFT) === position) return
    const earlier = this.#requests.get(position)
    if (earlier === undefined || seqLess(earlier, tokenSeq)) this.#requests.set(position, tokenSeq)
  }

  /** A member has sent the last frame of a light send. Only the borrower can have a number above the token's. */
  lastFrameCame(seq: number): void {
    const held = this.#context.ordering.copy.held
    if (held === undefined) return
    const frames = (seq - held.seq) >>> 0
    // Otherwise a duplicate of an old frame would end the loan of 4, and 5 would get the same number.
    // rule: old-frame-ends-no-loan
    if (frames === 0 || frames > LIGHT_FRAMES_MAX) return
    this.#lentFrames += frames
    held.seq = seq
    held.retransFlag &= ~BORROWER_BITS
  }

  /** Makes the next loan, if the token is here and free. Unless the fast path is on, requests release the token. */
  serve(isOn: boolean): void {
    if (this.#requests.size === 0) return
    const context = this.#context
    const { members, ordering } = context
    for (const [position, tokenSeq] of this.#requests) {
      const { held } = ordering.copy
      // rule: one-loan-at-a-time
      if (held === undefined || !ordering.hold.isHeld || (held.retransFlag & BORROWER_BITS) !== 0) return
      const isCrowded = this.#requests.size * TURN_DELAYS > members.length
      // Each loan takes two delays, where a rotation needs one for each writer. Loans free no frames either, so a long
      // `hold` would fill the receive window.
      // rule: loans-give-way-to-rotation
      if (!isOn || isCrowded || this.#lentFrames >= LENT_FRAMES_MAX) {
        this.#requests.clear()
        context.cancelHold()
        return
      }
      this.#requests.delete(position)
      // The token has visited this member since it asked.
      if (tokenSeq !== (held.tokenSeq - ((members.length - position) % members.length)) >>> 0) continue
      // The members before a borrower cannot send in the next rotation, so it must not count as idle.
      ordering.hold.cancel()
      if (position === 0) {
        const { seq } = held
        this.#borrow(held)
        this.#lentFrames += (held.seq - seq) >>> 0
      } else {
        // rule: token-names-borrower
        held.retransFlag |= position << BORROWER_SHIFT
        context.send(position, Probe.tokenLoan, [tokenSeq, held.seq])
      }
    }
  }
}
