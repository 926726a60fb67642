// Runs the retention timers of one service in this process. In: items whose retention has begun or ended. Out: expiry
// commands. An item without a deadline on the replicated service clock is timed from when it was added here.

import { type Expiring, ExpiryWatch } from '../../coordination/common/expiry.js'
import type { ServiceReplica } from '../../coordination/service/service-replica.js'
import type { OwnedMachine } from '../../coordination/state/connections.js'
import type { RetentionStarts } from '../../coordination/state/retention-starts.js'

interface RetainingMachine extends OwnedMachine<unknown> {
  readonly starts: RetentionStarts
}

interface Watched<Item> extends Expiring {
  readonly item: Item
  /** When the item was added, on this process's monotonic clock. */
  readonly addedAt: number
}

export class RetentionWatch<Item extends Expiring> {
  readonly #replica: ServiceReplica<RetainingMachine, unknown>
  readonly #expireCommand: (items: readonly Item[]) => Uint8Array
  readonly #expiry: ExpiryWatch<Watched<Item>>
  readonly #watched = new Map<Item, Watched<Item>>()
  #caughtUp: Promise<void> | undefined

  constructor(
    replica: ServiceReplica<RetainingMachine, unknown>,
    expireCommand: (items: readonly Item[]) => Uint8Array,
  ) {
    this.#replica = replica
    this.#expireCommand = expireCommand
    this.#expiry = new ExpiryWatch(
      expired => replica.submitIfOpen(expireCommand(expired.map(({ item }) => item))).catch(() => {}),
      () => replica.now(),
      replica.timers,
    )
  }

  /** `id`: the item's key in `RetentionStarts`. `graceMs`: how much longer this process waits than others. */
  add(item: Item, id: number, graceMs: number): void {
    const { machine, timers } = this.#replica
    const watched = {
      item,
      ttlMs: item.ttlMs,
      renewals: 0,
      addedAt: timers.now(),
      // A getter, because the start of the retention time may become known only later.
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
    this.#caughtUp = undefined
  }

  /** True if the item's retention time has elapsed, even if no command has deleted it yet. */
  hasExpired(item: Item): boolean {
    const watched = this.#watched.get(item)
    if (watched === undefined) return false
    const { expiresAt, addedAt, ttlMs } = watched
    const micros = this.#replica.now()
    if (expiresAt === undefined || micros === undefined) return this.#replica.timers.now() >= addedAt + ttlMs
    return micros >= expiresAt
  }

  /**
   * Deletes items that expired before this process received the state, for example while all nodes were down. Otherwise
   * the application's first call could see them before the timer fires. Runs only once. Rejects with the errors of a
   * read.
   */
  catchUp(): Promise<void> {
    this.#caughtUp ??= this.#deleteExpired().catch(error => {
      this.#caughtUp = undefined
      throw error
    })
    return this.#caughtUp
  }

  async #deleteExpired(): Promise<void> {
    await this.#replica.sync()
    const expired = [...this.#watched.keys()].filter(item => this.hasExpired(item))
    // Ignore errors, because the expiry timer retries the command.
    // rule: first-call-sees-nothing-expired
    if (expired.length > 0) await this.#replica.submit(this.#expireCommand(expired)).catch(() => {})
  }
}
