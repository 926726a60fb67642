// A Map in several parts. One Map rehashes all its entries at once when it grows or shrinks, which blocks the event
// loop for tens of milliseconds per million entries. The order of iteration is unspecified.

const PART_ENTRIES_MAX = 65_536

export class LargeMap<Key, Value extends NonNullable<unknown>> {
  #parts: Map<Key, Value>[] = []

  get size(): number {
    return this.#parts.reduce((sum, { size }) => sum + size, 0)
  }

  get(key: Key): Value | undefined {
    for (const part of this.#parts) {
      const value = part.get(key)
      if (value !== undefined) return value
    }
    return undefined
  }

  /** The key must be absent. */
  add(key: Key, value: Value): void {
    const part = this.#parts.find(({ size }) => size < PART_ENTRIES_MAX)
    if (part === undefined) this.#parts.push(new Map<Key, Value>().set(key, value))
    else part.set(key, value)
  }

  set(key: Key, value: Value): void {
    this.delete(key)
    this.add(key, value)
  }

  delete(key: Key): boolean {
    for (const part of this.#parts) {
      if (!part.delete(key)) continue
      if (part.size === 0 && this.#parts.length > 1) this.#parts = this.#parts.filter(other => other !== part)
      return true
    }
    return false
  }

  clear(): void {
    for (const part of this.#parts.splice(0)) part.clear()
  }

  /** Entries that are added during the iteration may be missed. */
  *values(): Generator<Value, void> {
    for (const part of this.#parts) yield* part.values()
  }
}
