// One health check of a component (spec: ais 9.8): either the agent polls the component, or the component confirms its
// health periodically. In: periods, responses. Out: failure notifications. Must not know: the recovery policy.

import type { Host, HostTimer } from '../host/host.js'
import { startTimeLimit } from '../processes/long-timer.js'

export class HealthWatch {
  readonly #host: Host
  readonly #periodMs: number
  readonly #ask: (() => Promise<void>) | undefined
  readonly #failed: (reason: string) => void
  #timer: HostTimer | undefined
  #isOver = false
  #confirmations = 0

  /**
   * `ask` polls the component and rejects if it is unhealthy. Without it, the component must confirm its health in
   * every period.
   */
  constructor(host: Host, periodMs: number, ask: (() => Promise<void>) | undefined, failed: (reason: string) => void) {
    this.#host = host
    this.#periodMs = periodMs
    this.#ask = ask
    this.#failed = failed
    this.#wait()
  }

  /** The function with which the component confirms its health. Undefined if the agent polls the component. */
  get confirm(): ((isHealthy: boolean) => void) | undefined {
    if (this.#ask !== undefined) return undefined
    return isHealthy => {
      this.#confirmations++
      this.#wait()
      if (!isHealthy) this.#failed('says that it is not healthy')
    }
  }

  stop(): void {
    this.#isOver = true
    this.#host.clearTimer(this.#timer)
  }

  #wait(): void {
    this.#host.clearTimer(this.#timer)
    if (!this.#isOver) this.#timer = startTimeLimit(this.#host, this.#periodMs, () => this.#check())
  }

  async #check(): Promise<void> {
    try {
      await (this.#ask?.() ?? this.#confirmed())
    } catch (error) {
      if (!this.#isOver) this.#failed((error as Error).message)
    }
    this.#wait()
  }

  /**
   * The period has elapsed. If this process was stalled, a confirmation may be waiting unread, so process I/O first.
   */
  async #confirmed(): Promise<void> {
    const before = this.#confirmations
    await new Promise<void>(resolve => this.#host.setImmediate(resolve))
    if (this.#confirmations === before) throw new Error(`has not confirmed its health within ${this.#periodMs} ms`)
  }
}
