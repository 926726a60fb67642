// Gives numbers to strings of bytes, so that others can keep and compare these instead: processors that have long
// names, for example. In: bytes. Out: entries, each with a number of its own. Datagrams name whatever their senders
// like, so the table has an end: an old entry makes room for a new one, unless it is held or the present message names
// it. No number is given twice.

export interface InternedEntry {
  readonly id: number
  readonly key: Uint8Array
}

export class InternTable<Entry extends InternedEntry> {
  readonly #capacity: number
  readonly #keyLength: number
  readonly #create: (id: number, key: Uint8Array) => Entry
  readonly #entries: Entry[] = []
  // Parallel to the entries: hashes of the keys, which entries are held, which message used them last.
  readonly #hashes: Uint32Array
  readonly #held: Uint8Array
  readonly #usedBy: Uint32Array
  #message = 1
  /** Place of the entry found last, which is nearly always the one that is looked for next. */
  #last = 0
  /** The place to be filled next, and how often all have been. */
  #next = 0
  #turn = 1

  constructor(capacity: number, keyLength: number, create: (id: number, key: Uint8Array) => Entry) {
    this.#capacity = capacity
    this.#keyLength = keyLength
    this.#create = create
    this.#hashes = new Uint32Array(capacity)
    this.#held = new Uint8Array(capacity)
    this.#usedBy = new Uint32Array(capacity)
  }

  /** The next message begins. Entries of the last one may have to make room from now on, unless they are held. */
  beginMessage(): void {
    this.#message = (this.#message + 1) >>> 0
  }

  /** The entry of these bytes, a new one if there is none. Undefined when no other can make room. */
  intern(key: Uint8Array): Entry | undefined {
    const last = this.#entries[this.#last]
    if (last !== undefined && this.#isKey(last, key)) return this.#use(this.#last)
    const hash = this.#hash(key)
    for (let at = this.#hashes.indexOf(hash); at >= 0; at = this.#hashes.indexOf(hash, at + 1)) {
      const entry = this.#entries[at]
      if (entry !== undefined && this.#isKey(entry, key)) return this.#use(at)
    }
    return this.#add(key, hash)
  }

  /** Finds an entry that was kept outside the table. False if it had to make room. */
  reuse(entry: Entry): boolean {
    const at = this.placeOf(entry)
    return this.#entries[at] === entry && this.#use(at) === entry
  }

  /** Undefined if the entry had to make room, or never was. */
  get(id: number): Entry | undefined {
    const entry = this.#entries[id % this.#capacity]
    return entry?.id === id ? entry : undefined
  }

  isHeld(entry: Entry): boolean {
    return this.#held[this.placeOf(entry)] === 1
  }

  /** These entries stay, and no others. */
  hold(ids: Iterable<number>): void {
    this.#held.fill(0)
    for (const id of ids) if (this.get(id) !== undefined) this.#held[id % this.#capacity] = 1
  }

  /** From 0 to the capacity. Another entry has it once this one had to make room. */
  placeOf(entry: Entry): number {
    return entry.id % this.#capacity
  }

  at(place: number): Entry | undefined {
    return this.#entries[place]
  }

  #use(at: number): Entry {
    this.#last = at
    this.#usedBy[at] = this.#message
    return this.#entries[at] as Entry
  }

  #add(key: Uint8Array, hash: number): Entry | undefined {
    for (let tried = 0; tried < this.#capacity; tried++) {
      const at = this.#next
      const id = this.#turn * this.#capacity + at
      this.#next++
      if (this.#next === this.#capacity) {
        this.#next = 0
        this.#turn++
      }
      if (this.#held[at] === 1 || this.#usedBy[at] === this.#message) continue
      this.#entries[at] = this.#create(id, key.slice())
      this.#hashes[at] = hash
      return this.#use(at)
    }
    return undefined
  }

  #isKey({ key }: Entry, other: Uint8Array): boolean {
    for (let i = 0; i < this.#keyLength; i++) if (key[i] !== other[i]) return false
    return true
  }

  /** FNV-1a. */
  #hash(key: Uint8Array): number {
    let hash = 0x811c9dc5
    for (let i = 0; i < this.#keyLength; i++) hash = Math.imul(hash ^ key[i]!, 0x01000193)
    return hash >>> 0
  }
}
