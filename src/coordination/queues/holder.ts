// What locks, leaderships and jobs have in common: maps and queues that refuse their writes once a later holder has
// used that service. ../fencing/holder-access.ts makes the calls.

import { abortable } from '../../connection/core/abortable.js'
import type { CallOptions } from '../../connection/core/validation/call-options.js'
import {
  type ByteOptions,
  type JsonOptions,
  type ValueOptions,
  valueFormatOf,
} from '../../connection/core/validation/values.js'
import { type HeldClaim, HolderAccess } from '../fencing/holder-access.js'
import { placeMarks } from '../fencing/mark-sets.js'
import { SharedMap } from '../maps/api.js'
import type { MapStore } from '../maps/store.js'
import type { MAP_WRITES } from '../maps/writes.js'
import type { PutOptions } from './options.js'
import type { DataServices } from './service.js'
import type { QueueStore } from './store.js'
import type { QUEUE_WRITES } from './writes.js'

/** A queue to which the holder of a lock, leadership or job adds jobs, from its `queue()`. */
export interface HolderQueue<Value> {
  /** The name of the queue. */
  readonly name: string
  /**
   * Adds a job, and resolves with its id, like {@link JobQueue.put}.
   *
   * @throws {@link OwnershipLostError} if this process knows of the loss, or a later holder has put a job in this way.
   * @throws {@link ResultUnknownError} if the job may have been added. With a `deduplicationId`, repeating it is safe.
   */
  put(value: Value, options?: PutOptions & CallOptions): Promise<number>
}

/** The base of locks, leaderships and jobs: maps and queues that refuse the writes of a former holder. */
export abstract class Holder {
  readonly #services: DataServices
  readonly #claim: () => HeldClaim
  #maps: HolderAccess<MapStore, typeof MAP_WRITES> | undefined
  #queues: HolderAccess<QueueStore, typeof QUEUE_WRITES> | undefined

  constructor(services: DataServices, claim: () => HeldClaim) {
    this.#services = services
    this.#claim = claim
  }

  /**
   * Ends the ownership after the pending calls, which would otherwise fail, or when the signal aborts.
   * @internal
   */
  protected afterCalls(signal: AbortSignal | undefined, end: () => Promise<void>): Promise<void> {
    const pending = [...(this.#maps?.pending ?? []), ...(this.#queues?.pending ?? [])]
    if (pending.length === 0) return end()
    return abortable(signal, () => Promise.allSettled(pending)).then(end, end)
  }

  /** The map of that name, protected by this lock, leadership or job, with byte arrays as values instead of JSON. */
  map(name: string, options: ByteOptions): SharedMap<Uint8Array>
  /**
   * The map of that name, protected by this lock, leadership or job. The cluster refuses its writes once a later holder
   * of the same lock, leadership or job has read or written through its own `map()`, however long this process was
   * paused. So no write lands after the next holder has read. It does not check writes through `client.map()` or
   * `cluster.map()`.
   *
   * A refused write rejects with {@link OwnershipLostError} and `applied: 'no'`. One that is in flight during the loss
   * may reject with {@link ResultUnknownError}. Earlier writes stay, so put those that belong together in one
   * transaction.
   *
   * A holder's first call, even a read, costs one more write and round trip. Its calls keep their order, but one
   * through `cluster.map()` may overtake them. A release waits for its pending writes.
   *
   * @example
   * ```ts
   * await client.lock('stock', async lock => {
   *   const stock = lock.map<number>('stock')
   *   await stock.set('nails', ((await stock.get('nails')) ?? 0) + 100)
   * })
   * ```
   */
  map<Value>(name: string, options?: JsonOptions): SharedMap<Value>
  map(name: string, options?: ValueOptions): SharedMap<unknown> {
    const claim = this.#claim()
    const format = valueFormatOf(name, options, 'map', this.#services.context)
    const maps = this.#services.maps()
    this.#maps ??= new HolderAccess(maps.access, claim, () =>
      placeMarks(claim.holders, holder => maps.access.write('map.mark', holder, { signal: claim.signal })),
    )
    return new SharedMap(maps, name, format, this.#maps)
  }

  /** The queue of that name, protected by this lock, leadership or job, with byte arrays as values instead of JSON. */
  queue(name: string, options: ByteOptions): HolderQueue<Uint8Array>
  /**
   * The queue of that name, for adding jobs under this lock, leadership or job. The cluster refuses its `put` with
   * {@link OwnershipLostError} once a later holder has put a job in this way, however long this process was paused.
   */
  queue<Value>(name: string, options?: JsonOptions): HolderQueue<Value>
  queue(name: string, options?: ValueOptions): HolderQueue<unknown> {
    const claim = this.#claim()
    const format = valueFormatOf(name, options, 'queue', this.#services.context)
    const jobs = this.#services.jobs()
    const calls =
      this.#queues ??
      new HolderAccess(jobs.access, claim, () =>
        placeMarks(claim.holders, holder => jobs.access.write('queue.mark', holder, { signal: claim.signal })),
      )
    this.#queues = calls
    return { name, put: (...given) => jobs.put(calls, name, format, given) }
  }
}
