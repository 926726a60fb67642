// Calls of the application's state machine, which may return promises. The next call must wait until a promise has
// settled. In: calls. Out: their results, and a callback when the next call may follow.

import { isPromise } from '../../connection/core/validation/arguments.js'
import type { MachineReading } from './types.js'

export class MachineCalls {
  readonly #goOn: () => void
  #isBusy = false
  #isClosed = false

  /** `goOn` is called after a promise has settled and its result has been passed on. */
  constructor(goOn: () => void) {
    this.#goOn = goOn
  }

  /** A promise of the state machine is pending. */
  get isBusy(): boolean {
    return this.#isBusy
  }

  /** True after `close`, when results are dropped. */
  get isClosed(): boolean {
    return this.#isClosed
  }

  /** Runs `work` and passes its result to `done`. An error from either goes to `failed`. */
  call<Value>(
    work: () => Value | PromiseLike<Value>,
    done: (value: Value) => void,
    failed: (error: unknown) => void,
  ): void {
    try {
      const value = work()
      if (isPromise(value)) this.await(value as PromiseLike<Value>, done, failed)
      else done(value as Value)
    } catch (error) {
      failed(error)
    }
  }

  /** Like `call`, but the next call may follow before the result, which is passed on even after `close`. */
  read<Value>(work: () => MachineReading<Value>, done: (value: Value) => void, failed: (error: unknown) => void): void {
    let reading: MachineReading<Value>
    try {
      reading = work()
    } catch (error) {
      failed(error)
      return
    }
    if (!isPromise(reading)) {
      done(reading as Value)
      return
    }
    const promise = reading as Exclude<MachineReading<Value>, Value> & PromiseLike<Value>
    const ignore = (): void => {}
    promise.then(done, failed).then(() => this.#isClosed || this.#goOn())
    this.await(promise.released ?? promise, ignore, ignore)
  }

  await<Value>(promise: PromiseLike<Value>, done: (value: Value) => void, failed: (error: unknown) => void): void {
    this.#isBusy = true
    promise.then(
      value => this.#resume(() => done(value), failed),
      (error: unknown) => this.#resume(() => failed(error), failed),
    )
  }

  close(): void {
    this.#isClosed = true
  }

  #resume(settle: () => void, failed: (error: unknown) => void): void {
    this.#isBusy = false
    if (this.#isClosed) return
    try {
      settle()
    } catch (error) {
      failed(error)
    }
    this.#goOn()
  }
}
