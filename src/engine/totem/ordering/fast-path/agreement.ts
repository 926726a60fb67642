// Decides in each rotation whether the ring uses the fast path, and whether it parks the token at once. In: tokens, and
// the ring's load. Out: the token's flags and count.
//
// Each willing member adds 1 to the count. If the representative gets back the number of members, it sets ON. A C
// daemon, an older release, a busy node and one that has seen a lost token add nothing, so each of them leaves the ring
// with the ordinary protocol.

import type { OrfToken } from '../../../../base/wire/generation.js'
import type { FastPathContext } from './context.js'
import { LOAN_DELAYS, RingLoad } from './load.js'
import { LossPause } from './loss-pause.js'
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
  /** True if the token leaves with ON. The representative sets it one rotation before it relies on it. */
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
