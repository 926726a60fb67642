// Lets large requests into the server as fast as earlier ones finish. In: the length of a request that has begun to
// arrive. Out: when to read the rest. Without it, memory-budget.ts would disconnect concurrent writers just before
// their requests are complete, and they would all start again.

import type { Timer, Timers } from '../core/timers.js'

/** A shorter request arrives in one read. */
export const GATED_BYTES_MIN = 64 << 10
const POLL_MS = 5
const PROGRESS_MS = 250
/** The running calls may wait for a request that is held back, so one passes after this time in any case. */
const GATE_STALL_MS = 5000

export interface GatedClient {
  /** Its running requests, and the one that is admitted and arriving. */
  readonly requestBytes: number
  admit(): void
  /** The requests ahead of this client's have advanced. */
  advanced?(): void
}

export class RequestGate {
  readonly #limitBytes: number
  readonly #clients: Iterable<GatedClient>
  readonly #timers: Pick<Timers, 'after'>
  readonly #waiting = new Map<GatedClient, number>()
  /** The last sum over all clients, and what was admitted since. */
  #bytes = 0
  #stalledMs = 0
  #isReportDue = false
  #timer: Timer | undefined

  constructor(limitBytes: number, clients: Iterable<GatedClient>, timers: Pick<Timers, 'after'>) {
    this.#limitBytes = limitBytes
    this.#clients = clients
    this.#timers = timers
  }

  /** Admits clients in the order of their first call, possibly at once. */
  enter(client: GatedClient, bytes: number): void {
    this.#waiting.set(client, bytes)
    if (this.#timer === undefined) this.#admitWaiting()
  }

  leave(client: GatedClient): void {
    this.#waiting.delete(client)
  }

  #admitWaiting(): void {
    this.#timer = undefined
    for (const [client, bytes] of this.#waiting) {
      if (!this.#hasRoomFor(bytes) && this.#stalledMs < GATE_STALL_MS) {
        this.#stalledMs += POLL_MS
        this.#timer = this.#timers.after(POLL_MS, () => this.#admitWaiting()).unref()
        return
      }
      this.#stalledMs = 0
      this.#bytes += bytes
      this.#waiting.delete(client)
      client.admit()
      if (this.#waiting.size > 0) this.#reportLater()
    }
  }

  #reportLater(): void {
    if (this.#isReportDue) return
    this.#isReportDue = true
    const report = (): void => {
      this.#isReportDue = false
      for (const client of this.#waiting.keys()) client.advanced?.()
    }
    this.#timers.after(PROGRESS_MS, report).unref()
  }

  #hasRoomFor(bytes: number): boolean {
    if (this.#bytes + bytes <= this.#limitBytes) return true
    this.#bytes = 0
    for (const { requestBytes } of this.#clients) this.#bytes += requestBytes
    return this.#bytes === 0 || this.#bytes + bytes <= this.#limitBytes
  }
}
