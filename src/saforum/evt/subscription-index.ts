// Finds the oldest subscription of a channel handle that matches an event (spec: ais 5.3). Subscriptions whose first
// filter is exact are looked up by it, so that one subscription per topic does not slow down every event. The others
// are tried in turn.

import { filtersMatch, SA_EVT_EXACT_FILTER, type SaEvtEventFilterT } from './filters.js'

interface Subscription {
  readonly id: number
  readonly filters: readonly SaEvtEventFilterT[]
  readonly order: number
}

/** The key of the subscriptions without an exact first filter. */
const INEXACT = -1

export class SubscriptionIndex {
  /** Keyed by the hash of the first filter, and then by id, oldest first. */
  readonly #buckets = new Map<number, Map<number, Subscription>>()
  #added = 0

  add(id: number, filters: readonly SaEvtEventFilterT[]): void {
    const key = keyOf(filters)
    const bucket = this.#buckets.get(key) ?? new Map<number, Subscription>()
    this.#buckets.set(key, bucket.set(id, { id, filters, order: this.#added++ }))
  }

  delete(id: number, filters: readonly SaEvtEventFilterT[]): void {
    const key = keyOf(filters)
    const bucket = this.#buckets.get(key)
    if (bucket?.delete(id) && bucket.size === 0) this.#buckets.delete(key)
  }

  find(patterns: readonly Uint8Array[]): number | undefined {
    const exact = this.#firstMatch(hashOf(patterns[0]), patterns)
    const other = this.#firstMatch(INEXACT, patterns)
    return exact === undefined || (other !== undefined && other.order < exact.order) ? other?.id : exact.id
  }

  #firstMatch(key: number, patterns: readonly Uint8Array[]): Subscription | undefined {
    const bucket = this.#buckets.get(key)
    if (bucket !== undefined) for (const each of bucket.values()) if (filtersMatch(each.filters, patterns)) return each
    return undefined
  }
}

function keyOf([first]: readonly SaEvtEventFilterT[]): number {
  return first?.filterType === SA_EVT_EXACT_FILTER ? hashOf(first.filter) : INEXACT
}

/** A missing pattern counts as empty. The result is a small integer, which V8 does not allocate. */
function hashOf(bytes: Uint8Array | undefined): number {
  return bytes?.reduce((hash, byte) => (hash * 31 + byte) & 0x3fffffff, 0) ?? 0
}
