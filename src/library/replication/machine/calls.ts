// Calls of a program's machine, which may return promises: until one is settled, its core must not call again. In:
// calls. Out: results, and word that the next call may follow.

import { isPromise } from '../../core/arguments.js'

export class MachineCalls {
  readonly #goOn: () => void
  #isBusy = false
  #isClosed = false

  /** `goOn`: a promise was settled, and its result has been passed on. */
  constructor(goOn: () => void) {
    this.#goOn = goOn
  }

  /** The machine has returned a promise. */
  get isBusy(): boolean {
    return this.#isBusy
  }

  /** Nobody waits for results any more. */
  get isClosed(): boolean {
    return this.#isClosed
  }

  /** Errors of `done` go to `failed`, too. */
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
