// The files of one service on a shared volume (volume.ts). In: the calls of its directory. Out: the same calls, with
// their sizes counted. A write that finds the volume full is repeated with space from the reserve. If the other nodes
// have room, it fails instead, while this replica still has the room to write a new image later.
// On a full volume, small files are reused instead of removed, because another program may take any freed space.

import { fileNumber, inodeFile, logFile, spareFile, stateFile } from './file-names.js'
import { isNearlyFull, type StorageFile, type StorageFiles, type StorageReader, type StorageSpace } from './files.js'
import { Reserve, sizeOfFile } from './reserve.js'
import type { Volume, VolumeShare } from './volume.js'

/** An empty log file, and the parts of an image that the size of the data does not cover. */
const EMPTY_BYTES = 40 << 10
const RELEASE_BYTES_MIN = 64 << 10
/** The space of a larger file must serve all services, so it is not kept for reuse. */
const SPARE_BYTES_MAX = 128 << 10
/** A requested image that has not started after this time was dropped. */
const IMAGE_START_MS = 2000
const DELAY_POLL_MS = 5
/** The time for the other nodes to report that their volumes have filled at the same moment. */
export const SPACE_REPORT_MS = 250

/** The replica that writes the files. */
export interface VolumeUser {
  readonly hasState: boolean
  /** An upper bound of the size of a snapshot. Undefined for a service that does not count its data. */
  readonly snapshotBytes: number | undefined
  /** True if the data is far beyond what fits this volume. */
  readonly isOverfull: boolean
  /** True if the other nodes have the room to commit without this one. */
  readonly isDispensable: boolean
  /** Whether durable commits wait for this disk. Undefined if that is unknown, or if it would not be enough. */
  readonly blocksCommits: boolean | undefined
  /** Fits the optional part of a snapshot to the free space. */
  limitHistory(): void
  compact(): void
}

function isImage(name: string): boolean {
  return name.startsWith('state-') && name !== spareFile(name)
}

export class VolumeFiles implements StorageFiles, VolumeShare {
  readonly reserve: Reserve | undefined
  user: VolumeUser | undefined
  kept: { readonly isEmpty: boolean; trim(): void } | undefined
  fileBytes = 0
  /** True from the removal of an outdated image until the next one is complete. */
  lacksImage = false
  /** The preallocated space of the current log file. */
  fillerBytes = (): number => 0
  readonly #files: StorageFiles
  readonly #volume: Volume
  /** The sizes of the state and log files. */
  readonly #sizes = new Map<string, number>()
  /** The files that were opened, and not removed since. A write may complete after the removal. */
  readonly #opened = new Set<string>()
  /** The names of the open files. A late read or write must not reach a file that has been reused. */
  readonly #namesInUse: string[] = []
  #hasInodes = false
  #openImage: string | undefined
  /** True if the open image only compacts the log, so that the replica can do without it. */
  #isImageOptional = false
  #imageDueAt = Number.NEGATIVE_INFINITY
  /** `compactedBytes` at the last request to compact, until the log grows. The same request would free nothing. */
  #requestedBytes: number | undefined

  constructor(files: StorageFiles, volume: Volume, keepsReserve: boolean) {
    this.#files = files
    this.#volume = volume
    this.reserve = keepsReserve ? new Reserve(files) : undefined
  }

  get #imageSizes(): readonly number[] {
    return [...this.#sizes].filter(([name]) => isImage(name)).map(([, bytes]) => bytes)
  }

  get compactedBytes(): number {
    const counted = this.user?.hasState ? this.user.snapshotBytes : undefined
    return EMPTY_BYTES + (counted ?? Math.max(0, ...this.#imageSizes))
  }

  get garbageBytes(): number {
    // On a full volume, it is not worth the reserve to free space that the log can still use.
    const usableBytes = this.#volume.isFull ? this.fillerBytes() : 0
    return this.fileBytes - usableBytes - this.#sizeOf(logFile(0)) - this.#sizeOf(stateFile(0)) - this.compactedBytes
  }

  /** Undefined while the directory with the reserve is not open. */
  get hasReserve(): boolean | undefined {
    return this.#volume.reserve?.exists
  }

  get unwrittenBytes(): number | undefined {
    if (this.#openImage !== undefined) return Math.max(0, this.compactedBytes - this.#sizeOf(this.#openImage))
    return this.#volume.timers.now() < this.#imageDueAt ? this.compactedBytes : undefined
  }

  get isCompacting(): boolean {
    return this.unwrittenBytes !== undefined || this.#imageSizes.length > 1
  }

  get mayCompact(): boolean {
    return this.user?.hasState === true && !this.isCompacting && this.#requestedBytes !== this.compactedBytes
  }

  /** Before the state is loaded, only the files bound its size. */
  get hasRoomForImage(): boolean {
    if (this.#volume.lacksInodes) return false
    const bytes = this.user?.hasState ? this.compactedBytes : this.fileBytes
    return this.#volume.spareBytes + (this.unwrittenBytes ?? 0) >= bytes + this.#volume.keptFromImage(bytes)
  }

  /** Limits the preallocation of a log that lives on the reserve. */
  get logGrowthBytes(): number | undefined {
    return this.#volume.unreservedBytes < this.#volume.logReserveBytes / 4 ? RELEASE_BYTES_MIN : undefined
  }

  /** True if a snapshot of this size fits only in place of the current files, and is worth their removal. */
  needsRoomOfFiles(snapshotBytes: number): boolean {
    const { spareBytes, logReserveBytes, isContested, lacksInodes } = this.#volume
    const blocksCommits = this.user?.blocksCommits
    if (snapshotBytes === 0 || isContested || lacksInodes || blocksCommits === undefined) return false
    // Without room to compact afterwards, the volume would soon be full again.
    if (!blocksCommits && snapshotBytes > this.fileBytes / 3) return false
    const lackingBytes = snapshotBytes + EMPTY_BYTES + RELEASE_BYTES_MIN - spareBytes
    return lackingBytes > 0 && lackingBytes + logReserveBytes / 2 <= this.fileBytes
  }

  get hasKeptFiles(): boolean {
    return this.kept?.isEmpty === false
  }

  trimKept(): void {
    this.kept?.trim()
  }

  async isShortOfSpace(): Promise<boolean> {
    // The first call may join a measurement from before the last change of the files.
    await this.#volume.measure()
    await this.#volume.measure()
    return this.#volume.isShort
  }

  limitHistory(): void {
    this.user?.limitHistory()
  }

  compact(): void {
    this.#requestedBytes = this.compactedBytes
    this.user?.compact()
  }

  /** Counts the space of an image from now on, although its file is opened later. */
  expectImage(): void {
    this.#imageDueAt = this.#volume.timers.now() + IMAGE_START_MS
  }

  /** Call this before a batch is appended. Returns a promise if the batch must wait for an image. */
  roomForBatch(bytes: number): Promise<void> | undefined {
    this.#requestedBytes = undefined
    this.#volume.review(bytes)
    return this.#volume.mustDelay(bytes) ? this.#delay(bytes) : undefined
  }

  async #delay(bytes: number): Promise<void> {
    while (this.#volume.mustDelay(bytes)) await this.#volume.timers.pause(DELAY_POLL_MS)
  }

  #sizeOf(name: string): number {
    return this.#sizes.get(name) ?? 0
  }

  /** `bytes` is undefined for a file that does not exist. */
  #setSize(name: string, bytes: number | undefined): void {
    if (fileNumber(name) === undefined) return
    this.fileBytes += (bytes ?? 0) - this.#sizeOf(name)
    this.#volume.recount()
    if (bytes === undefined || (bytes === 0 && name !== spareFile(name))) this.#sizes.delete(name)
    else this.#sizes.set(name, bytes)
  }

  #resized(name: string, bytes: number): void {
    if (this.#opened.has(name)) this.#setSize(name, bytes)
  }

  async #readSizes(): Promise<void> {
    this.#hasInodes = false
    this.#volume.delete(this)
    // The recovery reports files that cannot be read.
    for (const name of [...this.#sizes.keys(), ...(await this.list().catch(() => []))]) {
      if (fileNumber(name) !== undefined)
        this.#setSize(name, await sizeOfFile(this.#files, name).catch(() => undefined))
    }
    await this.reserve?.measure()
    await this.#volume.add(this)
  }

  async open(name: string, isSynced?: boolean): Promise<StorageFile> {
    const file = await this.#inUse(name, async () => {
      await this.#takeSpare(name).catch(() => {})
      return this.#withReserve(0, () => this.#openWithInode(name, isSynced))
    })
    this.#opened.add(name)
    // A copy-on-write file system needs space for that, too.
    const overwrite = (bytes: Uint8Array, at: number): Promise<void> =>
      this.#withReserve(bytes.length, () => file.write(bytes, at))
    if (isImage(name)) {
      this.#openImage = name
      this.#isImageOptional = Number.isFinite(this.#imageDueAt)
      this.#imageDueAt = Number.NEGATIVE_INFINITY
    }
    return {
      write: (bytes, at) =>
        at + bytes.length <= this.#sizeOf(name) ? overwrite(bytes, at) : this.#extendInSteps(name, file, bytes, at),
      sync: () => file.sync(),
      truncate: length => file.truncate(length).then(() => this.#resized(name, length)),
      close: () => {
        if (this.#openImage === name) this.#openImage = undefined
        return this.#close(name, file)
      },
    }
  }

  async #openWithInode(name: string, isSynced: boolean | undefined): Promise<StorageFile> {
    if (fileNumber(name) === undefined) return this.#files.open(name, isSynced)
    await this.#reserveInodes().catch(() => {})
    return this.#files.open(name, isSynced).catch(async (error: NodeJS.ErrnoException) => {
      if (error.code !== 'ENOSPC' || (await this.list()).includes(name)) throw error
      this.#hasInodes = false
      await this.#files.rename(inodeFile(name), name).catch(() => Promise.reject(error))
      return this.#files.open(name, isSynced)
    })
  }

  /** A restart of all nodes needs a new image and a new log for the locks. */
  async #reserveInodes(): Promise<void> {
    if (this.#hasInodes || this.#volume.lacksInodes) return
    for (const name of [stateFile(0), logFile(0)]) await (await this.#files.open(inodeFile(name))).close()
    this.#hasInodes = true
  }

  async #inUse<T>(name: string, open: () => Promise<T>): Promise<T> {
    this.#namesInUse.push(name)
    try {
      return await open()
    } catch (error) {
      await this.#close(name, undefined)
      throw error
    }
  }

  async #close(name: string, file: StorageFile | StorageReader | undefined): Promise<void> {
    await file?.close()
    const at = this.#namesInUse.indexOf(name)
    if (at >= 0) this.#namesInUse.splice(at, 1)
  }

  /** The old content is harmless: an image is truncated to its size, and a log accepts only batches with its salt. */
  async #takeSpare(name: string): Promise<void> {
    if (fileNumber(name) === undefined || !this.#sizes.has(spareFile(name))) return
    // rule: spare-replaces-no-file
    if ((await this.list()).includes(name)) return
    await this.rename(spareFile(name), name)
  }

  async #keepAsSpare(name: string): Promise<boolean> {
    if (!this.#sizes.has(name) || this.#sizeOf(name) > SPARE_BYTES_MAX || !(await isNearlyFull(this))) return false
    const spare = spareFile(name)
    if (name === spare) return true
    if (this.#sizes.has(spare) || this.#namesInUse.includes(name)) return false
    await this.rename(name, spare)
    return true
  }

  /** Another program may take what the reserve releases for one write, so that must be a small part of it. */
  async #extendInSteps(name: string, file: StorageFile, bytes: Uint8Array, at: number): Promise<void> {
    const { isFull, freeBytes, logReserveBytes } = this.#volume
    const fits = bytes.length + logReserveBytes / 4 <= freeBytes
    const step = isFull && fits ? RELEASE_BYTES_MIN * Math.max(1, logReserveBytes >> 20) : bytes.length
    for (let done = 0; done < bytes.length; done += step) {
      await this.#extend(name, file, bytes.subarray(done, done + step), at + done)
    }
  }

  async #extend(name: string, file: StorageFile, bytes: Uint8Array, at: number): Promise<void> {
    const volume = this.#volume
    const growsLog = at > 0 && name.startsWith('log-')
    // The last part of the reserve is for a clear, for a restart, and for the image of a state that was emptied.
    const keptBytes = growsLog ? volume.logReserveBytes / 4 : 0
    const lacksRoom = (): boolean =>
      growsLog
        ? !volume.isCompacting && volume.freeBytes - bytes.length < this.compactedBytes + keptBytes
        : at === 0 && isImage(name) && volume.freeBytes < this.compactedBytes
    if (await this.#givesUp(lacksRoom)) {
      const sizes = `${volume.freeBytes} bytes are free, and a snapshot needs ${this.compactedBytes}`
      throw Object.assign(new Error(`ENOSPC: no space left on device to compact: ${sizes}`), { code: 'ENOSPC' })
    }
    // Other programs must not find the volume full because of the reserve, unless they have filled it.
    const isTight = volume.unreservedBytes < bytes.length + volume.logReserveBytes / 2
    if (isTight && !volume.isContested && !volume.isFull && this.user?.isOverfull === false) {
      await volume.release(bytes.length + volume.logReserveBytes / 2, volume.logReserveBytes)
    }
    const cannotFit = isImage(name) && volume.freeBytes + at < this.compactedBytes - EMPTY_BYTES
    const release = async (wanted: number): Promise<boolean> => {
      if (growsLog) return this.#releaseForLog(wanted, keptBytes)
      const isOptional = isImage(name) && this.#isImageOptional
      const imageBytes = Math.max(this.compactedBytes, at + bytes.length)
      return !cannotFit && volume.release(wanted, isOptional ? volume.keptFromImage(imageBytes) : 0)
    }
    const write = async (): Promise<void> => {
      await file.write(bytes, at)
      this.#resized(name, at + bytes.length)
    }
    await this.#withReserve(bytes.length, write, release)
  }

  /** Most of the kept part is for the commands in flight, and for a clear. */
  async #releaseForLog(bytes: number, keptBytes: number): Promise<boolean> {
    const volume = this.#volume
    if (await volume.release(bytes, keptBytes)) return true
    volume.isExhausted = true
    // This reports it to the other nodes.
    await volume.measure()
    return volume.release(bytes, keptBytes / 3)
  }

  async #withReserve<T>(
    bytes: number,
    call: () => Promise<T>,
    release = (wanted: number): Promise<boolean> => this.#volume.release(wanted, 0),
  ): Promise<T> {
    const volume = this.#volume
    try {
      return await volume.change(bytes, call)
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error
      volume.starvedWrites++
      try {
        await volume.measure()
        // Released bytes cannot replace an inode.
        if (bytes === 0 && volume.lacksInodes) throw error
        const wanted = Math.max(bytes, RELEASE_BYTES_MIN)
        volume.foundFull(wanted)
        if (await this.#givesUp(() => this.user?.isOverfull === true)) throw error
        // Otherwise nothing could be deleted once another program has filled all volumes.
        // rule: full-volume-uses-reserve
        const isReleased = await release(wanted)
        if (!isReleased) throw error
        return await this.#withReserve(bytes, call, release)
      } finally {
        volume.starvedWrites--
      }
    }
  }

  async #givesUp(lacksRoom: () => boolean): Promise<boolean> {
    if (this.lacksImage) return false
    // The return needs an image, whose space another program may take.
    if (this.#volume.isContested || !lacksRoom() || !this.user?.isDispensable) return false
    await this.#volume.timers.pause(SPACE_REPORT_MS)
    await this.#volume.measure()
    return lacksRoom() && this.user?.isDispensable === true
  }

  async rename(from: string, to: string): Promise<void> {
    await this.#files.rename(from, to)
    this.#setSize(to, this.#sizeOf(from))
    this.#setSize(from, undefined)
  }

  async remove(name: string): Promise<void> {
    this.#opened.delete(name)
    if (await this.#keepAsSpare(name).catch(() => false)) return
    await this.#volume.change(this.#sizeOf(name), () =>
      this.#files.remove(name).then(() => this.#setSize(name, undefined)),
    )
    this.#volume.fileRemoved()
  }

  async lock(): Promise<boolean> {
    const isLocked = await this.#files.lock()
    if (isLocked) await this.#readSizes()
    return isLocked
  }

  async reclaim(): Promise<boolean> {
    const isNew = (await this.#files.reclaim?.()) ?? false
    if (isNew) await this.#readSizes()
    return isNew
  }

  async unlock(): Promise<void> {
    this.#volume.delete(this)
    // This waits for a change of the reserve that is in progress.
    await this.reserve?.measure()
    await this.#files.unlock()
  }

  get path(): string {
    return this.#files.path
  }

  list(): Promise<readonly string[]> {
    return this.#files.list()
  }

  read(name: string): Promise<Uint8Array> {
    return this.#files.read(name)
  }

  async openReader(name: string): Promise<StorageReader> {
    const reader = await this.#inUse(name, () => this.#files.openReader(name))
    return {
      size: reader.size,
      stamp: reader.stamp,
      read: (...args) => reader.read(...args),
      close: () => this.#close(name, reader),
    }
  }

  space(): Promise<StorageSpace> {
    return this.#files.space()
  }

  syncNames(): Promise<void> {
    return this.#files.syncNames()
  }

  abandon(): void {
    this.#volume.delete(this)
    this.#files.abandon?.()
  }

  onRemoved(callback: () => void): void {
    this.#files.onRemoved?.(callback)
  }
}
