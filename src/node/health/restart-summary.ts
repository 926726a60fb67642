// The result of the restart check for the status page. The check writes to every log, so requests share it, and a page
// that stays open repeats that part ever less often. In: the check. Out: its reasons, within a bounded time.

import { settledWithin } from '../../connection/core/validation/wait-options.js'
import type { HealthCheck } from './api.js'

/** How long a result is reused. */
export const RESTART_SUMMARY_MS = 3000
/** The interval between two writes doubles up to this while they are confirmed. */
export const SUMMARY_WRITE_MAX_MS = 60_000
/** How long a request waits for a new result. The page gives up on a request after 4 s. */
const WAIT_MS = 1500
const UNFINISHED = ['the voters have not confirmed a write yet']

export class RestartSummary {
  readonly #check: (mayWrite: boolean) => Promise<HealthCheck>
  #reasons: readonly string[] = []
  #finishedAt = Number.NEGATIVE_INFINITY
  #running: Promise<void> | undefined
  #writeAt = 0
  #writeIntervalMs = 0

  /** `check` must not reject. */
  constructor(check: (mayWrite: boolean) => Promise<HealthCheck>) {
    this.#check = check
  }

  /** An unfinished check never counts as passed. */
  async reasons(): Promise<readonly string[]> {
    if (this.#running === undefined && performance.now() - this.#finishedAt > RESTART_SUMMARY_MS) {
      const checked = this.#run().then(({ reasons }) => {
        this.#reasons = reasons
        this.#finishedAt = performance.now()
        this.#running = undefined
      })
      this.#running = settledWithin(WAIT_MS, checked)
    }
    await this.#running
    return this.#running === undefined || this.#reasons.length > 0 ? this.#reasons : UNFINISHED
  }

  async #run(): Promise<HealthCheck> {
    const withoutWrite = await this.#check(false)
    if (!withoutWrite.isOk || performance.now() < this.#writeAt) return withoutWrite
    const result = await this.#check(true)
    const doubledMs = Math.max(RESTART_SUMMARY_MS, 2 * this.#writeIntervalMs)
    this.#writeIntervalMs = result.isOk ? Math.min(doubledMs, SUMMARY_WRITE_MAX_MS) : 0
    this.#writeAt = performance.now() + this.#writeIntervalMs
    return result
  }
}
