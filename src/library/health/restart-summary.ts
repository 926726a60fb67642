// The result of the restart check for the status page. The check writes to every log, so requests share it. In: the
// check. Out: its reasons, within a bounded time. An old or unfinished check never counts as passed.

import { settledWithin } from '../core/validation/wait-options.js'
import type { HealthCheck } from './api.js'

/** How long a result is reused. */
export const RESTART_SUMMARY_MS = 3000
/** How long a request waits for a new one. The page gives up on a request after 4 s. */
const WAIT_MS = 1500
const UNFINISHED = ['the voters have not confirmed a write yet']

export class RestartSummary {
  readonly #check: () => Promise<HealthCheck>
  #reasons: readonly string[] = []
  #finishedAt = Number.NEGATIVE_INFINITY
  #running: Promise<void> | undefined

  /** `check` must not reject. */
  constructor(check: () => Promise<HealthCheck>) {
    this.#check = check
  }

  async reasons(): Promise<readonly string[]> {
    if (this.#running === undefined && performance.now() - this.#finishedAt > RESTART_SUMMARY_MS) {
      const checked = this.#check().then(({ reasons }) => {
        this.#reasons = reasons
        this.#finishedAt = performance.now()
        this.#running = undefined
      })
      this.#running = settledWithin(WAIT_MS, checked)
    }
    await this.#running
    return this.#running === undefined || this.#reasons.length > 0 ? this.#reasons : UNFINISHED
  }
}
