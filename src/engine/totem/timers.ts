// The timers of the single ring: a table of deadlines (spec: totem 4.14). The driver asks for the earliest one and
// calls back when it has passed. No clock is read here.

import type { TotemParameters } from './parameters.js'

/** The number of merge detects sent to absent nodes per membership round (see `roundMs`). */
const CALLS_PER_ROUND = 4
/** The same if an absent node waits for a call. It then notices a repaired path as soon as a C daemon does. */
const AWAITED_CALLS_PER_ROUND = 16

/** Indexes into the table of deadlines. A token visit sets eight timers, and names would need a lookup for each. */
export const RingTimer = {
  token: 0,
  tokenWarning: 1,
  tokenRetransmit: 2,
  repeat: 3,
  hold: 4,
  join: 5,
  sendJoin: 6,
  consensus: 7,
  merge: 8,
  call: 9,
  pause: 10,
  heartbeat: 11,
  probe: 12,
  examine: 13,
  probeMissed: 14,
  stall: 15,
  probation: 16,
  rollCall: 17,
  fastPath: 18,
} as const
export type RingTimer = (typeof RingTimer)[keyof typeof RingTimer]

const NEVER = Number.POSITIVE_INFINITY

export class TimerTable {
  readonly #deadlines = new Float64Array(Object.keys(RingTimer).length).fill(NEVER)
  /** The index of the timer that is due first, or -1 if a deadline has changed since the last search. */
  #first = 0

  /** (Re)starts a timer: it is due at `deadline` (ms). */
  start(timer: RingTimer, deadline: number): void {
    this.#deadlines[timer] = deadline
    this.#first = -1
  }

  cancel(timer: RingTimer): void {
    this.start(timer, NEVER)
  }

  isRunning(timer: RingTimer): boolean {
    return this.#deadlines[timer] !== NEVER
  }

  /** Time until the timer is due, ms; Infinity if it does not run. */
  remaining(timer: RingTimer, now: number): number {
    return this.#deadlines[timer]! - now
  }

  cancelAll(): void {
    this.#deadlines.fill(NEVER)
  }

  /** The earliest deadline, Infinity when no timer runs. */
  next(): number {
    const deadlines = this.#deadlines
    if (this.#first < 0) {
      let earliest = NEVER
      this.#first = 0
      for (let i = 0, count = deadlines.length; i < count; i++) {
        const deadline = deadlines[i]!
        if (deadline < earliest) {
          earliest = deadline
          this.#first = i
        }
      }
    }
    return deadlines[this.#first]!
  }

  /** Takes the timer that is due first, or null when none is due at `now`. A timer taken is no longer running. */
  takeDue(now: number): RingTimer | null {
    const deadline = this.next()
    if (deadline > now || deadline === NEVER) return null
    const due = this.#first as RingTimer
    this.cancel(due)
    return due
  }
}

/** The start of a wait that is not running. */
export const NOT_WAITING = Number.POSITIVE_INFINITY

/**
 * The ring's timers and their configured intervals. Every interval starts at `now`, the time of the driver's current
 * call.
 */
export class RingTimers extends TimerTable {
  /** The time of the driver's current call, in ms. */
  now = 0
  parameters: TotemParameters

  constructor(parameters: TotemParameters) {
    super()
    this.parameters = parameters
  }

  startIn(timer: RingTimer, ms: number): void {
    this.start(timer, this.now + ms)
  }

  /** Starts the token timeout, after which the ring is abandoned unless a token has arrived. */
  startToken(): void {
    this.startIn(RingTimer.token, this.parameters.tokenTimeoutMs)
    this.startTokenWarning()
  }

  startTokenWarning(): void {
    const { tokenWarningMs } = this.parameters
    if (tokenWarningMs > 0) this.startIn(RingTimer.tokenWarning, tokenWarningMs)
    else this.cancel(RingTimer.tokenWarning)
  }

  startTokenRetransmit(): void {
    this.startIn(RingTimer.tokenRetransmit, this.parameters.tokenRetransmitMs)
  }

  startPause(): void {
    this.startIn(RingTimer.pause, this.parameters.tokenTimeoutMs / 5)
  }

  startCall(isAwaited: boolean): void {
    this.startIn(RingTimer.call, this.roundMs / (isAwaited ? AWAITED_CALLS_PER_ROUND : CALLS_PER_ROUND))
  }

  /** The duration of one membership round: the token timeout plus the consensus timeout. */
  get roundMs(): number {
    return this.parameters.tokenTimeoutMs + this.parameters.consensusMs
  }
}
