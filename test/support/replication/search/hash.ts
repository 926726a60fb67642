// 64-bit hashes of states. With 10^7 states, the chance that any two collide is about 3 in a million.

/** Constants, memos, and the pooled buffer of recent entries, whose content the checksum of the log covers. */
const IGNORED = ['options', '#options', '#output', '#owner', '#lastStoredLength', '#lastBatch', 'fields']

export class Hasher {
  high = 0x243f6a88
  low = 0x13198a2e

  add(word: number): void {
    const high = Math.imul(this.high ^ word, 0x9e3779b1)
    this.high = high ^ (high >>> 15)
    const low = Math.imul(this.low + this.high, 0x85ebca77) ^ word
    this.low = low ^ (low >>> 13)
  }

  addAll(words: ArrayLike<number>): void {
    this.add(words.length)
    for (let i = 0; i < words.length; i++) this.add(words[i]!)
  }

  get key(): string {
    return `${this.high} ${this.low}`
  }
}

const textIds = new Map<string, number>()

/** A small number that identifies a text within this process. */
export function idOf(text: string): number {
  let id = textIds.get(text)
  if (id === undefined) {
    id = textIds.size + 1
    textIds.set(text, id)
  }
  return id
}

/** The id of each property name; 0 if it is ignored. */
const nameIds = new Map(IGNORED.map(name => [name, 0]))

/** Hashes everything that `root` refers to. It cannot see the variables of closures and generators. */
export function hashObject(root: object): string {
  const hasher = new Hasher()
  const instances = new Map<object, number>()

  function visit(value: unknown): void {
    if (typeof value === 'number') {
      hasher.add(value)
      if (value !== value >>> 0) hasher.add(Number.isFinite(value) ? value / 2 ** 32 : -1)
    } else if (typeof value === 'boolean') hasher.add(value ? -2 : -3)
    else if (typeof value === 'string') hasher.add(idOf(value))
    else if (typeof value === 'object' && value !== null) visitObject(value)
    else hasher.add(value === undefined ? -4 : -5)
  }

  function visitObject(value: object): void {
    if (Array.isArray(value)) {
      hasher.add(value.length)
      for (const item of value) visit(item)
    } else if (value.constructor === Object) visitFields(value)
    else if (ArrayBuffer.isView(value)) hasher.addAll(new Uint8Array(value.buffer, value.byteOffset, value.byteLength))
    else if (value instanceof Map || value instanceof Set) {
      hasher.add(value.size)
      value.forEach(visitPair)
    } else if (instances.has(value)) hasher.add(instances.get(value)!)
    else {
      instances.set(value, instances.size)
      visitFields(value)
    }
  }

  function visitPair(item: unknown, key: unknown): void {
    visit(key)
    visit(item)
  }

  function visitFields(value: object): void {
    for (const name in value) {
      let id = nameIds.get(name)
      if (id === undefined) {
        id = nameIds.size
        nameIds.set(name, id)
      }
      if (id === 0) continue
      hasher.add(id)
      visit(value[name as keyof object])
    }
    hasher.add(-6)
  }

  visit(root)
  return hasher.key
}

/** A set of hashes with a small number for each, in open addressing. A Map holds at most 2^24 entries. */
export class HashTable {
  size = 0
  #cells = new Int32Array(3 << 16)

  /** Stores a value above 0 unless `keeps` accepts the stored one. Returns true if it has stored the value. */
  offer({ high, low }: Hasher, value: number, keeps: (stored: number, value: number) => boolean): boolean {
    const at = this.#find(high, low)
    const stored = this.#cells[at + 2]!
    if (stored !== 0 && keeps(stored, value)) return false
    this.#write(at, high, low, value)
    if (stored === 0 && ++this.size * 5 > this.#cells.length) this.#grow()
    return true
  }

  #find(high: number, low: number): number {
    const cells = this.#cells
    const mask = cells.length / 3 - 1
    for (let slot = low & mask; ; slot = (slot + 1) & mask) {
      const at = 3 * slot
      if (cells[at + 2] === 0 || (cells[at] === high && cells[at + 1] === low)) return at
    }
  }

  #write(at: number, high: number, low: number, value: number): void {
    this.#cells[at] = high
    this.#cells[at + 1] = low
    this.#cells[at + 2] = value
  }

  #grow(): void {
    const old = this.#cells
    this.#cells = new Int32Array(2 * old.length)
    for (let at = 0; at < old.length; at += 3) {
      if (old[at + 2] !== 0) this.#write(this.#find(old[at]!, old[at + 1]!), old[at]!, old[at + 1]!, old[at + 2]!)
    }
  }
}
