// Something outside the cluster that a lock protects: it refuses lower fences than it has seen. Throws when two holders
// change it all the same, or when it changes between two looks of one that holds the lock with others.

import assert from 'node:assert/strict'

export class SharedResource {
  readonly #name: string
  #highest = 0
  #last: object | undefined
  #changes = 0
  /** How often it had changed when a holder looked first. */
  readonly #seen = new WeakMap<object, number>()

  constructor(name: string) {
    this.#name = name
  }

  /** False: refused. */
  write(fence: number, holder: object): boolean {
    if (!this.#admit(fence, holder)) return false
    this.#changes++
    return true
  }

  /** By one that holds the lock with others. */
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
