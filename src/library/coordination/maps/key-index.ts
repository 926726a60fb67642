// The keys of one map in ascending order of their UTF-16 code units, for paging. They are kept in chunks, so that an
// insertion moves few of them. In: added and deleted keys. Out: the keys from a given one on.

/** A chunk is split when it has twice as many keys. */
const CHUNK_KEYS = 256

export class KeyIndex {
  /** The sorted keys, in chunks that are never empty. */
  readonly #chunks: string[][] = []

  constructor(keys: Iterable<string>) {
    const sorted = [...keys].sort()
    for (let at = 0; at < sorted.length; at += CHUNK_KEYS) this.#chunks.push(sorted.slice(at, at + CHUNK_KEYS))
  }

  /** Adds a key, which must not be in the index yet. */
  add(key: string): void {
    const index = Math.min(this.#chunkOf(key), this.#chunks.length - 1)
    const chunk = this.#chunks[index]
    if (chunk === undefined) {
      this.#chunks.push([key])
      return
    }
    chunk.splice(positionOf(chunk, key), 0, key)
    if (chunk.length >= 2 * CHUNK_KEYS) this.#chunks.splice(index + 1, 0, chunk.splice(CHUNK_KEYS))
  }

  /** Removes a key, which must be in the index. */
  delete(key: string): void {
    const index = this.#chunkOf(key)
    const chunk = this.#chunks[index]!
    chunk.splice(positionOf(chunk, key), 1)
    if (chunk.length === 0) this.#chunks.splice(index, 1)
  }

  /** All keys that are at least `first`. The keys must not change during the iteration. */
  *from(first: string): Generator<string> {
    for (let index = this.#chunkOf(first); index < this.#chunks.length; index++) {
      const chunk = this.#chunks[index]!
      for (let at = positionOf(chunk, first); at < chunk.length; at++) yield chunk[at]!
    }
  }

  #chunkOf(key: string): number {
    return firstNotBelow(this.#chunks.length, index => this.#chunks[index]!.at(-1)! < key)
  }
}

function positionOf(chunk: readonly string[], key: string): number {
  return firstNotBelow(chunk.length, index => chunk[index]! < key)
}

/** A binary search. Returns `length` if all elements are below. */
function firstNotBelow(length: number, isBelow: (index: number) => boolean): number {
  let low = 0
  let high = length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (isBelow(middle)) low = middle + 1
    else high = middle
  }
  return low
}
