// Decides in each rotation whether the ring uses the fast path, and whether it parks the token at once. In: tokens, and
// the ring's load. Out: the token's flags and count.
//
// Each willing member adds 1 to the count. If the representative gets back the number of members, it sets ON. A C
// daemon, an older release, a busy node and one that has seen a lost token add nothing, so each of them leaves the ring
// with the ordinary protocol.

import type { OrfToken } from '../../../../base/wire/generation.js'
import { VISITS_AFTER_LOSS } from '../token-hold.js'
import type { FastPathContext } from './context.js'
import { LOAN_DELAYS, RingLoad } from './load.js'
import { COUNT_SHIFT, fieldAt, ON_FLAG, WILL_PARK_FLAG } from './token-fields.js'

/** In a larger ring, the acknowledgements of one message are a burst that a small receive buffer may drop. */
export const FAST_PATH_MEMBERS_MAX = 64
/** Members that have not installed the ring yet still use the token's field. */
const SETTLING_VISITS = 2

export class Agreement {
  /** True if all members, this one included, were willing when the token last passed them. */
  isOn = false
  readonly load: RingLoad
  readonly #context: FastPathContext
  readonly #pause = new LossPause()
  #visits = 0
  #isCounted = false
  /**
   * True if the token leaves with ON. The representative sets it one rotation before it relies on it, so that the
   * others have a timer for a lost announcement.
   */
  #passesOn = false
  /** True if a member has asked for a rotation since the last visit. */
  #isRotationWanted = false

  constructor(context: FastPathContext) {
    this.#context = context
    this.load = new RingLoad(context)
  }

  ringInstalled(): void {
    this.isOn = false
    this.#visits = 0
    this.#pause.ringInstalled()
    this.load.ringInstalled()
  }

  /** Starts a visit. `lostHop` is the token's `repeatedBy`. */
  tokenCame(lostHop: number): void {
    const { timers, event } = this.#context.environment
    this.#pause.tokenCame(timers.now, lostHop)
    if (this.isOn && lostHop !== 0) event({ kind: 'fastPathPaused' })
  }

  rotationWanted(): void {
    this.#isRotationWanted = true
  }

  /** Call this when the visit's frames are queued. `flags` are the fast path's bits of the token. */
  decide(flags: number): void {
    const { members, position } = this.#context
    const count = fieldAt(flags, COUNT_SHIFT)
    this.#visits++
    // rule: every-member-is-counted
    this.#isCounted = this.#isWilling && (position === 0 ? this.#visits > SETTLING_VISITS : count === position)
    // rule: all-members-agree-to-fast-path
    this.#passesOn = this.#isCounted && (position === 0 ? count === members.length : (flags & ON_FLAG) !== 0)
    this.isOn = this.#passesOn && (flags & ON_FLAG) !== 0
  }

  get #isWilling(): boolean {
    const { environment, ordering, members } = this.#context
    const { usesFastPath, parksToken } = environment.timers.parameters
    if (!usesFastPath || !parksToken || members.length < 2 || members.length > FAST_PATH_MEMBERS_MAX) return false
    const { hold, history, repeats, outbox, forwarding } = ordering
    // The fallback would keep the token at full speed, and a member would reach `fail_recv_const` within seconds.
    // rule: lasting-gap-ends-fast-path
    if (history.stuckVisits >= repeats.graceVisits) return false
    // rule: lost-token-pauses-fast-path
    if (this.#pause.isActive(environment.timers.now)) return false
    return hold.isParkingAgreed && !outbox.isTransitional && !forwarding.isActive && !this.load.isBusy
  }

  /** Writes the token's fields when the visit's frames are sent, and parks the token if the ring is idle. */
  conclude(token: OrfToken, flags: number): void {
    const { members, position, ordering } = this.#context
    const { hold, log, outbox } = ordering
    const isComplete = log.aru === token.seq && token.retransmitCount === 0
    // rule: member-vetoes-parking
    const isIdle = this.isOn && isComplete && outbox.waiting === 0 && !this.#isRotationWanted
    const parks = isIdle && (flags & WILL_PARK_FLAG) !== 0
    // After a rotation with ON, the messages without acknowledgements are safe by the end of the next one.
    const announces = isIdle && position === 0 && token.fcc * LOAN_DELAYS < members.length
    this.#isRotationWanted = false
    hold.parksAtOnce = this.isOn
    if (this.#isCounted) token.retransFlag |= (position + 1) << COUNT_SHIFT
    if (this.#passesOn) token.retransFlag |= ON_FLAG
    if (parks || announces) token.retransFlag |= WILL_PARK_FLAG
    if (parks) hold.park(position === 0)
  }
}

// Decides how long lost tokens keep the fast path off. In: each token visit, with the hop on which that token was lost.
// Out: whether the pause lasts. The members need not agree on that: the fast path returns when the last one is willing.
//
// The fast path leaves one rotation per `hold`, which is too few to locate a lossy link. So each loss adds to a count
// of visits for its hop. A single loss pauses the fast path only briefly. If a hop loses another token before its count
// has run out, the pause lasts as long as the count, which on a lossy hop grows faster than it runs out.

/** A hop that loses 0.5 % of its tokens, the least that is reported to the operator, loses one in this many visits. */
export const PAUSE_VISITS = 200
/** The longest pause after a single loss. An idle ring takes minutes for its visits. */
export const SINGLE_LOSS_MS = 2000

class LossPause {
  #visits = 0
  /** For each hop that has lost a token, the visit at which its count runs out. */
  readonly #hopEnds = new Map<number, number>()
  #repeatedEnd = 0
  #singleEnd = 0
  #singleUntil = 0

  isActive(now: number): boolean {
    if (this.#visits < this.#repeatedEnd) return true
    // rule: single-loss-pauses-briefly
    return this.#visits < this.#singleEnd && now < this.#singleUntil
  }

  ringInstalled(): void {
    this.#hopEnds.clear()
    this.#repeatedEnd = 0
    this.#singleEnd = 0
  }

  /** `lostHop` is the token's `repeatedBy`, which is 0 without a loss. */
  tokenCame(now: number, lostHop: number): void {
    const visits = ++this.#visits
    if (lostHop === 0) return
    // rule: repeated-loss-extends-pause
    const start = Math.max(visits, this.#hopEnds.get(lostHop) ?? 0)
    const end = Math.min(start + PAUSE_VISITS, visits + VISITS_AFTER_LOSS)
    this.#hopEnds.set(lostHop, end)
    if (start > visits) this.#repeatedEnd = Math.max(this.#repeatedEnd, end)
    else {
      this.#singleEnd = end
      this.#singleUntil = now + SINGLE_LOSS_MS
    }
  }
}
