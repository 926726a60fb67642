// Notices that the coordination server is frozen. In: pending calls, and data from the server. Out: the errors for
// these calls. It counts ticks, so that a blocked event loop is not mistaken for a frozen server.

import { BLOCKING_PHRASES } from '../../base/wire/released-sentences.js'
import { NoQuorumError, ResultUnknownError } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import type { Timer } from '../../connection/core/timers.js'
import { LeaseLength } from '../leases/lease.js'

/** A live server times out calls itself. A client waits this much longer before it considers the server frozen. */
const SERVER_FIRST_SECONDS = 2

export interface WatchedCalls {
  hasCalls(): boolean
  /** The connection should stay open, so that releases arrive when the server resumes. */
  reject(ofCommands: Error, ofReads: Error): void
}

export class ServerWatchdog {
  readonly #cluster: ClusterHandle
  readonly #calls: WatchedCalls
  #timer: Timer | undefined
  #silentSeconds = 0

  constructor(cluster: ClusterHandle, calls: WatchedCalls) {
    this.#cluster = cluster
    this.#calls = calls
  }

  /** Runs until no call is pending. */
  start(): void {
    this.#timer ??= this.#cluster.context.timers.after(1000, () => this.#tick()).unref()
  }

  heard(): void {
    this.#silentSeconds = 0
  }

  stop(): void {
    this.#timer?.cancel()
  }

  #tick(): void {
    this.#timer = undefined
    const hasCalls = this.#calls.hasCalls()
    this.#silentSeconds = hasCalls ? this.#silentSeconds + 1 : 0
    if (!hasCalls) return
    // rule: frozen-server-fails-calls
    if (this.#silentSeconds < LeaseLength.of(this.#cluster).callSeconds + SERVER_FIRST_SECONDS) {
      this.start()
      return
    }
    const reason = `the coordination server (corosync-services) has not replied for ${this.#silentSeconds} s, and ${BLOCKING_PHRASES.frozen}`
    this.#silentSeconds = 0
    this.#calls.reject(new ResultUnknownError('unknown', reason), new NoQuorumError(0, 0, reason))
  }
}
