// A map whose keys are sequence numbers: they are added in increasing order, and deleted in about that order.
//
// A `Map` that is used like this replaces its table all the time, and each old table points to the next one. Once one
// of them has reached the old generation, the garbage collector promotes all later ones, with their values.

/** Slots of deleted entries are released in blocks of at least this many. */
const COMPACT_AT = 1024

export class SequenceMap<Value extends object> {
  #values: (Value | undefined)[] = []
  /** The key of the first slot. */
  #base = 0
  /** The index of the first slot that may hold a value; all earlier slots are empty. */
  #head = 0
  #size = 0

  get size(): number {
    return this.#size
  }

  get(key: number): Value | undefined {
    return key < this.#base ? undefined : this.#values[key - this.#base]
  }

  has(key: number): boolean {
    return this.get(key) !== undefined
  }

  /** Adds an entry. Throws a RangeError unless its key is greater than every key in the map. */
  add(key: number, value: Value): void {
    if (this.#size === 0) this.#base = key
    const values = this.#values
    if (key - this.#base < values.length) throw new RangeError(`the sequence number ${key} is out of order`)
    while (values.length < key - this.#base) values.push(undefined)
    values.push(value)
    this.#size++
  }

  delete(key: number): boolean {
    if (!this.has(key)) return false
    const values = this.#values
    values[key - this.#base] = undefined
    if (--this.#size === 0) {
      this.clear()
      return true
    }
    while (values.at(-1) === undefined) values.pop()
    while (values[this.#head] === undefined) this.#head++
    if (this.#head >= COMPACT_AT && 2 * this.#head > values.length) {
      values.splice(0, this.#head)
      this.#base += this.#head
      this.#head = 0
    }
    return true
  }

  clear(): void {
    this.#values = []
    this.#head = 0
    this.#size = 0
  }

  /** Returns a copy of the entries, sorted by key. */
  entries(): readonly (readonly [number, Value])[] {
    return this.#values.flatMap((value, i) => (value === undefined ? [] : [[this.#base + i, value] as const]))
  }
}
