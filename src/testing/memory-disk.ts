// The disk of a node of a test cluster. It outlives the node, so a restart runs the real recovery. In: the calls of
// replica directories. Out: the same bytes. Every write is complete and durable at once.

import { randomInt } from 'node:crypto'
import { basename, dirname, resolve } from 'node:path'
import type { ClusterHandle } from '../connection/core/handle.js'
import { ServiceStorage } from '../coordination/storage/service-storage.js'
import { FIRST_WITNESS } from '../replication/consensus/replica-id.js'
import type { ApplicationDisk } from '../replication/storage/default-folder.js'
import { ReplicaDirectory } from '../replication/storage/directory.js'
import type { StorageFile, StorageFiles, StorageReader, StorageSpace } from '../replication/storage/files.js'
import type { LocationsDisk, StoredApplications } from '../replication/storage/stored-applications.js'

class MemoryFile implements StorageFile {
  #buffer = new Uint8Array()
  #length = 0

  get bytes(): Uint8Array {
    return this.#buffer.slice(0, this.#length)
  }

  get size(): number {
    return this.#length
  }

  async read(at: number, length: number): Promise<Uint8Array> {
    if (at + length > this.#length) throw new Error('the file was truncated')
    return this.#buffer.slice(at, at + length)
  }

  async write(bytes: Uint8Array, at: number): Promise<void> {
    this.#resize(Math.max(this.#length, at + bytes.length))
    this.#buffer.set(bytes, at)
  }

  async truncate(length: number): Promise<void> {
    this.#buffer.fill(0, length)
    this.#resize(length)
  }

  copy(): MemoryFile {
    const copy = new MemoryFile()
    copy.#buffer = this.#buffer.slice()
    copy.#length = this.#length
    return copy
  }

  async sync(): Promise<void> {}

  async close(): Promise<void> {}

  #resize(length: number): void {
    this.#length = length
    if (length <= this.#buffer.length) return
    const grown = new Uint8Array(Math.max(length, 2 * this.#buffer.length))
    grown.set(this.#buffer)
    this.#buffer = grown
  }
}

class MemoryDirectory implements StorageFiles {
  readonly path: string
  readonly #files = new Map<string, MemoryFile>()
  #isLocked = false

  constructor(path: string) {
    this.path = path
  }

  async list(): Promise<readonly string[]> {
    return [...this.#files.keys()]
  }

  async read(name: string): Promise<Uint8Array> {
    return this.#existing(name).bytes
  }

  async openReader(name: string): Promise<StorageReader> {
    return this.#existing(name)
  }

  async space(): Promise<StorageSpace> {
    return { freeBytes: Number.MAX_SAFE_INTEGER, totalBytes: Number.MAX_SAFE_INTEGER }
  }

  async open(name: string): Promise<StorageFile> {
    if (!this.#files.has(name)) this.#files.set(name, new MemoryFile())
    return this.#existing(name)
  }

  async rename(from: string, to: string): Promise<void> {
    this.#files.set(to, this.#existing(from))
    this.#files.delete(from)
  }

  async remove(name: string): Promise<void> {
    this.#files.delete(name)
  }

  async syncNames(): Promise<void> {}

  async lock(): Promise<boolean> {
    const wasFree = !this.#isLocked
    this.#isLocked = true
    return wasFree
  }

  async unlock(): Promise<void> {
    this.#isLocked = false
  }

  /** A copy without the lock, which the calls of the previous run of the node no longer reach. */
  afterRestart(): MemoryDirectory {
    const copy = new MemoryDirectory(this.path)
    for (const [name, file] of this.#files) copy.#files.set(name, file.copy())
    return copy
  }

  #existing(name: string): MemoryFile {
    const file = this.#files.get(name)
    if (file === undefined) throw Object.assign(new Error(`${this.path}/${name} does not exist`), { code: 'ENOENT' })
    return file
  }
}

export class MemoryDisk implements ApplicationDisk, LocationsDisk {
  /** The last ring sequence number, which a real node keeps in its ring id file. */
  ringSequence = 0
  nodeFolder: string | undefined = resolve('/(virtual disk)')
  stored?: StoredApplications | undefined
  #locations: string | undefined
  readonly #directories = new Map<string, MemoryDirectory>()

  directoryOf(path: string): StorageFiles {
    const directory = this.#directories.get(path) ?? new MemoryDirectory(path)
    this.#directories.set(path, directory)
    return directory
  }

  filesAt(path: string): StorageFiles {
    return this.directoryOf(resolve(path))
  }

  readonly list = async (path: string): Promise<readonly string[]> => {
    const folder = resolve(path)
    const below = [...this.#directories.keys()].filter(each => dirname(each) === folder).map(each => basename(each))
    return [...below, ...((await this.#directories.get(folder)?.list()) ?? [])]
  }

  async readLocations(): Promise<string | undefined> {
    return this.#locations
  }

  async writeLocations(text: string): Promise<void> {
    this.#locations = text
  }

  async mountPointOf(): Promise<string> {
    return '/'
  }

  /** The disk for the next run of the node. A replica of the previous run may still wait for its state machine. */
  afterRestart(): MemoryDisk {
    const disk = new MemoryDisk()
    disk.ringSequence = this.ringSequence
    disk.#locations = this.#locations
    for (const [path, directory] of this.#directories) disk.#directories.set(path, directory.afterRestart())
    return disk
  }
}

export class MemoryDiskStorage extends ServiceStorage {
  readonly #cluster: ClusterHandle
  readonly #disk: MemoryDisk

  constructor(cluster: ClusterHandle, disk: MemoryDisk) {
    super(cluster)
    this.#cluster = cluster
    this.#disk = disk
  }

  override isResponsibleFor(): boolean {
    return true
  }

  /** Opens a replica directory without write batching, because batching needs a real timer. */
  override open(service: string, group: string): Promise<ReplicaDirectory> {
    const { nodeId, context } = this.#cluster
    return ReplicaDirectory.open(this.#disk.directoryOf(service), {
      name: group,
      isSynced: true,
      self: { nodeId, pid: process.pid, incarnation: randomInt(FIRST_WITNESS) },
      log: (level, message) => context.log(level, message),
    })
  }
}
