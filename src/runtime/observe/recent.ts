// A bounded map whose entries expire. It takes the time as an argument, and needs no timer.

/** Room for a few entries per member of the largest ring. Beyond it, the entry that was set longest ago is dropped. */
export const RECENT_MAX = 2048

export class Recent<Key, Value> {
  readonly #entries = new Map<Key, { readonly value: Value; readonly until: number }>()

  get(now: number, key: Key): Value | undefined {
    const entry = this.#entries.get(key)
    return entry !== undefined && now < entry.until ? entry.value : undefined
  }

  values(now: number): Value[] {
    return [...this.#entries.values()].filter(({ until }) => now < until).map(({ value }) => value)
  }

  set(key: Key, value: Value, until = Number.POSITIVE_INFINITY): void {
    this.#entries.delete(key)
    this.#entries.set(key, { value, until })
    if (this.#entries.size > RECENT_MAX) this.#entries.delete(this.#entries.keys().next().value!)
  }

  delete(key: Key): void {
    this.#entries.delete(key)
  }
}
