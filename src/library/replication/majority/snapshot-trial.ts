// Tries an application's `snapshot` before its log rises to a new version. A rise commits nothing until the replicas
// have stored an image of the old version, so a `snapshot` that throws there would stop all writes. In: the wish to
// rise, and ticks. Out: a snapshot that is thrown away, and whether the rise may be proposed.

import { SnapshotBackoff } from '../consensus/transfer/failed-donors.js'
import type { MachineQueue } from '../machine/queue.js'

export class SnapshotTrial {
  /** Why the last trial has failed. */
  error: Error | undefined
  readonly #machine: Pick<MachineQueue<unknown>, 'snapshot'>
  readonly #retry: () => void
  readonly #backoff = new SnapshotBackoff()
  #hasPassed = false
  #isRunning = false

  /** `retry` is called when a trial has passed. */
  constructor(machine: Pick<MachineQueue<unknown>, 'snapshot'>, retry: () => void) {
    this.#machine = machine
    this.#retry = retry
  }

  /** True if a snapshot has succeeded since the last `reset`. Otherwise it starts one. */
  allows(): boolean {
    if (!this.#hasPassed && !this.#isRunning && !this.#backoff.isWaiting) this.#start()
    return this.#hasPassed
  }

  /** The log has another version, or another state. */
  reset(): void {
    this.#hasPassed = false
  }

  #start(): void {
    this.#isRunning = true
    this.#machine.snapshot(
      view => {
        view.close()
        this.#isRunning = false
        this.#hasPassed = true
        this.error = undefined
        this.#retry()
      },
      error => {
        this.#isRunning = false
        this.error = error as Error
        this.#backoff.failed()
      },
    )
  }

  tick(): void {
    if (this.#backoff.tick()) this.#start()
  }
}
