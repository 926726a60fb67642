// Measures the retention times of one service in this process. In: items whose retention has begun or ended. Out: those
// whose time has passed. An item expires at its deadline in service time, or without one, counted from when it was added.

import { type Expiring, ExpiryWatch } from '../../coordination/backend/expiry.js'
import type { ServiceReplica } from '../../coordination/backend/service-replica.js'
import type { OwnedMachine } from '../../coordination/state/connections.js'
import type { RetentionStarts } from '../../coordination/state/retention-starts.js'

interface RetainingMachine extends OwnedMachine<unknown> {
  readonly starts: RetentionStarts
}

interface Watched<Item> extends Expiring {
  readonly item: Item
  /** On this process's monotonic clock. */
  readonly addedAt: number
}

export class RetentionWatch<Item extends Expiring> {
  readonly #replica: ServiceReplica<RetainingMachine, unknown>
  readonly #expiry: ExpiryWatch<Watched<Item>>
  readonly #watched = new Map<Item, Watched<Item>>()

  constructor(
    replica: ServiceReplica<RetainingMachine, unknown>,
    expireCommand: (items: readonly Item[]) => Uint8Array,
  ) {
    this.#replica = replica
    this.#expiry = new ExpiryWatch(
      expired => replica.submitIfOpen(expireCommand(expired.map(({ item }) => item))).catch(() => {}),
      () => replica.now(),
      replica.timers,
    )
  }

  /** `id` is that of `RetentionStarts`. `graceMs`: how much longer this process waits than others. */
  add(item: Item, id: number, graceMs: number): void {
    const { machine, timers } = this.#replica
    const watched = {
      item,
      ttlMs: item.ttlMs,
      renewals: 0,
      addedAt: timers.now(),
      // The start may become known later.
      get expiresAt(): number | undefined {
        // rule: retention-travels-with-state
        return machine.starts.expiresAt(id, this.ttlMs)
      },
    }
    this.#watched.set(item, watched)
    this.#expiry.add(watched, graceMs)
  }

  delete(item: Item): void {
    const watched = this.#watched.get(item)
    if (watched === undefined) return
    this.#watched.delete(item)
    this.#expiry.delete(watched)
  }

  clear(): void {
    this.#watched.clear()
    this.#expiry.clear()
  }

  /** True if its time has passed, even if no command has deleted it yet. */
  hasExpired(item: Item): boolean {
    const watched = this.#watched.get(item)
    if (watched === undefined) return false
    const { expiresAt, addedAt, ttlMs } = watched
    const micros = this.#replica.now()
    if (expiresAt === undefined || micros === undefined) return this.#replica.timers.now() >= addedAt + ttlMs
    return micros >= expiresAt
  }

  /** See `ExpiryWatch`. */
  countDowntime(sinceOf: (item: Item) => number | undefined): void {
    this.#expiry.countDowntime(({ item }) => sinceOf(item))
  }
}
