// Starts the handlers of all workers of a client, in the order of their jobs. Jobs may arrive together, so after a
// handler has blocked the event loop, the waiting jobs are renewed before the next one starts.

import { LOOP_STALL_MS, type Timers } from '../../connection/core/timers.js'

interface WaitingJob {
  renew(): Promise<unknown>
  /** Must not throw. */
  start(): void
}

export class HandlerStarts {
  readonly #waiting: WaitingJob[] = []
  #hasBlocked = false

  /** Starts it at once, unless another job waits or a renewal is due. */
  async add(job: WaitingJob, timers: Timers): Promise<void> {
    const waiting = this.#waiting
    if (waiting.push(job) > 1) return
    for (; waiting.length > 0; waiting.shift()) {
      if (this.#hasBlocked) await Promise.allSettled(waiting.map(each => each.renew()))
      const startedAt = timers.now()
      waiting[0]!.start()
      this.#hasBlocked = timers.now() - startedAt > LOOP_STALL_MS
    }
  }
}
