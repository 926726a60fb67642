// Joins the events that a client publishes to one channel in one tick. In: values. Out: batches, in the same order.

import type { Requester } from '../connection/core/departure.js'
import { BATCH_EVENTS_MAX, sizeOfPublication } from '../coordination/channels/batches.js'
import type { OwnershipPeriod } from '../coordination/service/store-access.js'

/** A larger batch gains little, and would wait for memory in the server. A larger event is sent alone. */
export const BATCH_BYTES_MAX = 32 << 10

/** Queues the call for a batch at once. Each channel has its own. */
type SendBatch = (values: readonly Uint8Array[], bytes: number, period: OwnershipPeriod) => Promise<void>

interface Batch {
  readonly send: SendBatch
  /** The period of the calls. If a lock is lost before the batch is sent, its events must be given up. */
  readonly period: OwnershipPeriod
  readonly values: Uint8Array[]
  bytes: number
  readonly result: Promise<void>
  readonly resolve: (sending: Promise<void>) => void
}

export class PublishBatcher implements Requester {
  #batch: Batch | undefined

  /** Returns the result of the whole batch. */
  add(send: SendBatch, period: OwnershipPeriod, value: Uint8Array): Promise<void> {
    const bytes = sizeOfPublication(value)
    const open = this.#batch?.period === period ? this.#batch : undefined
    const fits = open?.send === send && open.values.length < BATCH_EVENTS_MAX && open.bytes + bytes <= BATCH_BYTES_MAX
    const batch = fits ? open : this.#begin(send, period)
    batch.values.push(value)
    batch.bytes += bytes
    return batch.result
  }

  #begin(send: SendBatch, period: OwnershipPeriod): Batch {
    this.flush()
    let resolve: Batch['resolve'] = () => {}
    const result = new Promise<void>(settle => {
      resolve = settle
    })
    Promise.resolve().then(() => this.flush())
    this.#batch = { send, period, values: [], bytes: 0, result, resolve }
    return this.#batch
  }

  /** Call it before any other call of a channel, which would otherwise overtake the batch. */
  flush(): void {
    const batch = this.#batch
    this.#batch = undefined
    batch?.resolve(batch.send(batch.values, batch.bytes, batch.period))
  }

  /** A client that closes completes the calls that it has queued by then. */
  withdraw(): undefined {
    this.flush()
  }
}
