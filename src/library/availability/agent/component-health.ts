// One health check of a component (spec: ais 9.8): it is asked again and again, or confirms its health by itself. In:
// times, answers. Out: word of each failure. Must not know: what follows from it.

import { startTimer } from '../../core/wait-options.js'

export class HealthWatch {
  readonly #periodMs: number
  readonly #ask: (() => Promise<void>) | undefined
  readonly #failed: (reason: string) => void
  #timer: NodeJS.Timeout | undefined
  #isOver = false
  #confirmations = 0

  /** `ask`: rejects if something is wrong. Without it, the component confirms its health in every period. */
  constructor(periodMs: number, ask: (() => Promise<void>) | undefined, failed: (reason: string) => void) {
    this.#periodMs = periodMs
    this.#ask = ask
    this.#failed = failed
    this.#wait()
  }

  /** Undefined if the component is asked. */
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
    clearTimeout(this.#timer)
  }

  #wait(): void {
    clearTimeout(this.#timer)
    if (!this.#isOver) this.#timer = startTimer(this.#periodMs, () => this.#check())
  }

  async #check(): Promise<void> {
    try {
      await (this.#ask?.() ?? this.#confirmed())
    } catch (error) {
      if (!this.#isOver) this.#failed((error as Error).message)
    }
    this.#wait()
  }

  /** The time is up. If this program was held up, the confirmation has come and is read only now. */
  async #confirmed(): Promise<void> {
    const before = this.#confirmations
    await new Promise(resolve => setImmediate(resolve))
    if (this.#confirmations === before) throw new Error(`has not confirmed its health within ${this.#periodMs} ms`)
  }
}
