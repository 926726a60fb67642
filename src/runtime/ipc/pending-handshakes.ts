// Bounds the number and the age of connections whose handshake is incomplete. In: connections, the time. Out: calls to
// close those beyond a bound. Does not read from them.

import { HANDSHAKE_TIMEOUT_MS, HANDSHAKES_MAX } from './listener.js'

export class PendingHandshakes<Key, Value> {
  readonly #close: (value: Value, key: Key) => void
  readonly #max: number
  /** In order of arrival, which is also the order of the deadlines. */
  readonly #pending = new Map<Key, { readonly value: Value; readonly deadline: number }>()

  constructor(close: (value: Value, key: Key) => void, max: number = HANDSHAKES_MAX) {
    this.#close = close
    this.#max = max
  }

  add(key: Key, value: Value, now: number): void {
    const [oldest] = this.#pending.keys()
    if (oldest !== undefined && this.#pending.size >= this.#max) this.close(oldest)
    this.#pending.set(key, { value, deadline: now + HANDSHAKE_TIMEOUT_MS })
  }

  get(key: Key): Value | undefined {
    return this.#pending.get(key)?.value
  }

  /** Leaves the connection to the caller. */
  delete(key: Key): void {
    this.#pending.delete(key)
  }

  /** The earliest deadline; Infinity if none is pending. */
  nextDeadline(): number {
    if (this.#pending.size > 0) for (const { deadline } of this.#pending.values()) return deadline
    return Number.POSITIVE_INFINITY
  }

  expire(now: number): void {
    if (this.#pending.size === 0) return
    for (const [key, { deadline }] of this.#pending) {
      if (deadline > now) return
      this.close(key)
    }
  }

  close(key: Key): void {
    const entry = this.#pending.get(key)
    this.#pending.delete(key)
    if (entry !== undefined) this.#close(entry.value, key)
  }

  closeAll(matches: (value: Value) => boolean = () => true): void {
    for (const [key, { value }] of this.#pending) if (matches(value)) this.close(key)
  }
}
