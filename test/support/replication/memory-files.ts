// A directory in memory, for the files of replicas: knows what would be left after a power cut, and fails when told to.

import type { StorageFile, StorageFiles } from '../../../src/library/replication/storage/files.js'

interface MemoryFile {
  bytes: Uint8Array
  synced: Uint8Array
}

function tear({ bytes, synced }: MemoryFile): Uint8Array {
  const from = bytes.findIndex((byte, i) => byte !== synced[i])
  if (from < 0) return synced
  const middle = from + Math.ceil((bytes.length - from) / 2)
  const torn = new Uint8Array(Math.max(synced.length, middle))
  torn.set(synced)
  torn.set(bytes.subarray(from, middle), from)
  return torn
}

export class MemoryFiles implements StorageFiles {
  readonly path = '/memory'
  #files: Map<string, MemoryFile>
  /** Names that are on disk. */
  #names: Map<string, MemoryFile>
  #isLocked = false
  calls = 0
  /** Of that call on, or only that one, the disk is full. */
  failsAt: { readonly call: number; readonly isForEver: boolean } | undefined

  constructor(files: ReadonlyMap<string, Uint8Array> = new Map()) {
    this.#files = new Map([...files].map(([name, bytes]) => [name, { bytes: bytes.slice(), synced: bytes.slice() }]))
    this.#names = new Map(this.#files)
  }

  /** As they are now. */
  get contents(): Map<string, Uint8Array> {
    return new Map([...this.#files].map(([name, { bytes }]) => [name, bytes]))
  }

  /** What a power cut leaves: of the last write, one half. */
  get left(): MemoryFiles {
    return new MemoryFiles(new Map([...this.#names].map(([name, file]) => [name, tear(file)])))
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
    return this.#files.get(name)!.bytes.slice()
  }

  async open(name: string): Promise<StorageFile> {
    await this.#call()
    const file = this.#files.get(name) ?? { bytes: new Uint8Array(), synced: new Uint8Array() }
    this.#files.set(name, file)
    const resize = (length: number) => {
      const bytes = new Uint8Array(length)
      bytes.set(file.bytes.subarray(0, length))
      file.bytes = bytes
    }
    return {
      write: async (bytes, at) => {
        await this.#call()
        if (at + bytes.length > file.bytes.length) resize(at + bytes.length)
        file.bytes.set(bytes, at)
      },
      sync: async () => {
        await this.#call()
        file.synced = file.bytes.slice()
      },
      truncate: async length => {
        await this.#call()
        resize(length)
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
