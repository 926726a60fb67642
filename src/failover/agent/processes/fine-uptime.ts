// The clock of leases. It must be fine, agree between the processes of a host, and count a suspension. The uptime may
// have only whole seconds, and the monotonic clock may stop in a suspension. In: both. Out: their combination.
//
// The difference between the two is constant while the host runs. Each reading of the uptime gives a lower bound for
// it, which is exact just after a tick. So every process that has watched one tick knows the same difference.

import type { HostTime } from '../host/host.js'

const MS_PER_SECOND = 1000
const POLL_MS = 5
/** Long enough to include one tick. */
const WATCH_MS = 1100
/** A larger step of one clock against another may be a suspension. */
const STEP_MS = 20
/** An uptime that lags by less is taken for the monotonic clock, rounded down. Then no process must await a tick. */
const SAME_CLOCK_MS = 1500
/** Their monotonic clock suffices. The uptime follows the wall clock on macOS, and wraps around on illumos. */
const MONOTONIC_PLATFORMS: readonly NodeJS.Platform[] = ['darwin', 'sunos']

export interface UptimeSources extends Pick<HostTime, 'monotonicNs' | 'timeOfDayMs' | 'setTimeout'> {
  readonly platform: NodeJS.Platform
  uptimeSeconds(): number
}

export class FineUptime {
  readonly #sources: UptimeSources
  /** The best lower bound for the uptime minus the monotonic clock. */
  #offsetMs = Number.NEGATIVE_INFINITY
  #wallOffsetMs = 0
  #hasFractions = false
  #watchUntil = 0
  #isPolling = false

  constructor(sources: UptimeSources) {
    this.#sources = sources
  }

  nowMs(): number {
    if (MONOTONIC_PLATFORMS.includes(this.#sources.platform)) return this.#monotonicMs()
    // In this order, a pause between the two readings only lowers the bound.
    const seconds = this.#sources.uptimeSeconds()
    const monotonicMs = this.#monotonicMs()
    const boundMs = seconds * MS_PER_SECOND - monotonicMs
    if (!Number.isInteger(seconds)) {
      this.#hasFractions = true
      this.#offsetMs = boundMs
      return seconds * MS_PER_SECOND
    }
    // Even Linux reports whole seconds while it cannot open /proc/uptime.
    if (!this.#hasFractions) this.#watchForTick(monotonicMs, boundMs)
    this.#offsetMs = Math.max(this.#offsetMs, boundMs)
    const isSameClock = !this.#hasFractions && this.#offsetMs < 0 && this.#offsetMs > -SAME_CLOCK_MS
    return monotonicMs + (isSameClock ? 0 : this.#offsetMs)
  }

  #monotonicMs(): number {
    return Number(this.#sources.monotonicNs()) / 1e6
  }

  /** Polls after the start, and after a possible suspension. The wall clock reveals one of less than a second. */
  #watchForTick(monotonicMs: number, boundMs: number): void {
    const wallOffsetMs = this.#sources.timeOfDayMs() - monotonicMs
    if (Math.max(boundMs - this.#offsetMs, wallOffsetMs - this.#wallOffsetMs) > STEP_MS)
      this.#watchUntil = monotonicMs + WATCH_MS
    this.#wallOffsetMs = wallOffsetMs
    if (this.#isPolling || monotonicMs >= this.#watchUntil) return
    this.#isPolling = true
    const poll = (): void => {
      this.#isPolling = false
      // A blocked event loop may have missed the tick.
      if (this.#monotonicMs() - monotonicMs > STEP_MS) this.#watchUntil = this.#monotonicMs() + WATCH_MS
      this.nowMs()
    }
    this.#sources.setTimeout(poll, POLL_MS).unref()
  }
}
