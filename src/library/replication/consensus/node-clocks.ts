// The time with which a replica stamps the entries of a versioned log: the median of the nodes' wall clocks. The log's
// time never goes back, so one clock that is a day ahead would otherwise stop it for a day. In: this node's clocks, and
// the CLOCK messages of the members. Out: time stamps, and CLOCK messages. It knows nothing of the log.

import type { ReplicaContext } from './context.js'
import { type ClockMessage, GroupMessage } from './messages.js'
import type { Term } from './term.js'

/** Two clocks agree if they differ by at most this. It also covers the usual delay of a reading. */
const AGREEMENT_MS = 1000
/** A change of the local wall clock against the monotonic one, after which the median is computed again. */
const JUMP_MS = 100
/** While its clock is outvoted, a replica asks for readings at this interval, because a late one looks too low. */
const ASK_TICKS = 10

export interface LocalClock {
  /** A monotonic clock, in milliseconds. */
  now(): number
  /** Milliseconds since 1970. */
  timeOfDay(): number
  /** Fresh readings have confirmed that this node's wall clock is wrong. It is ahead if `byMs` is positive. */
  outvoted?(byMs: number): void
}

type Context = Pick<ReplicaContext, 'group' | 'options' | 'send'>

export class NodeClocks {
  readonly #context: Context
  readonly #clock: LocalClock
  /** Each wall clock is kept as its offset from the local monotonic clock, so a reading stays valid. */
  readonly #offsets = new Map<number, number>()
  /** The last offset on which two nodes have agreed. It decides between an even number of clocks. */
  #agreed: number | undefined
  /** The local offset for which `#errorMs` was computed. */
  #own: number | undefined
  #errorMs = 0
  /** The local offset at the last report. The others would keep counting a wrong clock that has been corrected. */
  #reported: number | undefined
  #outvotedTicks = 0

  constructor(context: Context, clock: LocalClock) {
    this.#context = context
    this.#clock = clock
  }

  /** Whole milliseconds since 1970. */
  timeMs(): number {
    const timeOfDay = this.#clock.timeOfDay()
    const own = timeOfDay - this.#clock.now()
    if (this.#own === undefined || Math.abs(own - this.#own) > JUMP_MS) this.#vote(own)
    // rule: time-is-median
    const timeMs = timeOfDay - this.#errorMs
    return Math.max(0, Math.round(timeMs))
  }

  #vote(own: number): void {
    const { group } = this.#context
    const others = [...this.#offsets].filter(([node]) => group.members.some(({ nodeId }) => nodeId === node))
    const clocks = [own, ...others.map(([, offset]) => offset)]
    const votes = clocks.length % 2 === 0 && this.#agreed !== undefined ? [...clocks, this.#agreed] : clocks
    // Of two clocks, the lower one wins: a time that is behind can catch up.
    const median = votes.toSorted((a, b) => a - b)[(votes.length - 1) >> 1]!
    const agrees = (offset: number): boolean => Math.abs(offset - median) <= AGREEMENT_MS
    if (clocks.filter(agrees).length > 1) this.#agreed = median
    this.#own = own
    this.#errorMs = agrees(own) ? 0 : own - median
  }

  report(term: Term, asks = false): void {
    const { options, send } = this.#context
    const timeOfDay = this.#clock.timeOfDay()
    const timeMs = Math.max(0, Math.round(timeOfDay))
    this.#reported = timeOfDay - this.#clock.now()
    send({ type: GroupMessage.CLOCK, incarnation: options.self.incarnation, term, timeMs, asks })
  }

  hear(nodeId: number, { timeMs, asks }: ClockMessage, ring: Term): void {
    if (nodeId === this.#context.options.self.nodeId) return
    this.#offsets.set(nodeId, timeMs - this.#clock.now())
    this.#vote(this.#clock.timeOfDay() - this.#clock.now())
    if (asks) this.report(ring)
  }

  /** To be called about once a second. Nothing is sent while this node's clock runs evenly, and is not outvoted. */
  tick(ring: Term): void {
    const own = this.#clock.timeOfDay() - this.#clock.now()
    this.#vote(own)
    this.#outvotedTicks = this.#errorMs === 0 ? 0 : this.#outvotedTicks + 1
    if (this.#outvotedTicks % ASK_TICKS === 1) this.report(ring, true)
    else if (Math.abs(own - (this.#reported ?? own)) > AGREEMENT_MS) this.report(ring)
    if (this.#outvotedTicks === ASK_TICKS) this.#clock.outvoted?.(this.#errorMs)
  }
}
