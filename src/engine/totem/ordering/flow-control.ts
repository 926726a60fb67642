// Flow control of the single ring: how many messages this processor may send in one token visit, and its shares in the
// token's fcc and backlog (spec: totem 4.10). All arithmetic is unsigned 32-bit with wrap: each processor subtracts
// exactly what it added a rotation ago, and a mistake here starves the others.

import type { OrfToken } from '../../../base/wire/generation.js'
import type { TotemParameters } from '../parameters.js'
import { seqLess } from '../sequence.js'
import { AdaptiveWindow, visitShare } from './adaptive-window.js'
import { SORT_QUEUE_SIZE } from './sort-queue.js'

export type FlowLimits = Pick<TotemParameters, 'windowSize' | 'maxMessages' | 'windowOffer'>

export class FlowControl {
  /** The configured window_size and max_messages. */
  #windowSize: number
  #maxMessages: number
  /** Messages that this processor sent during the last rotation. */
  #transmitted = 0
  /** This processor's backlog at the previous token visit. */
  #previousBacklog = 0
  #currentBacklog = 0
  /** The window that the members of the current ring agreed on, or 0 if there is none. */
  #agreedWindow = 0
  #adaptive: AdaptiveWindow | undefined
  /** Messages per visit that this processor may send even if the others use a larger part of the agreed window. */
  #guaranteed = 0

  constructor(limits: FlowLimits) {
    this.#windowSize = limits.windowSize
    this.#maxMessages = limits.maxMessages
  }

  /** The part of the agreed window that is in use; undefined if the ring has not agreed on one. */
  get adaptive(): AdaptiveWindow | undefined {
    return this.#adaptive
  }

  /**
   * Changes the limits from the next token visit, unless the ring has an agreed window and this node still offers one.
   * The counts in the token stay correct, because they are based on what was actually sent.
   */
  setLimits({ windowSize, maxMessages, windowOffer }: FlowLimits): void {
    if (this.#agreedWindow !== 0 && windowOffer !== 0) return
    this.#agreedWindow = 0
    this.#adaptive = undefined
    this.#windowSize = windowSize
    this.#maxMessages = maxMessages
  }

  /**
   * Resets flow control for a new ring. `agreedWindow` is its members' agreed window, or 0. It is ignored if an
   * administrator configured a window while the ring was forming, or if it is below the default, which only a forged
   * token can cause.
   */
  begin({ windowSize, maxMessages, windowOffer }: FlowLimits, agreedWindow: number, members: number): void {
    this.#agreedWindow = windowOffer === 0 || agreedWindow < windowSize ? 0 : agreedWindow
    this.#adaptive = this.#agreedWindow === 0 ? undefined : new AdaptiveWindow(windowSize, agreedWindow)
    // Guarantee each member an equal share of the configured window. The token's message count (fcc) includes the
    // member's own last visit, hence the + 1.
    this.#guaranteed = Math.max(1, Math.floor(windowSize / (members + 1)))
    this.#windowSize = windowSize
    this.#maxMessages = maxMessages
    this.#transmitted = 0
    this.#previousBacklog = 0
    this.#currentBacklog = 0
  }

  /** Returns the number of messages allowed in this token visit, including retransmissions. */
  allowance(token: OrfToken, backlog: number): number {
    this.#currentBacklog = backlog
    let allowed = this.#fairAllowance(token)
    const window = ((this.#agreedWindow || this.#windowSize) - token.fcc) >>> 0
    // rule: window-limit
    if (allowed > window) allowed = window
    return allowed
  }

  #fairAllowance(token: OrfToken): number {
    const share = this.#shareOf(this.#windowSize, token)
    if (this.#adaptive === undefined) return share > 0 ? Math.min(this.#maxMessages, share) : this.#maxMessages
    const { size } = this.#adaptive
    let room = size - token.fcc
    // Do not limit a sender whose backlog is so small that its share of the configured window rounds to 0. Its share of
    // a larger window would be one or two messages per visit, so a client that competes with a heavy sender would wait
    // longer than on a ring of C nodes.
    if (share > 0) room = Math.min(room, this.#shareOf(size, token))
    return Math.min(visitShare(size), Math.max(room, this.#guaranteed))
  }

  /** Returns this processor's share of a window, in proportion to its backlog; 0 means no limit. */
  #shareOf(window: number, token: OrfToken): number {
    const total = (token.backlog + this.#currentBacklog - this.#previousBacklog) >>> 0
    return total === 0 ? 0 : Math.floor(((window * this.#previousBacklog) >>> 0) / total)
  }

  /**
   * Returns 0 if sending could overflow the sort queue and evict a message that a member may still lack, or else
   * `allowed`.
   */
  limitToWindow(allowed: number, lastReleased: number, token: OrfToken): number {
    const limit = (lastReleased + SORT_QUEUE_SIZE - allowed - (this.#agreedWindow || this.#windowSize)) >>> 0
    return seqLess(limit, token.seq) ? 0 : allowed
  }

  /** Accounts for `sent` messages (retransmitted and new) in the token. */
  account(token: OrfToken, sent: number): void {
    token.fcc = (token.fcc + sent - this.#transmitted) >>> 0
    token.backlog = (token.backlog + this.#currentBacklog - this.#previousBacklog) >>> 0
    this.#transmitted = sent
    this.#previousBacklog = this.#currentBacklog
  }
}
