// A file system for one directory, whose writes finish under the simulator's control. It models power cuts: any sectors
// of each unsynced write may survive, and any prefix of the directory changes.

import type { StorageFile, StorageFiles } from '../../../src/library/replication/storage/files.js'
import type { Prng } from '../../../src/sim/prng.js'

const SECTOR_BYTES = 512
const PAGE_BYTES = 4096

class Inode {
  bytes: Uint8Array = new Uint8Array()
  /** The content at the last sync; undefined if nothing has changed since. */
  synced: Uint8Array | undefined

  write(data: Uint8Array, at: number): void {
    if (at + data.length > this.bytes.length) this.resize(at + data.length)
    this.bytes.set(data, at)
  }

  resize(length: number): void {
    const bytes = new Uint8Array(length)
    bytes.set(this.bytes.subarray(0, length))
    this.bytes = bytes
  }

  willChange(): void {
    this.synced ??= this.bytes.slice()
  }

  cutPower(prng: Prng): void {
    const { synced } = this
    if (synced === undefined) return
    const keptShare = prng.pick([0, 0.5, 0.9, 1])
    for (let at = 0; at < this.bytes.length; at += SECTOR_BYTES) {
      if (prng.chance(keptShare)) continue
      const sector = this.bytes.subarray(at, at + SECTOR_BYTES).fill(0)
      sector.set(synced.subarray(at, at + sector.length))
    }
    if (this.bytes.length < synced.length) {
      if (prng.chance(0.5)) this.bytes = synced
    } else if (prng.chance(0.5)) this.resize(synced.length)
    this.synced = undefined
  }
}

interface PendingCall {
  /** Applies the call's effect if the power fails while it is pending. */
  readonly interrupt: () => void
  readonly finish: () => void
}

export class SimulatedFiles {
  readonly #prng: Prng
  #names = new Map<string, Inode>()
  /** The names on disk, and after each change since. */
  #versions = [new Map<string, Inode>()]
  #pending: PendingCall[] = []
  /** Incremented by each crash. Calls of an earlier process never return. */
  #process = 0

  constructor(prng: Prng) {
    this.#prng = prng
  }

  /** Each pending call finishes with this probability. */
  work(speed: number): void {
    const pending = this.#pending
    this.#pending = []
    for (const call of pending) {
      if (this.#prng.chance(speed)) call.finish()
      else this.#pending.push(call)
    }
  }

  crash(isPowerCut: boolean): void {
    this.#process++
    for (const { interrupt } of this.#pending.splice(0)) if (this.#prng.chance(0.8)) interrupt()
    if (!isPowerCut) return
    this.#names = new Map(this.#prng.pick(this.#versions))
    this.#versions = [new Map(this.#names)]
    for (const inode of this.#names.values()) inode.cutPower(this.#prng)
  }

  /** Damages one byte, sector or page of a file, truncates it, or removes it. Returns what it did. */
  damage(): string {
    const prng = this.#prng
    const names = [...this.#names.keys()].filter(name => !name.startsWith('damaged-'))
    if (names.length === 0) return 'nothing'
    const lastLog = names.findLast(name => name.startsWith('log-'))
    const name = lastLog !== undefined && prng.chance(0.5) ? lastLog : prng.pick(names)
    const inode = this.#names.get(name)!
    const at = this.#placeIn(inode.bytes)
    const roll = prng.float()
    if (roll < 0.1 || inode.bytes.length === 0) {
      for (const version of [this.#names, ...this.#versions]) version.delete(name)
      return `${name} is removed`
    }
    if (roll < 0.2) {
      inode.resize(at)
      return `${name} is truncated at byte ${at}`
    }
    if (roll < 0.35) {
      const size = prng.pick([SECTOR_BYTES, PAGE_BYTES])
      const from = at - (at % size)
      inode.bytes.fill(0, from, from + size)
      return `${size} bytes of ${name} are zeroed at byte ${from}`
    }
    inode.bytes[at]! ^= 1 << prng.int(8)
    return `a bit of byte ${at} of ${name} is flipped`
  }

  /** Most of a file is padding, so most places are chosen among the other bytes, and many near their end. */
  #placeIn(bytes: Uint8Array): number {
    const prng = this.#prng
    const used: number[] = []
    for (let at = 1; at < bytes.length; at++) if (bytes[at] !== bytes[at - 1]) used.push(at)
    if (used.length === 0 || prng.chance(0.1)) return prng.int(bytes.length)
    return prng.pick(prng.chance(0.5) ? used.slice(-100) : used)
  }

  /** The view of one process. With `isImmediate`, calls do not wait for `work`. */
  mount(isImmediate = false): StorageFiles {
    const process = this.#process
    const now = <T>(action: () => T): Promise<T> =>
      process === this.#process ? Promise.resolve(action()) : new Promise(() => {})
    const later = (action: () => void, interrupt = () => {}): Promise<void> =>
      isImmediate
        ? now(action)
        : new Promise(resolve => {
            if (process === this.#process) this.#pending.push({ interrupt, finish: () => resolve(action()) })
          })
    const changeNames = (change: () => void): void => {
      change()
      this.#versions.push(new Map(this.#names))
    }
    const open = (name: string, isSynced = false): StorageFile => {
      if (!this.#names.has(name)) changeNames(() => this.#names.set(name, new Inode()))
      const inode = this.#names.get(name)!
      const writeToCache = (data: Uint8Array, at: number): void => {
        inode.willChange()
        inode.write(data, at)
      }
      const writeToDisk = (data: Uint8Array, at: number): void => {
        inode.write(data, at)
        if (inode.synced === undefined) return
        const disk = new Inode()
        disk.write(inode.synced, 0)
        disk.write(data, at)
        inode.synced = disk.bytes
      }
      return {
        write: (data, at) =>
          isSynced
            ? later(
                () => writeToDisk(data, at),
                () => writeToCache(data, at),
              )
            : now(() => writeToCache(data, at)),
        sync: () =>
          later(() => {
            inode.synced = undefined
          }),
        truncate: length =>
          now(() => {
            inode.willChange()
            inode.resize(length)
          }),
        close: () => now(() => {}),
      }
    }
    return {
      path: '/simulated',
      list: () => now(() => [...this.#names.keys()]),
      read: name => now(() => this.#names.get(name)!.bytes.slice()),
      open: (name, isSynced) => now(() => open(name, isSynced)),
      rename: (from, to) =>
        now(() =>
          changeNames(() => {
            this.#names.set(to, this.#names.get(from)!)
            this.#names.delete(from)
          }),
        ),
      remove: name => now(() => changeNames(() => this.#names.delete(name))),
      syncNames: () =>
        later(() => {
          this.#versions = [new Map(this.#names)]
        }),
      lock: () => now(() => true),
      unlock: () => now(() => {}),
    }
  }
}
