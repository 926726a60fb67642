// Limits the memory that all clients together occupy in the server. In: clients, and notices of growth. Out: the
// disconnection of the largest clients, so that a client within its share is never affected by the others.

/** The sum is computed again whenever the clients may have grown by this fraction of the limit. */
const CHECK_FRACTION = 1 / 64

export interface BudgetedClient {
  readonly heldBytes: number
  drop(reason: string): void
}

export class MemoryBudget {
  readonly #limitBytes: number
  readonly #clients: Iterable<BudgetedClient>
  #grownBytes = 0

  constructor(limitBytes: number, clients: Iterable<BudgetedClient>) {
    this.#limitBytes = limitBytes
    this.#clients = clients
  }

  grew(bytes: number): void {
    this.#grownBytes += bytes
    if (this.#grownBytes < this.#limitBytes * CHECK_FRACTION) return
    this.#grownBytes = 0
    let totalBytes = 0
    for (const client of [...this.#clients].sort((a, b) => a.heldBytes - b.heldBytes)) {
      const { heldBytes } = client
      totalBytes += heldBytes
      if (totalBytes <= this.#limitBytes) continue
      const limit = `all clients together may use ${this.#limitBytes}`
      client.drop(`its requests, handles and unread replies take ${heldBytes} bytes, and ${limit}`)
    }
  }
}
