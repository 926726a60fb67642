// The time limit of calls that wait for a replica to start. A frozen daemon never replies, so these calls fail while
// the start continues. The time in which the replica reads its directory does not count, unless the disk hangs.
// In: a start. Out: its result, or an error.

import { BLOCKING_PHRASES } from '../../base/wire/released-sentences.js'
import { NoQuorumError } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import type { Timer } from '../../connection/core/timers.js'
import { LeaseLength } from '../leases/lease.js'

export class StartDeadline {
  /** True while the start waits for this node's daemon. */
  isRunning = false
  /** Returns an error while the start waits for a disk that hangs. */
  diskStall: () => Error | undefined = () => undefined
  readonly #cluster: ClusterHandle
  /** Calls that wait for the same start share a result, so that they stay in order. */
  #limited: { readonly start: Promise<unknown>; readonly result: Promise<unknown> } | undefined

  constructor(cluster: ClusterHandle) {
    this.#cluster = cluster
  }

  limit<Value>(start: Promise<Value>): Promise<Value> {
    if (this.#limited?.start !== start) this.#limited = { start, result: this.#race(start) }
    return this.#limited.result as Promise<Value>
  }

  #race<Value>(start: Promise<Value>): Promise<Value> {
    const { timers } = this.#cluster.context
    return new Promise((resolve, reject) => {
      let timer: Timer
      // Count one-second ticks, so that a blocked event loop is not mistaken for a frozen daemon.
      const count = (seconds: number): void => {
        const stall = this.diskStall()
        if (stall === undefined && seconds < LeaseLength.of(this.#cluster).callSeconds) {
          timer = timers.after(1000, () => count(this.isRunning ? seconds + 1 : seconds)).unref()
          return
        }
        this.#limited = undefined
        reject(
          stall ??
            new NoQuorumError(
              0,
              0,
              `the daemon of this node has not replied for ${seconds} s, and ${BLOCKING_PHRASES.frozen}`,
            ),
        )
      }
      timer = timers.after(1000, () => count(this.isRunning ? 1 : 0)).unref()
      start.then(resolve, reject).finally(() => timer.cancel())
    })
  }
}
