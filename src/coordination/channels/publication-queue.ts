// Bounds the bytes of events that a server's clients have in flight to the ring, where the renewals of all leases
// would wait behind them. In: publications. Out: their starts, in order.

import { Fifo } from '../../base/fifo.js'

export const PUBLISHING_BYTES_MAX = 512 << 10

export class PublicationQueue {
  readonly #waiting = new Fifo<() => void>()
  #bytes = 0

  /** The bytes count until their delivery, because the engine accepts more than a slow ring sends within a lease. */
  run(bytes: number, publish: () => Promise<void>, nextDelivery?: () => Promise<void>): Promise<void> {
    return new Promise(resolve => {
      this.#waiting.push(() => {
        this.#bytes += bytes
        const delivery = nextDelivery?.()
        const accepted = publish()
        const release = (): void => this.#release(bytes)
        accepted.then(() => delivery).then(release, release)
        resolve(accepted)
      })
      this.#release(0)
    })
  }

  #release(bytes: number): void {
    this.#bytes -= bytes
    while (this.#waiting.length > 0 && this.#bytes < PUBLISHING_BYTES_MAX) this.#waiting.shift()!()
  }
}
