// The clients that wait for a lock while grants are paused, for the status page. The lock table does not have them,
// because the gate refuses their requests (../fencing/grant-gate.ts). Every replica sees those refusals, though.
// In: refused requests. Out: those that are still being repeated. None of this is replicated state.

import { FeatureKey } from '../../connection/core/context.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import type { Timers } from '../../connection/core/timers.js'
import { ownerKey } from '../claims/tickets.js'
import type { LockKindCode } from './kind.js'
import type { PausedRequest } from './state.js'

/** A client repeats its request every second. After this time, it has given up or exited. */
export const PAUSED_REQUEST_KEPT_MS = 3000
/** The status page examines no more objects than this. */
export const PAUSED_REQUESTS_MAX = 1000

const PAUSED_REQUESTS = new FeatureKey<PausedRequests>()

export function pausedRequestsOf({ context }: ClusterHandle): PausedRequests {
  return context.feature(PAUSED_REQUESTS, () => new PausedRequests(context.timers))
}

export class PausedRequests {
  readonly #timers: Pick<Timers, 'now'>
  /** The first attempt of each request, in the order of the latest attempts. */
  readonly #seen = new Map<string, { readonly request: PausedRequest; readonly atMs: number }>()

  constructor(timers: Pick<Timers, 'now'>) {
    this.#timers = timers
  }

  add(attempt: PausedRequest): void {
    this.#expire()
    const key = `${ownerKey(attempt.owner)} ${attempt.number}`
    const request = this.#seen.get(key)?.request ?? attempt
    this.#seen.delete(key)
    if (this.#seen.size < PAUSED_REQUESTS_MAX) this.#seen.set(key, { request, atMs: this.#timers.now() })
  }

  clear(): void {
    if (this.#seen.size > 0) this.#seen.clear()
  }

  /** The oldest request comes first. */
  list(kind: LockKindCode): PausedRequest[] {
    this.#expire()
    const requests = [...this.#seen.values()].map(({ request }) => request)
    return requests.filter(request => request.kind === kind).sort((a, b) => a.since - b.since)
  }

  #expire(): void {
    const now = this.#timers.now()
    for (const [key, { atMs }] of this.#seen) {
      if (now - atMs < PAUSED_REQUEST_KEPT_MS) return
      this.#seen.delete(key)
    }
  }
}
