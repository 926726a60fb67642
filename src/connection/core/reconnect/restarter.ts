// Restarts a replica, or a connection to the coordination server, that an outage has closed. Unlike a subscription, it
// may need other nodes or the server, so it does not delay the `reconnect` event and holds back only its own calls.
// In: the error that closed it. Out: attempts to start it.

import { CsError } from '../../../base/cs-errors.js'
import { ClusterError, ResultUnknownError, withFate } from '../errors.js'
import { type CallGate, unsentError } from './call-gate.js'
import { isOutageError, isTemporaryError, type Reconnector } from './reconnector.js'

const ATTEMPT_MS = 100

export interface Restartable {
  start(): Promise<void>
  /** There will be no further attempt: the start has failed for good, or the cluster handle has closed. */
  failed(error: Error): void
}

export class Restarter {
  readonly #reconnector: Reconnector
  readonly #target: Restartable
  readonly #gate: CallGate
  #interruptions = 0
  #isStopped = false

  constructor(reconnector: Reconnector, target: Restartable) {
    this.#reconnector = reconnector
    this.#target = target
    this.#gate = reconnector.createGate()
  }

  get isRestarting(): boolean {
    return this.#gate.reason !== undefined
  }

  /** Resolves when the restart is complete. Rejects like `CallGate.pass`, or with the reason why it has failed. */
  wait(bytes = 0): Promise<void> {
    return this.#gate.pass(bytes)
  }

  /** True if the error is caused by an outage that is followed by a restart. */
  covers(error: unknown): boolean {
    const { cause, end } = this.#reconnector
    if (this.#isStopped || end !== undefined || !(error instanceof ClusterError)) return false
    // Errors that the server relays have only their code: BAD_HANDLE if it is exiting, LIBRARY if its daemon has.
    if (error.number === CsError.LIBRARY && (cause !== undefined || this.isRestarting)) return true
    return error.number === CsError.BAD_HANDLE || isOutageError(error)
  }

  /** Starts restarting if `covers` accepts the error, and returns whether it does. */
  interrupted(error: unknown): boolean {
    if (!this.covers(error)) return false
    const { isRestarting } = this
    this.#interruptions++
    this.#gate.reason = (error as Error).message
    if (!isRestarting) this.#restart()
    return true
  }

  /** Repeats a read that an outage has interrupted. `again` must wait for the restart. */
  read<Value>(reading: Promise<Value>, again: () => Promise<Value>): Promise<Value> {
    return reading.catch(error => (this.#hasInterrupted(error) ? again() : Promise.reject(error)))
  }

  /** Gives a command that an outage has interrupted the same error codes as a partition would. It is not repeated. */
  write<Value>(writing: Promise<Value>): Promise<Value> {
    return writing.catch((error: ClusterError) => {
      if (!this.#hasInterrupted(error)) throw error
      throw error.applied === 'no' ? unsentError(error.message) : new ResultUnknownError('unknown', error.message)
    })
  }

  #hasInterrupted(error: unknown): boolean {
    return this.covers(error) && (this.isRestarting || this.#reconnector.cause !== undefined)
  }

  /** Updates the reason that calls give when they time out. */
  explain(reason: string): void {
    if (this.isRestarting) this.#gate.reason = reason
  }

  /** Rejects the waiting calls, and makes no further attempt. An attempt in progress continues. */
  stop(error: Error): void {
    this.#isStopped = true
    this.#gate.open(withFate(error, 'no'))
  }

  async #restart(): Promise<void> {
    const reconnector = this.#reconnector
    for (;;) {
      await reconnector.pause(ATTEMPT_MS)
      await reconnector.connected()
      if (this.#isStopped) return
      const interruptions = this.#interruptions
      try {
        if (reconnector.end !== undefined) throw reconnector.end
        await this.#target.start()
        // Let the calls continue in a new turn of the event loop, so that no new call runs between them.
        await reconnector.pause(0)
        if (interruptions === this.#interruptions) return this.#gate.open()
      } catch (error) {
        if (this.#isStopped) return
        const failure = reconnector.end ?? (error as Error)
        const isTemporary = reconnector.end === undefined && (this.covers(error) || isTemporaryError(error))
        if (!isTemporary) return this.#fail(failure)
        this.#gate.reason = failure.message
      }
    }
  }

  #fail(error: Error): void {
    this.#gate.open(withFate(error, 'no'))
    this.#target.failed(error)
  }
}
