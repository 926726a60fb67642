// The running checksum of a log at its latest indexes, so that other logs can be compared with it there. In: the
// checksum after each entry. Out: the checksum at an index, if it is still kept. It stores no object per entry.

import type { Fingerprint } from './term.js'

/** At least this many committed entries stay comparable. A busy log needs 16 bytes for each. */
export const COMPARABLE_ENTRIES = 8192
const FIRST_CAPACITY = 4

export class RecentChecksums {
  /** A ring buffer with two words for each index. */
  #words = new Uint32Array(2 * FIRST_CAPACITY)
  #first: number
  #last: number

  constructor(index: number, checksum: Fingerprint) {
    this.#first = index
    this.#last = index
    this.replaceLast(checksum)
  }

  /** Records the next index. The checksums of uncommitted entries are always kept. */
  add(checksum: Fingerprint, committed: number): void {
    if (2 * (this.#last + 1 - this.#first) === this.#words.length) {
      if (committed - this.#first > COMPARABLE_ENTRIES) this.#first++
      else this.#grow()
    }
    this.#last++
    this.replaceLast(checksum)
  }

  replaceLast(checksum: Fingerprint): void {
    const at = (2 * this.#last) % this.#words.length
    this.#words[at] = checksum[0]
    this.#words[at + 1] = checksum[1]
  }

  at(index: number): Fingerprint | undefined {
    if (index < this.#first || index > this.#last) return undefined
    const at = (2 * index) % this.#words.length
    return [this.#words[at]!, this.#words[at + 1]!]
  }

  /** Each index then lies in one of the two copies. */
  #grow(): void {
    const words = new Uint32Array(2 * this.#words.length)
    words.set(this.#words)
    words.set(this.#words, this.#words.length)
    this.#words = words
  }
}
