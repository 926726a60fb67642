// An external resource that a lock protects: it rejects fencing tokens below the highest it has seen. Throws if two
// holders modify it despite that, or if it changes between two reads by a holder of a shared lock.

import assert from 'node:assert/strict'

export class SharedResource {
  readonly #name: string
  #highest = 0
  #last: object | undefined
  #changes = 0
  /** The change count at each holder's first read. */
  readonly #seen = new WeakMap<object, number>()

  constructor(name: string) {
    this.#name = name
  }

  /** Returns false if the fencing token is rejected. */
  write(fence: number, holder: object): boolean {
    if (!this.#admit(fence, holder)) return false
    this.#changes++
    return true
  }

  /** A read by a holder of a shared lock. */
  read(fence: number, holder: object): boolean {
    if (!this.#admit(fence, holder)) return false
    const before = this.#seen.get(holder) ?? this.#changes
    assert.equal(before, this.#changes, `${this.#name} has changed while fence ${fence} held it with others`)
    this.#seen.set(holder, before)
    return true
  }

  #admit(fence: number, holder: object): boolean {
    if (fence < this.#highest) return false
    const isNew = fence > this.#highest
    assert.ok(isNew || holder === this.#last, `two holders use ${this.#name} with fence ${fence}`)
    this.#highest = fence
    this.#last = holder
    return true
  }
}
