// Virtual time for threads that may block. A thread that waits runs the events of the others meanwhile.

import { EventSchedule } from '../../../src/sim/event-schedule.js'
import { Prng } from '../../../src/sim/prng.js'

export class World {
  now = 0
  readonly prng: Prng
  readonly #events = new EventSchedule()

  constructor(seed: number) {
    this.prng = new Prng(seed, 'pacing')
  }

  after(ms: number, act: () => void): void {
    this.#events.pushAction(this.now + ms, act)
  }

  /** Returns false if the time has run out first. */
  runUntil(isDone: () => boolean, timeoutMs: number): boolean {
    const end = this.now + timeoutMs
    while (!isDone() && this.#events.nextTime() <= end) {
      this.now = this.#events.nextTime()
      this.#events.pop().action!(this.now)
    }
    if (!isDone()) this.now = Math.max(this.now, end)
    return isDone()
  }
}
