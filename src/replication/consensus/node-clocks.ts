// The time with which a replica stamps the entries of a versioned log: the median of the nodes' wall clocks. The log's
// time never goes back, so one clock that is a day ahead would otherwise stop it for a day. In: this node's clocks, the
// CLOCK messages of the members, and the log's voters and time. Out: time stamps, and CLOCK messages.

import type { ReplicaContext } from './context.js'
import { type ClockMessage, GroupMessage } from './messages.js'
import type { Term } from './term.js'
import { majorityOf } from './voters.js'

/** Two clocks agree if they differ by at most this. It also covers the usual delay of a reading. */
const AGREEMENT_MS = 1000
/** A change of the local wall clock against the monotonic one, after which the median is computed again. */
const JUMP_MS = 100
/** While its clock is outvoted, a replica asks for readings at this interval, because a late one looks too low. */
const ASK_TICKS = 10
/** Reports are repeated at this interval, because a clock that drifts takes its monotonic clock along. */
const REPEAT_TICKS = 60
/** A clock is known to be behind if it is this far below the log's time or the median. Agreeing clocks never are. */
const BEHIND_MS = 5 * AGREEMENT_MS

export interface LocalClock {
  /** A monotonic clock, in milliseconds. */
  now(): number
  /** Milliseconds since 1970. */
  timeOfDay(): number
  /** Fresh readings have confirmed that this node's wall clock is wrong. It is ahead if `byMs` is positive. */
  outvoted?(byMs: number): void
}

type Context = Pick<ReplicaContext, 'group' | 'kernel' | 'options' | 'send'>

interface Reading {
  /** The wall clock minus the local monotonic clock, so that a reading stays valid. */
  readonly offset: number
  readonly isBehind: boolean
}

export class NodeClocks {
  readonly #context: Context
  readonly #clock: LocalClock
  readonly #readings = new Map<number, Reading>()
  /** The result of the last vote of a majority of the voters. */
  #median: number | undefined
  /** The last median that did not rest on one unproven clock. It decides between an even number of clocks. */
  #agreed: number | undefined
  /** The local offset for which `#errorMs` was computed. */
  #own = 0
  #errorMs = 0
  /** The last report. The others would keep counting a wrong clock that has been corrected. */
  #reported: Reading | undefined
  #silentTicks = 0
  #outvotedTicks = 0

  constructor(context: Context, clock: LocalClock) {
    this.#context = context
    this.#clock = clock
  }

  /** Whole milliseconds since 1970. It is 0, which leaves the log's time unchanged, before the first vote. */
  timeMs(): number {
    const timeOfDay = this.#clock.timeOfDay()
    if (this.#median === undefined || Math.abs(timeOfDay - this.#clock.now() - this.#own) > JUMP_MS) this.#vote()
    if (this.#median === undefined) return 0
    // rule: time-is-median
    const timeMs = timeOfDay - this.#errorMs
    return Math.max(0, Math.round(timeMs))
  }

  /** Each node judges only its own clock: a late reading of a correct clock would look as if it were behind. */
  #ownReading(): Reading {
    const timeOfDay = this.#clock.timeOfDay()
    const offset = timeOfDay - this.#clock.now()
    const loggedMs = this.#context.options.versions?.loggedTimeMs?.() ?? 0
    // rule: clock-behind-loses-tie
    const isBehind = Math.max(loggedMs - timeOfDay, (this.#agreed ?? offset) - offset) > BEHIND_MS
    return { offset, isBehind }
  }

  #vote(): void {
    const { group, kernel, options } = this.#context
    const own = this.#ownReading()
    const present = new Map([...this.#readings].filter(([node]) => group.members.some(({ nodeId }) => nodeId === node)))
    present.set(options.self.nodeId, own)
    const voters = kernel.log.voters.length > 0 ? kernel.log.voters : options.voters
    // Without this rule, if 1 and 2 closed their replicas, 3 would stamp with its wrong clock, and those commands would
    // be committed when they return.
    // rule: clock-vote-needs-majority
    if (voters.filter(node => present.has(node)).length >= majorityOf(voters)) this.#decide([...present.values()])
    const errorMs = own.offset - (this.#median ?? own.offset)
    this.#own = own.offset
    this.#errorMs = Math.abs(errorMs) <= AGREEMENT_MS ? 0 : errorMs
  }

  #decide(clocks: readonly Reading[]): void {
    const agreed =
      clocks.length % 2 === 0 && this.#agreed !== undefined ? [{ offset: this.#agreed, isBehind: false }] : []
    const votes = [...clocks, ...agreed].sort((a, b) => a.offset - b.offset)
    const [lower, upper] = [votes[(votes.length - 1) >> 1]!, votes[votes.length >> 1]!]
    // Of two clocks, the lower one wins unless it is known to be wrong: a time that is behind can catch up.
    const isProven = lower.isBehind && !upper.isBehind
    const median = (isProven ? upper : lower).offset
    this.#median = median
    if (isProven || clocks.filter(({ offset }) => Math.abs(offset - median) <= AGREEMENT_MS).length > 1)
      this.#agreed = median
  }

  report(term: Term, asks = false): void {
    const { options, send } = this.#context
    this.#reported = this.#ownReading()
    this.#silentTicks = 0
    const timeMs = Math.max(0, Math.round(this.#clock.timeOfDay()))
    const { isBehind } = this.#reported
    send({ type: GroupMessage.CLOCK, incarnation: options.self.incarnation, term, timeMs, asks, isBehind })
  }

  hear(nodeId: number, { timeMs, asks, isBehind }: ClockMessage, ring: Term): void {
    if (nodeId === this.#context.options.self.nodeId) return
    this.#readings.set(nodeId, { offset: timeMs - this.#clock.now(), isBehind })
    this.#vote()
    if (asks) this.report(ring)
  }

  /** To be called about once a second. */
  tick(ring: Term): void {
    this.#vote()
    const own = this.#ownReading()
    const { offset, isBehind } = this.#reported ?? own
    const hasChanged = Math.abs(own.offset - offset) > AGREEMENT_MS || own.isBehind !== isBehind
    // rule: clock-reports-repeat
    const isDue = ++this.#silentTicks >= REPEAT_TICKS
    this.#outvotedTicks = this.#errorMs === 0 ? 0 : this.#outvotedTicks + 1
    if (this.#outvotedTicks % ASK_TICKS === 1) this.report(ring, true)
    else if (hasChanged || isDue) this.report(ring)
    if (this.#outvotedTicks === ASK_TICKS) this.#clock.outvoted?.(this.#errorMs)
  }
}
