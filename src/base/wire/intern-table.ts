// Interns byte strings, such as long processor names, so that callers can store and compare numbers instead. In: bytes.
// Out: entries with unique ids. Senders can put any name into a datagram, so the table is bounded: old entries are
// evicted, unless they are held or the current message names them. Ids are never reused.

export interface InternedEntry {
  readonly id: number
  readonly key: Uint8Array
}

export class InternTable<Entry extends InternedEntry> {
  readonly #capacity: number
  readonly #keyLength: number
  readonly #create: (id: number, key: Uint8Array) => Entry
  readonly #entries: Entry[] = []
  // For each slot: the hash of its key, whether it is protected from eviction, and the number of the message that used
  // it last.
  readonly #hashes: Uint32Array
  readonly #held: Uint8Array
  readonly #usedBy: Uint32Array
  #message = 1
  /** The slot of the entry found last, which is nearly always the next one looked up. */
  #last = 0
  /** The next slot to fill, and the number of passes over the table. */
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

  /** Starts a new message. Entries used by the previous one may now be evicted, unless they are held. */
  beginMessage(): void {
    this.#message = (this.#message + 1) >>> 0
  }

  /** Finds or creates the entry for these bytes. Returns undefined if the table is full and no entry can be evicted. */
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

  /** Marks an entry that the caller cached as used. Returns false if it has been evicted. */
  reuse(entry: Entry): boolean {
    const at = this.placeOf(entry)
    return this.#entries[at] === entry && this.#use(at) === entry
  }

  /** The entry with this id; undefined if it was evicted or never existed. */
  get(id: number): Entry | undefined {
    const entry = this.#entries[id % this.#capacity]
    return entry?.id === id ? entry : undefined
  }

  isHeld(entry: Entry): boolean {
    return this.#held[this.placeOf(entry)] === 1
  }

  /** Protects exactly these entries from eviction. */
  hold(ids: Iterable<number>): void {
    this.#held.fill(0)
    for (const id of ids) if (this.get(id) !== undefined) this.#held[id % this.#capacity] = 1
  }

  /** The entry's slot, from 0 to the capacity. The slot is reused after eviction. */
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

  /** Hashes a key with FNV-1a. */
  #hash(key: Uint8Array): number {
    let hash = 0x811c9dc5
    for (let i = 0; i < this.#keyLength; i++) hash = Math.imul(hash ^ key[i]!, 0x01000193)
    return hash >>> 0
  }
}
