// Shares one volume among the directories of a node's services, so that each can always be compacted. In: the sizes of
// their files and states, and the free space. Out: how much data fits, requests to compact, and the size of the
// reserve.
//
// A compaction needs the old image, the log and the new image at once, so the data may take a third of the capacity.

import type { Timer, Timers } from '../../connection/core/timers.js'
import type { StorageFiles } from './files.js'
import type { Reserve } from './reserve.js'

const MIB = 2 ** 20
/** The empty logs of all services. */
const FIXED_BYTES = MIB / 2
/** The reserve has a part for log entries and, unless the volume is ample, a part for an image. */
const LOG_RESERVE_BYTES_MAX = 8 * MIB
const IMAGE_RESERVE_BYTES_MAX = 64 * MIB
const AMPLE_BYTES = 4096 * MIB
/** A log file grows by up to this much more than a batch needs. */
const LOG_STEP_BYTES = MIB
/** A compaction must free at least this much, and a sixteenth of the image. */
const GARBAGE_BYTES_MIN = 64 << 10
const SMALL_FILE_BYTES = 32 << 10
/** A compaction creates two files, and several services may compact at once. */
const INODES_MIN = 8
/** Space is short once the data has this share of its limit. */
const SHORT_SHARE = 0.75
const MEASURE_MS = 1000
const AMPLE_MEASURE_MS = 5000

/** A directory, as the volume sees it. */
export interface VolumeShare extends Pick<StorageFiles, 'space'> {
  /** The size of its state and log files, now and after a compaction. */
  readonly fileBytes: number
  readonly compactedBytes: number
  /** The bytes that a compaction would free. */
  readonly garbageBytes: number
  /** The bytes that the image in progress has yet to write. Undefined without one. */
  readonly unwrittenBytes: number | undefined
  /** True from the start of an image until the files that it replaces are removed. */
  readonly isCompacting: boolean
  readonly mayCompact: boolean
  /** It has the files of replaced states, which `fileBytes` does not count. */
  readonly hasKeptFiles: boolean
  readonly reserve: Reserve | undefined
  limitHistory(): void
  trimKept(): void
  compact(): void
}

export class Volume {
  readonly timers: Timers
  /** Called after each measurement. */
  readonly listeners = new Set<() => void>()
  /** The free space plus this node's files. Infinite while it is unknown. */
  capacityBytes = Number.POSITIVE_INFINITY
  /** The writes that have found the volume full, and are being repeated. The reserve must not take their space back. */
  starvedWrites = 0
  /** True if another program takes the space that the reserve releases. */
  isContested = false
  /** True once a log has needed the last quarter of the reserve, until there is more space. */
  isExhausted = false
  /** True once a write or a measurement has found no free space beside the reserve, until there is room again. */
  isFull = false
  /** True while no files can be created. The logs then continue in their current files. */
  lacksInodes = false
  /** The highest capacity at which a write has failed while `isFull`. Another program has taken the rest. */
  #highestCapacityBytes = 0
  #shares: readonly VolumeShare[] = []
  /** The sum over the shares, which each batch of a log needs several times. */
  #fileBytes = 0
  #totalBytes = 0
  #isStuck = false
  /** The sizes of all changes of files that have started, and of those that have completed. */
  #startedBytes = 0
  #endedBytes = 0
  #measuring: Promise<void> | undefined
  #isRefilling = false
  #timer: Timer | undefined

  constructor(timers: Timers) {
    this.timers = timers
  }

  /** Includes the reserve. */
  get freeBytes(): number {
    return Math.max(0, this.capacityBytes - this.#fileBytes)
  }

  /** The free space that no image in progress needs. */
  get spareBytes(): number {
    return this.freeBytes - this.#sum(share => share.unwrittenBytes ?? 0)
  }

  /** The free space that other programs see. */
  get unreservedBytes(): number {
    return this.freeBytes - (this.reserve?.bytes ?? 0)
  }

  get isAmple(): boolean {
    return this.freeBytes > AMPLE_BYTES
  }

  get isCompacting(): boolean {
    return this.#shares.some(share => share.isCompacting)
  }

  get reserve(): Reserve | undefined {
    return this.#shares.find(share => share.reserve !== undefined)?.reserve
  }

  get logReserveBytes(): number {
    return Math.min(Math.floor(this.#totalBytes / 16), LOG_RESERVE_BYTES_MAX)
  }

  /** How much data all services together may store. 0 while the largest one cannot be compacted. */
  get dataBytesMax(): number {
    if (this.lacksInodes) return 0
    // Free space is low during a compaction, and returns after it.
    this.#isStuck = this.freeBytes < this.#largestBytes && (this.#isStuck || !this.isCompacting)
    return this.#isStuck ? 0 : Math.max(0, Math.floor((this.capacityBytes - this.logReserveBytes - FIXED_BYTES) / 3))
  }

  /** True if files that no replica needs must go, before they cause writes to be refused. */
  get isShort(): boolean {
    if (this.lacksInodes || this.unreservedBytes < this.logReserveBytes / 2) return true
    return this.#sum(share => share.compactedBytes) > SHORT_SHARE * this.dataBytesMax
  }

  get #largestBytes(): number {
    return Math.max(0, ...this.#shares.map(share => share.compactedBytes))
  }

  #sum(bytesOf: (share: VolumeShare) => number): number {
    return this.#shares.reduce((sum, share) => sum + bytesOf(share), 0)
  }

  /** Call this when `fileBytes` of a share has changed. */
  recount(): void {
    this.#fileBytes = this.#sum(share => share.fileBytes)
  }

  async add(share: VolumeShare): Promise<void> {
    this.#shares = [...this.#shares, share]
    this.recount()
    this.capacityBytes += share.fileBytes
    await this.measure()
  }

  delete(share: VolumeShare): void {
    if (!this.#shares.includes(share)) return
    this.#shares = this.#shares.filter(other => other !== share)
    this.recount()
    this.capacityBytes -= share.fileBytes + (share.reserve?.bytes ?? 0)
    if (this.#shares.length === 0) this.#timer?.cancel()
  }

  /** Runs a call that allocates or frees up to `bytes`. A measurement meanwhile may or may not include them. */
  async change<T>(bytes: number, call: () => Promise<T>): Promise<T> {
    this.#startedBytes += bytes
    try {
      return await call()
    } finally {
      this.#endedBytes += bytes
    }
  }

  /** Call this after a measurement. The write that has failed may itself occupy less than `bytes`. */
  foundFull(bytes: number): void {
    this.isFull = true
    this.#highestCapacityBytes = Math.max(this.#highestCapacityBytes, this.capacityBytes)
    this.isContested ||= this.#highestCapacityBytes - this.capacityBytes >= bytes
  }

  /** The part of the reserve that a compaction leaves to the logs. If it fails, it may lose all that it has taken. */
  keptFromImage(imageBytes: number): number {
    // rule: compaction-spares-contested-reserve
    const mayLose = this.isContested && imageBytes > this.logReserveBytes / 4
    return mayLose ? this.logReserveBytes / 2 : 0
  }

  /** Moves the space of a removed file into the reserve, before another program takes it. */
  fileRemoved(): void {
    if (this.isFull) this.#refill()
  }

  /** Frees a part of the reserve. False if there is none left. */
  release(bytes: number, keptBytes: number): Promise<boolean> {
    return this.change(bytes, async () => (await this.reserve?.release(bytes, keptBytes)) ?? false)
  }

  /** Writes a small file beside the directories, with space from the reserve if necessary. */
  writeBeside(write: () => Promise<void>): Promise<void> {
    return write().catch(async (error: NodeJS.ErrnoException) => {
      if (error.code !== 'ENOSPC' || this.lacksInodes || !(await this.release(SMALL_FILE_BYTES, 0))) throw error
      return write()
    })
  }

  /** Joins a measurement that is in progress. Never rejects: writes report a disk that fails. */
  measure(): Promise<void> {
    this.#measuring ??= this.#measure()
      .catch(() => {})
      .then(() => this.#measured())
    return this.#measuring
  }

  async #measure(): Promise<void> {
    const endedBytes = this.#endedBytes
    await this.reserve?.measure()
    const space = await this.#shares[0]?.space()
    // Some FUSE file systems report no size.
    if (!space?.totalBytes) return
    const isFirst = this.#totalBytes === 0
    this.#totalBytes = space.totalBytes
    // The previous run may have left some of the space that it had released.
    this.isFull ||= space.freeBytes < (isFirst ? this.logReserveBytes / 4 : SMALL_FILE_BYTES)
    // XFS and ZFS derive the free inodes from the free space, which the reserve can provide.
    this.lacksInodes = (space.freeInodes ?? INODES_MIN) < INODES_MIN && space.freeBytes > MIB
    const measured = space.freeBytes + this.#sum(share => share.fileBytes + (share.reserve?.bytes ?? 0))
    const error = this.#startedBytes - endedBytes
    this.capacityBytes = Math.min(Math.max(this.capacityBytes, measured - error), measured + error)
  }

  #measured(): void {
    this.#measuring = undefined
    this.#timer?.cancel()
    if (this.#shares.length === 0) return
    if (this.freeBytes > this.logReserveBytes / 2) this.isExhausted = false
    const tick = (): void => void this.measure().then(() => this.#tick())
    this.#timer = this.timers.after(this.isAmple ? AMPLE_MEASURE_MS : MEASURE_MS, tick).unref()
    this.review(0)
    for (const listener of this.listeners) listener()
    if (!this.isAmple || this.#startedBytes > LOG_RESERVE_BYTES_MAX) this.#refill()
  }

  #tick(): void {
    const { logReserveBytes } = this
    if (this.unreservedBytes > logReserveBytes && (this.reserve?.bytes ?? logReserveBytes) >= logReserveBytes / 2) {
      this.#highestCapacityBytes = 0
      this.isContested = false
      this.isFull = false
    }
    this.#refill()
  }

  /** Compacts the directory with the most garbage, if space will be short after `bytes` more. */
  review(bytes: number): void {
    if (this.isAmple && !this.lacksInodes) return
    if (this.#shares.some(share => share.hasKeptFiles) && this.isShort)
      for (const share of this.#shares) share.trimKept()
    if (this.lacksInodes) return
    for (const share of this.#shares) share.limitHistory()
    const { spareBytes } = this
    if (spareBytes - bytes > this.#largestBytes + this.capacityBytes / 6 + 2 * LOG_STEP_BYTES) return
    const [best] = this.#shares
      .filter(
        share => share.mayCompact && share.compactedBytes + this.keptFromImage(share.compactedBytes) <= spareBytes,
      )
      .filter(share => share.garbageBytes >= this.#garbageBytesMin(share.compactedBytes))
      .sort((a, b) => b.garbageBytes - a.garbageBytes)
    // Even an idle directory is compacted, or the old image of cleared maps would take the room of the queues.
    // rule: compact-before-space-ends
    best?.compact()
  }

  /** Each compaction on a contested volume loses some space, so it must free much. */
  #garbageBytesMin(imageBytes: number): number {
    if (!this.isContested) return Math.max(GARBAGE_BYTES_MIN, imageBytes / 16)
    return Math.max(GARBAGE_BYTES_MIN, imageBytes / 2, this.isExhausted ? 0 : this.logReserveBytes / 2)
  }

  /** True if a batch of this size could take the space that an image in progress needs. */
  mustDelay(bytes: number): boolean {
    if (this.isAmple || this.#shares.every(share => share.unwrittenBytes === undefined)) return false
    return this.spareBytes < bytes + LOG_STEP_BYTES + this.capacityBytes / 8
  }

  async #refill(): Promise<void> {
    if (this.#isRefilling) return
    this.#isRefilling = true
    for (let isDone = false; !isDone; ) isDone = !(await this.#resizeReserve())
    this.#isRefilling = false
  }

  async #resizeReserve(): Promise<boolean> {
    const { reserve, logReserveBytes, unreservedBytes } = this
    if (reserve === undefined || this.starvedWrites > 0) return false
    const imageBytes = this.isAmple ? 0 : Math.min(this.#largestBytes, IMAGE_RESERVE_BYTES_MAX)
    const lackingBytes = logReserveBytes + imageBytes - reserve.bytes
    // A state seems small until it is loaded, and a full volume would not give the space back.
    if (lackingBytes < -logReserveBytes) return !this.isFull && this.release(-lackingBytes, 0)
    const isLow = reserve.bytes < logReserveBytes
    if (this.isCompacting && (!isLow || this.mustDelay(MIB))) return false
    // The reserve itself must not fill the volume, unless another program would.
    const leftBytes = isLow ? (this.isContested ? 0 : FIXED_BYTES) : this.capacityBytes / 8
    const bytes = Math.floor(Math.min(lackingBytes, unreservedBytes - leftBytes, MIB))
    return bytes >= GARBAGE_BYTES_MIN && this.change(bytes, () => reserve.grow(bytes))
  }
}
