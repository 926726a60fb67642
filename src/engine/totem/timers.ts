// The timers of the single ring: a table of deadlines (spec: totem 4.14). The driver asks for the earliest one and
// calls back when it has passed. No clock is read here.

import type { TotemParameters } from './parameters.js'

/** The number of merge detects sent to absent nodes per membership round (see `roundMs`). */
const CALLS_PER_ROUND = 4

export const TIMER_NAMES = [
  'token',
  'tokenWarning',
  'tokenRetransmit',
  'hold',
  'join',
  'sendJoin',
  'consensus',
  'merge',
  'call',
  'pause',
  'heartbeat',
  'probe',
  'examine',
] as const
export type TimerName = (typeof TIMER_NAMES)[number]

export class TimerTable {
  readonly #deadlines: Record<TimerName, number>

  constructor() {
    this.#deadlines = Object.fromEntries(TIMER_NAMES.map(name => [name, Number.POSITIVE_INFINITY])) as Record<
      TimerName,
      number
    >
  }

  /** (Re)starts a timer: it is due at `deadline` (ms). */
  start(name: TimerName, deadline: number): void {
    this.#deadlines[name] = deadline
  }

  cancel(name: TimerName): void {
    this.#deadlines[name] = Number.POSITIVE_INFINITY
  }

  isRunning(name: TimerName): boolean {
    return this.#deadlines[name] !== Number.POSITIVE_INFINITY
  }

  /** Time until the timer is due, ms; Infinity if it does not run. */
  remaining(name: TimerName, now: number): number {
    return this.#deadlines[name] - now
  }

  cancelAll(): void {
    for (const name of TIMER_NAMES) this.cancel(name)
  }

  /** The earliest deadline, Infinity when no timer runs. */
  next(): number {
    let earliest = Number.POSITIVE_INFINITY
    for (let i = 0; i < TIMER_NAMES.length; i++) {
      const deadline = this.#deadlines[TIMER_NAMES[i] as TimerName]
      if (deadline < earliest) earliest = deadline
    }
    return earliest
  }

  /** Takes the timer that is due first, or null when none is due at `now`. A timer taken is no longer running. */
  takeDue(now: number): TimerName | null {
    let due: TimerName | null = null
    let earliest = Number.POSITIVE_INFINITY
    for (let i = 0; i < TIMER_NAMES.length; i++) {
      const name = TIMER_NAMES[i] as TimerName
      const deadline = this.#deadlines[name]
      if (deadline <= now && deadline < earliest) {
        earliest = deadline
        due = name
      }
    }
    if (due !== null) this.#deadlines[due] = Number.POSITIVE_INFINITY
    return due
  }
}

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

  startIn(name: TimerName, ms: number): void {
    this.start(name, this.now + ms)
  }

  /** Starts the token timeout, after which the ring is abandoned unless a token has arrived. */
  startToken(): void {
    this.startIn('token', this.parameters.tokenTimeoutMs)
    this.startTokenWarning()
  }

  startTokenWarning(): void {
    const { tokenWarningMs } = this.parameters
    if (tokenWarningMs > 0) this.startIn('tokenWarning', tokenWarningMs)
    else this.cancel('tokenWarning')
  }

  startTokenRetransmit(): void {
    this.startIn('tokenRetransmit', this.parameters.tokenRetransmitMs)
  }

  startPause(): void {
    this.startIn('pause', this.parameters.tokenTimeoutMs / 5)
  }

  startCall(): void {
    this.startIn('call', this.roundMs / CALLS_PER_ROUND)
  }

  /** The duration of one membership round: the token timeout plus the consensus timeout. */
  get roundMs(): number {
    return this.parameters.tokenTimeoutMs + this.parameters.consensusMs
  }
}
