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
  #passedLevel: number | undefined
  #triedLevel = 0
  #isRunning = false

  /** `retry` is called when a trial has passed. */
  constructor(machine: Pick<MachineQueue<unknown>, 'snapshot'>, retry: () => void) {
    this.#machine = machine
    this.#retry = retry
  }

  /** True if a snapshot of the log's present level has succeeded. Otherwise it starts one. */
  allows(level: number): boolean {
    if (this.#passedLevel !== level && !this.#isRunning && !this.#backoff.isWaiting) this.#start(level)
    return this.#passedLevel === level
  }

  #start(level: number): void {
    this.#isRunning = true
    this.#triedLevel = level
    this.#machine.snapshot(
      view => {
        view.close()
        this.#isRunning = false
        this.#passedLevel = level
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
    if (this.#backoff.tick()) this.#start(this.#triedLevel)
  }
}
