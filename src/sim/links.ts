// The hosts' outgoing links. A rate-limited link sends datagrams one at a time from a bounded queue with tail drop.
// Input: the datagrams that a host sends. Output: the time at which the last byte leaves, or that the datagram is
// dropped. Must not depend on what happens to datagrams afterwards.

import { Worst } from './worst.js'

/** The result of `depart` when the queue is full. */
export const DROPPED = -1

/** A permanent limit of a host's link. */
export interface Uplink {
  readonly bytesPerMs: number
  readonly queueBytes: number
}

export class Links {
  #permanent: readonly Uplink[] = []
  readonly #bytesPerMs: Worst
  readonly #queueBytes: Worst
  /** For each host, the time at which its link becomes idle. */
  readonly #freeAt: Float64Array

  constructor(hosts: number) {
    this.#bytesPerMs = new Worst(hosts, Number.POSITIVE_INFINITY, Math.min)
    this.#queueBytes = new Worst(hosts, Number.POSITIVE_INFINITY, Math.min)
    this.#freeAt = new Float64Array(hosts)
  }

  /** Whether any link is rate-limited. If none is, callers can skip `depart`. */
  get narrow(): boolean {
    return this.#bytesPerMs.inForce > 0
  }

  begin(host: number, bytesPerMs: number, queueBytes: number): void {
    this.#bytesPerMs.begin(host, bytesPerMs)
    this.#queueBytes.begin(host, queueBytes)
  }

  end(host: number, bytesPerMs: number, queueBytes: number): void {
    this.#bytesPerMs.end(host, bytesPerMs)
    this.#queueBytes.end(host, queueBytes)
  }

  /** Sets limits, by host, that outlast the faults. */
  setPermanent(uplinks: readonly Uplink[]): void {
    this.#permanent = uplinks
    this.endAll()
  }

  endAll(): void {
    this.#bytesPerMs.endAll()
    this.#queueBytes.endAll()
    for (const [host, { bytesPerMs, queueBytes }] of this.#permanent.entries()) this.begin(host, bytesPerMs, queueBytes)
  }

  /** Time at which a datagram of `bytes` has left the host, or DROPPED. An idle link takes one of any length. */
  depart(now: number, host: number, bytes: number): number {
    const rate = this.#bytesPerMs.current[host]!
    if (rate === Number.POSITIVE_INFINITY) return now
    const begins = Math.max(now, this.#freeAt[host]!)
    if (begins > now && (begins - now) * rate + bytes > this.#queueBytes.current[host]!) return DROPPED
    const leaves = begins + bytes / rate
    this.#freeAt[host] = leaves
    return leaves
  }
}
