// The timer for direct reports of storage, which may be lost. It adapts to the disks of the other replicas, as the
// retransmission timer of TCP adapts to a network (RFC 6298). In: the start and end of each wait. Out: a timeout.

import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Timers } from '../connection/core/timers.js'
import type { ReportTimer } from './machine/types.js'

/** The timeout while all disks are equally fast. It covers the usual pauses of an event loop. */
export const REPORT_TIMEOUT_MS = 25
/** After this time, the replicas have reported in order anyway. */
export const REPORT_TIMEOUT_MAX_MS = 1000

export class AdaptiveReportTimer implements ReportTimer {
  readonly #timers: Timers
  #meanMs = 0
  #deviationMs = 0
  #startedAt = 0
  #timedOut: (() => void) | undefined
  /** A timer is never cancelled, so a series of short waits shares one. */
  #isRunning = false

  constructor(timers: Timers) {
    this.#timers = timers
  }

  start(timedOut: () => void): void {
    this.#timedOut = timedOut
    this.#startedAt = this.#timers.now()
    if (!this.#isRunning) this.#run(this.#timeoutMs)
  }

  stop(hasArrived: boolean): void {
    this.#timedOut = undefined
    // After a loss, the wait includes the timeout, which would then grow with each further loss.
    // rule: lost-report-is-no-sample
    if (!hasArrived) return
    const errorMs = Math.min(this.#timers.now() - this.#startedAt, REPORT_TIMEOUT_MAX_MS) - this.#meanMs
    this.#meanMs += errorMs / 8
    this.#deviationMs += (Math.abs(errorMs) - this.#deviationMs) / 4
  }

  get #timeoutMs(): number {
    // rule: report-timeout-adapts
    return Math.min(REPORT_TIMEOUT_MS + this.#meanMs + 4 * this.#deviationMs, REPORT_TIMEOUT_MAX_MS)
  }

  #run(ms: number): void {
    this.#isRunning = true
    this.#timers.after(Math.ceil(ms), this.#expired).unref()
  }

  readonly #expired = async (): Promise<void> => {
    // After a busy period, reports may be waiting to be read.
    if (this.#timedOut !== undefined && this.#leftMs <= 0) await nextTurn()
    this.#isRunning = false
    const timedOut = this.#timedOut
    if (timedOut === undefined) return
    if (this.#leftMs > 0) this.#run(this.#leftMs)
    else {
      this.#timedOut = undefined
      timedOut()
    }
  }

  get #leftMs(): number {
    return this.#startedAt + this.#timeoutMs - this.#timers.now()
  }
}
