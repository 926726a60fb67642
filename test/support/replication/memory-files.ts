// A directory in memory, for the files of replicas. It has a page cache as Linux does, knows what a power cut may
// leave, and fails on request.

import type { StorageFile, StorageFiles } from '../../../src/library/replication/storage/files.js'

export const SECTOR_BYTES = 512

interface MemoryFile {
  /** The current content, as reads return it. Never changed in place. */
  bytes: Uint8Array
  synced: Uint8Array
  /** Sectors that the next sync writes. */
  readonly dirty: Set<number>
}

function resized(bytes: Uint8Array, length: number): Uint8Array {
  const copy = new Uint8Array(length)
  copy.set(bytes.subarray(0, length))
  return copy
}

/** The file on disk, when some of its dirty sectors have been written. */
function withSectors({ bytes, synced }: MemoryFile, sectors: readonly number[]): Uint8Array {
  const result = resized(synced, bytes.length)
  for (const at of sectors.map(sector => sector * SECTOR_BYTES)) {
    if (at < bytes.length) result.set(bytes.subarray(at, at + SECTOR_BYTES), at)
  }
  return result
}

/** Which of `count` dirty sectors reach the disk. */
const TEARS: readonly ((i: number, count: number) => boolean)[] = [
  i => i === 0,
  i => i > 0,
  (i, count) => i === count - 1,
  (i, count) => i < count - 1,
  (i, count) => i === 0 || i === count - 1,
  i => i % 2 === 1,
]

export class MemoryFiles implements StorageFiles {
  readonly path = '/memory'
  readonly #files: Map<string, MemoryFile>
  /** The directory entries that have been synced to disk. */
  #names: Map<string, MemoryFile>
  #isLocked = false
  calls = 0
  syncs = 0
  /** The call that fails. With `isForEver`, all later calls fail too, as if the process had died there. */
  failsAt: { readonly call: number; readonly isForEver: boolean } | undefined
  /** If true, no file can grow. */
  isFull = false

  constructor(files: ReadonlyMap<string, Uint8Array> = new Map()) {
    this.#files = new Map([...files].map(([name, bytes]) => [name, { bytes, synced: bytes, dirty: new Set() }]))
    this.#names = new Map(this.#files)
  }

  /** The current file contents. Copy them before modifying them. */
  get contents(): Map<string, Uint8Array> {
    return new Map([...this.#files].map(([name, { bytes }]) => [name, bytes]))
  }

  /** The directory as a restarted process finds it, with the same page cache. */
  restarted(): MemoryFiles {
    const next = new MemoryFiles()
    const copies = new Map<MemoryFile, MemoryFile>()
    for (const file of [...this.#files.values(), ...this.#names.values()]) {
      copies.set(file, { ...file, dirty: new Set(file.dirty) })
    }
    for (const [name, file] of this.#files) next.#files.set(name, copies.get(file)!)
    for (const [name, file] of this.#names) next.#names.set(name, copies.get(file)!)
    return next
  }

  /** What a power cut may leave: only what was synced, or also some sectors and some changes of names. */
  *powerCuts(): Generator<MemoryFiles> {
    const nameSets = [this.#names]
    for (const name of new Set([...this.#names.keys(), ...this.#files.keys()])) {
      const file = this.#files.get(name)
      const isRenamed = file === undefined && [...this.#files.values()].includes(this.#names.get(name)!)
      if (file === this.#names.get(name) || isRenamed) continue
      const names = new Map([...this.#names].filter(([other, each]) => other !== name && each !== file))
      nameSets.push(file === undefined ? names : names.set(name, file))
    }
    if (nameSets.length > 2) nameSets.push(this.#files)
    for (const names of nameSets) {
      yield new MemoryFiles(new Map([...names].map(([name, { synced }]) => [name, synced])))
      if ([...names.values()].every(({ dirty }) => dirty.size === 0)) continue
      for (const isWritten of TEARS) {
        const tear = (file: MemoryFile): Uint8Array => {
          const dirty = [...file.dirty].sort((a, b) => a - b)
          return withSectors(
            file,
            dirty.filter((_, i) => isWritten(i, dirty.length)),
          )
        }
        yield new MemoryFiles(new Map([...names].map(([name, file]) => [name, tear(file)])))
      }
    }
  }

  async #call(): Promise<void> {
    const call = ++this.calls
    await undefined
    const { failsAt } = this
    if (failsAt !== undefined && (failsAt.isForEver ? call >= failsAt.call : call === failsAt.call)) {
      throw new Error(`no space left on device (call ${call})`)
    }
  }

  async list(): Promise<readonly string[]> {
    await this.#call()
    return [...this.#files.keys()]
  }

  async read(name: string): Promise<Uint8Array> {
    await this.#call()
    return this.#files.get(name)!.bytes
  }

  async open(name: string, isSynced = false): Promise<StorageFile> {
    await this.#call()
    const file = this.#files.get(name) ?? { bytes: new Uint8Array(), synced: new Uint8Array(), dirty: new Set() }
    this.#files.set(name, file)
    const sync = async (): Promise<void> => {
      this.syncs++
      try {
        await this.#call()
        file.synced = withSectors(file, [...file.dirty])
      } finally {
        // Linux marks the pages clean even if the disk has failed.
        if (!this.failsAt?.isForEver || this.calls < this.failsAt.call) file.dirty.clear()
      }
    }
    return {
      write: async (bytes, at) => {
        await this.#call()
        const end = at + bytes.length
        if (this.isFull && end > file.bytes.length) throw new Error('no space left on device')
        file.bytes = resized(file.bytes, Math.max(end, file.bytes.length))
        file.bytes.set(bytes, at)
        for (let sector = Math.floor(at / SECTOR_BYTES); sector * SECTOR_BYTES < end; sector++) file.dirty.add(sector)
        if (isSynced) await sync()
      },
      sync,
      truncate: async length => {
        await this.#call()
        file.bytes = resized(file.bytes, length)
      },
      close: async () => {},
    }
  }

  async rename(from: string, to: string): Promise<void> {
    await this.#call()
    this.#files.set(to, this.#files.get(from)!)
    this.#files.delete(from)
  }

  async remove(name: string): Promise<void> {
    await this.#call()
    this.#files.delete(name)
  }

  async syncNames(): Promise<void> {
    this.syncs++
    await this.#call()
    this.#names = new Map(this.#files)
  }

  async lock(): Promise<boolean> {
    if (this.#isLocked) return false
    this.#isLocked = true
    return true
  }

  async unlock(): Promise<void> {
    this.#isLocked = false
  }
}
