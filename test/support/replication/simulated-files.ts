// The directory of a replica in memory, with a page cache as Linux has. A test uses it directly, makes a chosen call
// fail, and lists what a power cut may leave. A random history mounts it, and the seed decides when writes finish, what
// survives a crash, and what is damaged.

import type { StorageFile, StorageFiles, StorageReader, StorageSpace } from '../../../src/replication/storage/files.js'
import type { Prng } from '../../../src/sim/prng.js'

export const SECTOR_BYTES = 512
const PAGE_BYTES = 4096
const VOLUME_BYTES = 2 ** 40

/** Which of `count` dirty sectors reach the disk. */
const TEARS: readonly ((i: number, count: number) => boolean)[] = [
  i => i === 0,
  i => i > 0,
  (i, count) => i === count - 1,
  (i, count) => i < count - 1,
  (i, count) => i === 0 || i === count - 1,
  i => i % 2 === 1,
]

function resized(bytes: Uint8Array, length: number): Uint8Array {
  const copy = new Uint8Array(length)
  copy.set(bytes.subarray(0, length))
  return copy
}

/** The offsets of the sectors that overlap a range of bytes. */
function sectorsOf(from: number, to: number): readonly number[] {
  const offsets: number[] = []
  for (let at = from - (from % SECTOR_BYTES); at < to; at += SECTOR_BYTES) offsets.push(at)
  return offsets
}

/** Copies of a directory and readers share its arrays, so it changes one in place only until it has handed it out. */
class Inode {
  /** The content that reads return. */
  bytes: Uint8Array
  synced: Uint8Array
  /** The sectors that the next sync writes. */
  readonly dirty: Set<number>
  readonly #unshared = new WeakSet<Uint8Array>()

  constructor(bytes: Uint8Array, synced = bytes, dirty: Iterable<number> = []) {
    this.bytes = bytes
    this.synced = synced
    this.dirty = new Set(dirty)
  }

  write(data: Uint8Array, at: number): void {
    this.bytes = this.#writable(this.bytes, Math.max(at + data.length, this.bytes.length))
    this.bytes.set(data, at)
    for (const sector of sectorsOf(at, at + data.length)) this.dirty.add(sector)
  }

  sync(sectors: readonly number[], length: number): void {
    this.synced = this.#copySectors(sectors, this.#writable(this.synced, length))
  }

  /** To be called before its arrays are handed out. */
  shared(): this {
    for (const bytes of [this.bytes, this.synced]) this.#unshared.delete(bytes)
    return this
  }

  #writable(bytes: Uint8Array, length: number): Uint8Array {
    if (bytes.length === length && this.#unshared.has(bytes)) return bytes
    const copy = resized(bytes, length)
    this.#unshared.add(copy)
    return copy
  }

  truncate(length: number): void {
    for (const sector of sectorsOf(length, this.bytes.length)) this.dirty.add(sector)
    this.bytes = resized(this.bytes, length)
  }

  /** The file on disk, once these sectors have been written. */
  withSectors(sectors: readonly number[], length = this.bytes.length): Uint8Array {
    return this.#copySectors(sectors, resized(this.synced, length))
  }

  #copySectors(sectors: readonly number[], result: Uint8Array): Uint8Array {
    const { length } = result
    for (const at of sectors)
      if (at < length) result.set(this.bytes.subarray(at, Math.min(at + SECTOR_BYTES, length)), at)
    return result
  }

  torn(isWritten: (typeof TEARS)[number]): Uint8Array {
    const dirty = sectorsOf(0, this.bytes.length).filter(at => this.dirty.has(at))
    return this.withSectors(dirty.filter((_, i) => isWritten(i, dirty.length)))
  }

  /** Any dirty sectors may survive a power cut, and the old or the new length. */
  randomlyTorn(prng: Prng): Uint8Array {
    const { bytes, synced } = this.shared()
    if (this.dirty.size === 0 && bytes.length === synced.length) return synced
    const keptShare = prng.pick([0, 0.5, 0.9, 1])
    const kept = sectorsOf(0, bytes.length).filter(() => prng.chance(keptShare))
    if (!prng.chance(0.5)) return this.withSectors(kept)
    return bytes.length < synced.length ? synced : this.withSectors(kept, synced.length)
  }

  damage(change: (copy: Uint8Array) => Uint8Array): void {
    this.bytes = change(this.bytes.slice())
    this.synced = change(this.synced.slice())
  }
}

type Names = Map<string, Inode>

function mapValues<From, To>(map: ReadonlyMap<string, From>, convert: (value: From) => To): Map<string, To> {
  return new Map([...map].map(([name, value]) => [name, convert(value)]))
}

interface PendingCall {
  /** Applies the call's effect if the power fails while it is pending. */
  readonly interrupt: () => void
  readonly finish: () => void
  turns: number
}

export class SimulatedFiles implements StorageFiles {
  readonly path = '/memory'
  calls = 0
  syncs = 0
  /** The call that fails. With `isForEver`, all later calls fail too, as if the process had died there. */
  failsAt: { readonly call: number; readonly isForEver: boolean } | undefined
  /** If true, no file can grow. */
  isFull = false
  #files: Names
  /** The names on disk, and after each change since. */
  #versions: Names[]
  #isLocked = false
  readonly #pending: PendingCall[] = []
  /** Incremented by each crash. Calls of an earlier process never return. */
  #process = 0

  constructor(files: ReadonlyMap<string, Uint8Array> = new Map()) {
    this.#files = mapValues(files, bytes => new Inode(bytes))
    this.#versions = [new Map(this.#files)]
  }

  // The file system. Each call takes effect before it returns its promise.

  #call(): void {
    if (++this.calls === this.failsAt?.call || this.#isDead)
      throw new Error(`no space left on device (call ${this.calls})`)
  }

  get #isDead(): boolean {
    return this.failsAt?.isForEver === true && this.calls >= this.failsAt.call
  }

  async list(): Promise<readonly string[]> {
    this.#call()
    return [...this.#files.keys()]
  }

  async read(name: string): Promise<Uint8Array> {
    this.#call()
    return this.#files.get(name)!.shared().bytes
  }

  async openReader(name: string): Promise<StorageReader> {
    const bytes = await this.read(name)
    const read = async (at: number, length: number, buffer: Uint8Array = new Uint8Array(length)) => {
      if (at + length > bytes.length) throw new Error(`${name} has become shorter`)
      // Spoils all that a caller has kept of an earlier read into this buffer.
      buffer.fill(0xee).set(bytes.subarray(at, at + length))
      return buffer.subarray(0, length)
    }
    return { size: bytes.length, read, close: async () => {} }
  }

  async space(): Promise<StorageSpace> {
    return { freeBytes: this.isFull ? 0 : VOLUME_BYTES, totalBytes: VOLUME_BYTES }
  }

  async open(name: string, isSynced = false): Promise<StorageFile> {
    this.#call()
    if (!this.#files.has(name)) this.#versions.push(new Map(this.#files.set(name, new Inode(new Uint8Array()))))
    const file = this.#files.get(name)!
    return {
      write: async (bytes, at) => {
        this.#call()
        const end = at + bytes.length
        if (this.isFull && end > file.bytes.length) throw new Error('no space left on device')
        file.write(bytes, at)
        if (isSynced) this.#sync(file, sectorsOf(at, end), Math.max(end, file.synced.length))
      },
      sync: async () => this.#sync(file, [...file.dirty], file.bytes.length),
      truncate: async length => {
        this.#call()
        file.truncate(length)
      },
      close: async () => {},
    }
  }

  #sync(file: Inode, sectors: readonly number[], length: number): void {
    this.syncs++
    try {
      this.#call()
      file.sync(sectors, length)
    } finally {
      // Linux marks the pages clean even if the disk has failed.
      if (!this.#isDead) for (const sector of sectors) file.dirty.delete(sector)
    }
  }

  async rename(from: string, to: string): Promise<void> {
    this.#call()
    this.#files.set(to, this.#files.get(from)!)
    this.#files.delete(from)
    this.#versions.push(new Map(this.#files))
  }

  async remove(name: string): Promise<void> {
    this.#call()
    this.#files.delete(name)
    this.#versions.push(new Map(this.#files))
  }

  async syncNames(): Promise<void> {
    this.syncs++
    this.#call()
    this.#versions = [new Map(this.#files)]
  }

  async lock(): Promise<boolean> {
    if (this.#isLocked) return false
    this.#isLocked = true
    return true
  }

  async unlock(): Promise<void> {
    this.#isLocked = false
  }

  // Copies, for tests that try every outcome.

  /** The current file contents. Copy them before modifying them. */
  get contents(): Map<string, Uint8Array> {
    return mapValues(this.#files, file => file.shared().bytes)
  }

  /** The directory as a restarted process finds it, with the same page cache. */
  restarted(): SimulatedFiles {
    const files = this.#versions.flatMap(names => [...names.values()])
    const copies = new Map(files.map(file => [file, new Inode(file.shared().bytes, file.synced, file.dirty)]))
    const next = new SimulatedFiles()
    next.#versions = this.#versions.map(names => mapValues(names, file => copies.get(file)!))
    next.#files = new Map(next.#versions.at(-1))
    return next
  }

  /** What a power cut may leave: only what was synced, or also some sectors and some changes of names. */
  *powerCuts(): Generator<SimulatedFiles> {
    const onDisk = this.#versions[0]!
    const nameSets = [onDisk]
    for (const name of new Set([...onDisk.keys(), ...this.#files.keys()])) {
      const file = this.#files.get(name)
      const isRenamed = file === undefined && [...this.#files.values()].includes(onDisk.get(name)!)
      if (file === onDisk.get(name) || isRenamed) continue
      const names = new Map([...onDisk].filter(([other, each]) => other !== name && each !== file))
      nameSets.push(file === undefined ? names : names.set(name, file))
    }
    if (nameSets.length > 2) nameSets.push(this.#files)
    for (const names of nameSets) {
      yield new SimulatedFiles(mapValues(names, file => file.shared().synced))
      if ([...names.values()].every(({ dirty }) => dirty.size === 0)) continue
      for (const isWritten of TEARS) yield new SimulatedFiles(mapValues(names, file => file.torn(isWritten)))
    }
  }

  // Random histories.

  /** The view of one process, until its crash. Calls wait for `work`, and report that, unless `isImmediate` is set. */
  mount(isImmediate = false, waits = (): void => {}): StorageFiles {
    const process = this.#process
    const now = <T>(call: () => Promise<T>): Promise<T> => (process === this.#process ? call() : new Promise(() => {}))
    const later = (call: () => Promise<void>, interrupt = () => {}): Promise<void> =>
      now(
        isImmediate
          ? call
          : () =>
              new Promise(resolve => {
                this.#pending.push({ interrupt, turns: 0, finish: () => resolve(call()) })
                waits()
              }),
      )
    const open = async (name: string, isSynced?: boolean): Promise<StorageFile> => {
      const file = await this.open(name, isSynced)
      const inode = this.#files.get(name)!
      return {
        write: (data, at) => {
          const write = (): Promise<void> => file.write(data, at)
          return isSynced ? later(write, () => inode.write(data, at)) : now(write)
        },
        sync: () => later(file.sync),
        truncate: length => now(() => file.truncate(length)),
        close: () => now(file.close),
      }
    }
    return {
      path: this.path,
      list: () => now(() => this.list()),
      read: name => now(() => this.read(name)),
      openReader: name => now(() => this.openReader(name)),
      space: () => now(() => this.space()),
      open: (name, isSynced) => now(() => open(name, isSynced)),
      rename: (from, to) => now(() => this.rename(from, to)),
      remove: name => now(() => this.remove(name)),
      syncNames: () => later(() => this.syncNames()),
      lock: () => now(async () => true),
      unlock: () => now(async () => {}),
    }
  }

  get isWriting(): boolean {
    return this.#pending.length > 0
  }

  /** Each pending call finishes with the probability `speed`, once it has waited for `leastTurns`. */
  work(prng: Prng, speed: number, leastTurns = 0): void {
    for (const call of this.#pending.splice(0)) {
      if (call.turns++ >= leastTurns && prng.chance(speed)) call.finish()
      else this.#pending.push(call)
    }
  }

  /** Any prefix of the changes of names may survive a power cut. */
  crash(prng: Prng, isPowerCut: boolean): void {
    this.#process++
    for (const { interrupt } of this.#pending.splice(0)) if (prng.chance(0.8)) interrupt()
    if (!isPowerCut) return
    this.#files = mapValues(prng.pick(this.#versions), file => new Inode(file.randomlyTorn(prng)))
    this.#versions = [new Map(this.#files)]
  }

  /** Damages one byte, sector or page of a file, truncates it, or removes it. Returns what it did. */
  damage(prng: Prng): string {
    const names = [...this.#files.keys()].filter(name => !name.startsWith('damaged-'))
    if (names.length === 0) return 'nothing'
    const lastLog = names.findLast(name => name.startsWith('log-'))
    const name = lastLog !== undefined && prng.chance(0.5) ? lastLog : prng.pick(names)
    const inode = this.#files.get(name)!
    const at = placeIn(prng, inode.bytes)
    const roll = prng.float()
    if (roll < 0.1 || inode.bytes.length === 0) {
      for (const version of [this.#files, ...this.#versions]) version.delete(name)
      return `${name} is removed`
    }
    if (roll < 0.2) {
      inode.damage(copy => copy.subarray(0, at))
      return `${name} is truncated at byte ${at}`
    }
    if (roll < 0.35) {
      const size = prng.pick([SECTOR_BYTES, PAGE_BYTES])
      const from = at - (at % size)
      inode.damage(copy => copy.fill(0, from, from + size))
      return `${size} bytes of ${name} are zeroed at byte ${from}`
    }
    const flipped = inode.bytes[at]! ^ (1 << prng.int(8))
    inode.damage(copy => copy.fill(flipped, at, at + 1))
    return `a bit of byte ${at} of ${name} is flipped`
  }
}

/** Most of a file is padding, so most places are chosen among the other bytes, and many near their end. */
function placeIn(prng: Prng, bytes: Uint8Array): number {
  const used: number[] = []
  for (let at = 1; at < bytes.length; at++) if (bytes[at] !== bytes[at - 1]) used.push(at)
  if (used.length === 0 || prng.chance(0.1)) return prng.int(bytes.length)
  return prng.pick(prng.chance(0.5) ? used.slice(-100) : used)
}
