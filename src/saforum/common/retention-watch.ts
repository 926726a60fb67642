// Runs the retention timers of one service in this process. In: items whose retention has begun or ended. Out: expiry
// commands. An item without a deadline on the replicated service clock is timed from when it was added here.

import type { ServiceReplica } from '../../coordination/service/service-replica.js'
import { BackgroundQueue, runInSteps } from '../../coordination/state-machine/background.js'
import { LargeMap } from '../../coordination/state-machine/large-map.js'
import type { OwnedMachine } from '../../coordination/state-machine/owned-machine.js'
import { eachOf, STEP_ITEMS } from '../../coordination/state-machine/steps.js'
import { type Expiring, ExpiryWatch } from '../../coordination/time/expiry.js'
import type { RetentionStarts } from '../../coordination/time/retention-starts.js'

interface RetainingMachine extends OwnedMachine<unknown> {
  readonly starts: RetentionStarts
}

class Watched<Item extends Expiring> implements Expiring {
  readonly item: Item
  readonly ttlMs: number
  readonly renewals = 0
  /** When the item was added, on this process's monotonic clock. */
  readonly addedAt: number
  readonly #id: number
  readonly #starts: RetentionStarts

  constructor(item: Item, id: number, starts: RetentionStarts, addedAt: number) {
    this.item = item
    this.ttlMs = item.ttlMs
    this.addedAt = addedAt
    this.#id = id
    this.#starts = starts
  }

  /** A getter, because the start of the retention time may become known only later. */
  get expiresAt(): number | undefined {
    // rule: retention-travels-with-state
    return this.#starts.expiresAt(this.#id, this.ttlMs)
  }
}

export class RetentionWatch<Item extends Expiring> {
  /** Where the state machine reports the many items of a restore or a deletion. */
  readonly background: BackgroundQueue
  readonly #replica: ServiceReplica<RetainingMachine, unknown>
  readonly #expireCommand: (items: readonly Item[]) => Uint8Array
  readonly #expiry: ExpiryWatch<Watched<Item>>
  readonly #watched = new LargeMap<Item, Watched<Item>>()
  #caughtUp: Promise<void> | undefined

  constructor(
    replica: ServiceReplica<RetainingMachine, unknown>,
    expireCommand: (items: readonly Item[]) => Uint8Array,
  ) {
    this.#replica = replica
    this.background = new BackgroundQueue(replica.timers)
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
    const watched = new Watched(item, id, machine.starts, timers.now())
    this.delete(item)
    this.#watched.add(item, watched)
    this.#expiry.add(watched, graceMs)
  }

  delete(item: Item): void {
    const watched = this.#watched.get(item)
    if (watched === undefined) return
    this.#watched.delete(item)
    this.#expiry.delete(watched)
  }

  clear(): void {
    this.background.clear()
    this.#watched.clear()
    this.#expiry.clear()
    this.#caughtUp = undefined
  }

  /**
   * True if the item's retention time has elapsed, even if no command has deleted it yet. `exactMs`: that time, if
   * `ttlMs` is rounded up.
   */
  hasExpired(item: Item, exactMs = item.ttlMs): boolean {
    const watched = this.#watched.get(item)
    if (watched === undefined) return false
    const { expiresAt, addedAt, ttlMs } = watched
    const micros = this.#replica.now()
    if (expiresAt === undefined || micros === undefined) return this.#replica.timers.now() >= addedAt + exactMs
    return micros >= expiresAt - (ttlMs - exactMs) * 1000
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
    await this.background.drained
    const found: Item[] = []
    const search = eachOf(this.#watched.values(), ({ item }) => this.hasExpired(item) && found.push(item))
    await runInSteps(this.#replica.timers, search)
    try {
      for (let at = 0; at < found.length; at += STEP_ITEMS) {
        // An item may have been renewed in the meantime.
        const expired = found.slice(at, at + STEP_ITEMS).filter(item => this.hasExpired(item))
        // rule: first-call-sees-nothing-expired
        if (expired.length > 0) await this.#replica.submit(this.#expireCommand(expired))
      }
    } catch {
      // The expiry timer retries the command.
    }
  }
}
