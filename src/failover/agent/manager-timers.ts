// Submits a command when one of the manager's timers expires. Every agent does so for redundancy, and the first command
// wins. In: the timers after each change. Out: commands, retried until one is committed.

import { ClosedError } from '../../connection/core/errors.js'
import type { AmfCommand } from '../manager/manager.js'
import type { TimerState } from '../manager/state.js'
import type { Host } from './host/host.js'
import { startLongTimer } from './processes/long-timer.js'

const AGAIN_MS = 1000

export class ManagerTimers {
  readonly #host: Host
  readonly #submit: (command: AmfCommand) => Promise<unknown>
  readonly #timers = new Map<number, { cancel(): void }>()

  constructor(host: Host, submit: (command: AmfCommand) => Promise<unknown>) {
    this.#host = host
    this.#submit = submit
  }

  /** Each timer runs from when this node first saw it, even while the node has to rejoin. */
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
      startLongTimer(this.#host, ms, () => this.#tell(number)),
    )
  }

  async #tell(number: number): Promise<void> {
    try {
      await this.#submit({ do: 'time', number })
    } catch (error) {
      // Retry, because no other agent may have reported the expiry.
      if (this.#timers.has(number) && !(error instanceof ClosedError)) this.#start(number, AGAIN_MS)
    }
  }
}
