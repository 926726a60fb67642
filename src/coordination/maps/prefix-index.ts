// The watches of one map, by prefix. In: watches, and a key. Out: the watches whose prefix that key has, at the cost of
// one lookup for each length of prefix.

export interface Prefixed {
  readonly request: { readonly prefix: string }
}

export class PrefixIndex<Watch extends Prefixed> {
  /** The queued reports that are addressed to exactly these watches. */
  readers = 0
  size = 0
  readonly #byLength = new Map<number, Map<string, Set<Watch>>>()

  constructor(watches: Iterable<Watch> = []) {
    for (const watch of watches) this.add(watch)
  }

  /** This index, or a copy while it has readers. */
  writable(): PrefixIndex<Watch> {
    return this.readers === 0 ? this : new PrefixIndex(this)
  }

  /** The watch must be new. */
  add(watch: Watch): this {
    this.size++
    const { prefix } = watch.request
    const byPrefix = this.#byLength.get(prefix.length) ?? new Map<string, Set<Watch>>()
    this.#byLength.set(prefix.length, byPrefix.set(prefix, (byPrefix.get(prefix) ?? new Set()).add(watch)))
    return this
  }

  delete(watch: Watch): this {
    const { prefix } = watch.request
    const byPrefix = this.#byLength.get(prefix.length)
    const watches = byPrefix?.get(prefix)
    if (watches?.delete(watch)) this.size--
    if (watches?.size === 0) byPrefix!.delete(prefix)
    if (byPrefix?.size === 0) this.#byLength.delete(prefix.length)
    return this
  }

  matching(key: string): readonly Watch[] {
    const found: Watch[] = []
    for (const [length, byPrefix] of this.#byLength) {
      if (length <= key.length) for (const watch of byPrefix.get(key.slice(0, length)) ?? []) found.push(watch)
    }
    return found
  }

  *[Symbol.iterator](): Generator<Watch, void> {
    for (const byPrefix of this.#byLength.values()) for (const watches of byPrefix.values()) yield* watches
  }
}
