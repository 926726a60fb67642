// Tries an application's `snapshot` before its log rises to a new version. A rise commits nothing until the replicas
// have stored an image of the old version, so a `snapshot` that throws there would stop all writes. One that throws at
// the new version would prevent backups and transfers, with no way back. In: the wish to rise, and ticks. Out:
// snapshots that are thrown away, and whether the rise may be proposed.

import { SnapshotBackoff } from '../consensus/transfer/failed-donors.js'

/** Takes a snapshot at this version, or else at the present one, and calls back once. */
type TakeSnapshot = (version: number | undefined, done: () => void, failed: (error: unknown) => void) => void

export class SnapshotTrial {
  /** Why the last trial has failed. */
  error: Error | undefined
  isRunning = false
  readonly #take: TakeSnapshot
  readonly #needsImage: boolean
  readonly #retry: () => void
  readonly #backoff = new SnapshotBackoff()
  /** The version of the last wish to rise, and that of the trial that has passed. */
  #wanted = 0
  #passed: number | undefined

  /** `retry` is called when a trial has passed. */
  constructor(take: TakeSnapshot, needsImage: boolean, retry: () => void) {
    this.#take = take
    this.#needsImage = needsImage
    this.#retry = retry
  }

  /** True if a trial for this version has passed since the last `reset`. Otherwise it starts one. */
  allows(version: number): boolean {
    this.#wanted = version
    if (this.#passed !== version && !this.#backoff.isWaiting) this.start(version)
    return this.#passed === version
  }

  /** The log has another version, or another state. */
  reset(): void {
    this.#passed = undefined
  }

  start(version: number): void {
    if (this.isRunning) return
    this.isRunning = true
    this.#wanted = version
    this.reset()
    const passed = (): void => {
      this.isRunning = false
      this.#passed = version
      this.error = undefined
      this.#retry()
    }
    const failed = (error: unknown): void => {
      this.isRunning = false
      this.error = error as Error
      this.#backoff.failed()
    }
    // rule: rise-tries-new-version
    const tryNew = (): void => this.#take(version, passed, failed)
    if (this.#needsImage) this.#take(undefined, tryNew, failed)
    else tryNew()
  }

  tick(): void {
    if (this.#backoff.tick() && this.#passed !== this.#wanted) this.start(this.#wanted)
  }
}
