// Tells the manager when the time of its timers has passed. Every agent does, so that one is enough; the first to say
// so counts. In: the timers after each change. Out: commands, again until one is committed.

import { ClosedError } from '../../core/errors.js'
import type { AmfCommand } from '../manager/manager.js'
import type { TimerState } from '../manager/state.js'
import { startLongTimer } from './long-timer.js'

const AGAIN_MS = 1000

export class ManagerTimers {
  readonly #submit: (command: AmfCommand) => Promise<unknown>
  readonly #timers = new Map<number, { cancel(): void }>()

  constructor(submit: (command: AmfCommand) => Promise<unknown>) {
    this.#submit = submit
  }

  /** A timer runs since it was first seen here, also while this node has to begin anew. */
  review(timers: readonly TimerState[]): void {
    const numbers = new Set(timers.map(({ number }) => number))
    for (const number of this.#timers.keys()) if (!numbers.has(number)) this.#stop(number)
    for (const { number, ms } of timers) if (!this.#timers.has(number)) this.#start(number, ms)
  }

  close(): void {
    for (const number of this.#timers.keys()) this.#stop(number)
  }

  #stop(number: number): void {
    this.#timers.get(number)?.cancel()
    this.#timers.delete(number)
  }

  #start(number: number, ms: number): void {
    this.#timers.set(
      number,
      startLongTimer(ms, () => this.#tell(number)),
    )
  }

  async #tell(number: number): Promise<void> {
    try {
      await this.#submit({ do: 'time', number })
    } catch (error) {
      // Perhaps nobody else has told it either.
      if (this.#timers.has(number) && !(error instanceof ClosedError)) this.#start(number, AGAIN_MS)
    }
  }
}
