// Flow control of the single ring: how many messages this processor may send in one token visit, and its shares in the
// token's fcc and backlog (spec: totem 4.10). All arithmetic is unsigned 32-bit with wrap: each processor subtracts
// exactly what it added a rotation ago, and a mistake here starves the others.

import type { OrfToken } from '../../base/wire/generation.js'
import { AdaptiveWindow, visitShare } from './adaptive-window.js'
import type { TotemParameters } from './parameters.js'
import { seqLess } from './sequence.js'
import { SORT_QUEUE_SIZE } from './sort-queue.js'

export type FlowLimits = Pick<TotemParameters, 'windowSize' | 'maxMessages' | 'windowOffer'>

export class FlowControl {
  /** As configured. */
  #windowSize: number
  #maxMessages: number
  /** Messages that this processor sent during the last rotation. */
  #transmitted = 0
  /** Its backlog at the previous visit. */
  #previousBacklog = 0
  #currentBacklog = 0
  /** Agreed on by the members of the present ring; 0 if there is none. */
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
   * Takes effect with the next visit, unless the members have agreed on a window and this node still offers one. The
   * shares in the token stay right: they follow from what was sent.
   */
  setLimits({ windowSize, maxMessages, windowOffer }: FlowLimits): void {
    if (this.#agreedWindow !== 0 && windowOffer !== 0) return
    this.#agreedWindow = 0
    this.#adaptive = undefined
    this.#windowSize = windowSize
    this.#maxMessages = maxMessages
  }

  /**
   * Another ring begins. `agreedWindow`: that of its members, 0 if they have none. It does not count if an
   * administrator has set another one while the ring was formed. Nobody offers less than the default: such a token is
   * forged.
   */
  begin({ windowSize, maxMessages, windowOffer }: FlowLimits, agreedWindow: number, members: number): void {
    this.#agreedWindow = windowOffer === 0 || agreedWindow < windowSize ? 0 : agreedWindow
    this.#adaptive = this.#agreedWindow === 0 ? undefined : new AdaptiveWindow(windowSize, agreedWindow)
    // What each member gets when all of them send: the fcc that a member sees includes its own last visit.
    this.#guaranteed = Math.max(1, Math.floor(windowSize / (members + 1)))
    this.#windowSize = windowSize
    this.#maxMessages = maxMessages
    this.#transmitted = 0
    this.#previousBacklog = 0
    this.#currentBacklog = 0
  }

  /** Messages allowed in this visit, retransmissions included. */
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
    // A backlog whose share of the configured window rounds to 0 is not limited. Its share of a larger window would be
    // one or two messages per visit, and a client beside a flood would wait longer than on a ring of C nodes.
    if (share > 0) room = Math.min(room, this.#shareOf(size, token))
    return Math.min(visitShare(size), Math.max(room, this.#guaranteed))
  }

  /** This processor's part of a window, in proportion to its backlog; 0 stands for no limit. */
  #shareOf(window: number, token: OrfToken): number {
    const total = (token.backlog + this.#currentBacklog - this.#previousBacklog) >>> 0
    return total === 0 ? 0 : Math.floor(((window * this.#previousBacklog) >>> 0) / total)
  }

  /** No new message may be sent while it would push one out of the sort queue that a member could still lack. */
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
