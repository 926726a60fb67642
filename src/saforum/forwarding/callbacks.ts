// The callbacks of a forwarded session. They stay on the server until the application dispatches, so that priorities
// and limits apply there. In: batches of callbacks, and whether more are pending. Out: the selection object, and
// callbacks in order. Must not know: what a callback means.

import {
  SA_AIS_ERR_LIBRARY,
  SA_AIS_OK,
  SA_DISPATCH_BLOCKING,
  SA_DISPATCH_ONE,
  type SaAisErrorT,
  type SaDispatchFlagsT,
} from '../common/ais.js'
import { type SaCallback, SaSession } from '../common/session.js'
import { TAKE_CALLBACKS_MAX } from './bulk-calls.js'

/** Fetches up to `limit` callbacks, and passes them to `add`. `pending` is true if it left some behind. */
export type FetchCallbacks = (
  limit: number,
  blocking: boolean,
) => Promise<{ readonly rc: SaAisErrorT; readonly pending?: unknown }>

export class RemoteCallbacks extends SaSession {
  readonly #fetch: FetchCallbacks
  readonly #fetched: (() => void)[] = []
  #isPendingThere = false
  #isFinalized = false
  /** Queued in the base class while any callback is pending, for the selection object. It never runs. */
  #marker: SaCallback | undefined

  constructor(fetch: FetchCallbacks) {
    super()
    // Concurrent fetches would each get a part of the callbacks, out of order.
    let previous: Promise<unknown> = Promise.resolve()
    this.#fetch = (...args): ReturnType<FetchCallbacks> => {
      const fetching = previous.then(() => fetch(...args))
      previous = fetching.catch(() => {})
      return fetching
    }
  }

  add(run: () => void): void {
    this.#fetched.push(run)
    this.#mark()
  }

  pendingChanged(isPending: boolean): void {
    this.#isPendingThere = isPending
    this.#mark()
  }

  override async dispatch(flags: SaDispatchFlagsT): Promise<SaAisErrorT> {
    const isOne = flags === SA_DISPATCH_ONE
    while (!this.#isFinalized) {
      const { rc, pending } =
        this.#fetched.length > 0
          ? { rc: SA_AIS_OK, pending: true }
          : await this.#fetch(isOne ? 1 : TAKE_CALLBACKS_MAX, flags === SA_DISPATCH_BLOCKING)
      while (this.#fetched.length > 0 && !this.#isFinalized) {
        const run = this.#fetched.shift()!
        this.#mark()
        run()
        if (isOne) return SA_AIS_OK
      }
      if (this.#isFinalized) break
      if (rc !== SA_AIS_OK) return rc
      if (this.isFailed && !pending) return SA_AIS_ERR_LIBRARY
      if (flags === SA_DISPATCH_BLOCKING) await this.selectionObject.wait()
      else if (isOne || !pending) break
    }
    return SA_AIS_OK
  }

  override finalize(): Promise<void> {
    this.#isFinalized = true
    return super.finalize()
  }

  #mark(): void {
    if (this.#isPendingThere || this.#fetched.length > 0) this.#marker ??= this.later(() => {})
    else if (this.#marker !== undefined) {
      this.withdraw(this.#marker)
      this.#marker = undefined
    }
  }
}
