// A replica's storage in a directory. Entries are appended to a log file in batches; when the log has grown, an image
// of the state replaces it. Writes never block the caller. In: what the replica's core stores. Out: how much of it is
// on disk, and disk errors, after which everything is rewritten to new files. spec/stored-state.md has the layout.

import { CsError } from '../../base/cs-errors.js'
import { FailedSnapshot, type SnapshotView, viewOf } from '../../connection/codecs/snapshot-view.js'
import { ReplicaFilesError } from '../../connection/core/errors.js'
import type { Timer } from '../../connection/core/timers.js'
import { InvariantError } from '../consensus/invariant.js'
import type { ImageSource, KeepReason, ReplicaStorage, StoredEntry } from '../consensus/journal.js'
import { EntryKind } from '../consensus/log.js'
import type { ReplicaId } from '../consensus/replica-id.js'
import type { Term } from '../consensus/term.js'
import { DiskWatch, type DiskWatchOptions, type StallListener } from './disk-watch.js'
import { fileNumber, listedFiles, logFile, mainFileOf, OUTDATED_FILE, stateFile } from './file-names.js'
import { isNearlyFull, isOutOfSpace, type StorageFiles, writeFile } from './files.js'
import type { KeptFiles } from './kept-files.js'
import { LogWriter, type ResumableLog } from './log-file.js'
import type { MirroredRecord } from './mirrored-record.js'
import { writeOutcomes } from './outcomes-file.js'
import { type FoundFiles, promiseStamp, stillUnreadable } from './read-files.js'
import type { Identity, Manifest } from './records.js'
import { lacksIdentity, type Recovered, type RecoveryOptions, recover, writeIdentity } from './recovery.js'
import { writeImage } from './state-file.js'
import { setUnrecordedDivergence } from './unrecorded-divergence.js'
import type { VolumeFiles } from './volume-files.js'

/** The size limit of one batch of entries. */
const BATCH_BYTES = 4 << 20
/** The most bytes of entries that may wait for the disk. Beyond that, the disk counts as failed. */
const MAX_WAITING_BYTES = 64 << 20
/** A new image is written at the latest when the log is larger than both this size and the last image. */
const LEAST_LOG_BYTES = 16 << 20
/**
 * The share of that limit at which a node compacts, by node id. All logs grow alike, and commits would wait if a
 * majority compacted at the same time.
 */
const COMPACTION_SHARES = [0.93, 1, 0.87, 0.73, 0.8]
/** Each start adds a log file. More than this many also trigger a new image. */
const MAX_LOG_FILES = 32
/** The overhead of an entry, in addition to its command. */
const ENTRY_BYTES = 64
/** The delay before everything is rewritten after a disk error. It doubles after each failed attempt. */
const RETRY_MS = 2000
const MAX_RETRY_MS = 60_000
/** Each attempt takes a snapshot, so only a large state needs a long delay: one second for each 4 MB. */
const RETRY_BYTES_PER_MS = 4000

/** Queued to write the manifest without a change of files. */
const MANIFEST_UPDATE = { isUpdate: true } as const

/** The callbacks through which the storage reports to the replica's core. */
export interface StoredCore {
  /** For a durable state: the length of the log that a majority has on disk. */
  readonly securedLength?: number
  stored(log: number, length: number): void
  promiseStored(term: Term): void
  renewImage(): void
  rewrite(): void
  storageFailed(): void
}

export interface DirectoryOptions extends RecoveryOptions, Omit<DiskWatchOptions, 'log'> {
  /** While this returns true, `open` rejects instead of waiting for a stuck disk. */
  readonly isCancelled?: () => boolean
  /**
   * How long commands wait for more commands to join their batch, in milliseconds (default 0). Other entries do not
   * wait.
   */
  readonly batchMs?: number | undefined
}

export interface DirectoryListener extends StallListener {
  /** The replica may have something new to send. */
  wake(): void
  /** Reports a disk error. Called with undefined when the disk works again. */
  diskTroubled(error: Error | undefined): void
  /** A write was refused, because it would violate an invariant. The replica must close. */
  violated?(error: Error): void
}

/** The progress of the image with which a directory ends. */
export interface LastImage {
  state: 'taking' | 'writing' | 'stored' | 'failed'
  error?: Error | undefined
}

/** A log rotation: a new log file, and the image with the same number. */
interface Turn {
  readonly number: number
  readonly log: number
  readonly length: number
  /** True if the core has replaced the log that was read from disk at startup. */
  readonly isReplaced: boolean
}

/** A state file that is on disk, and is to be listed in the manifest. */
interface WrittenImage {
  readonly turn: Turn
  readonly bytes: number
}

/** Throws a ReplicaFilesError when the directory is in use. */
export async function lockDirectory(files: StorageFiles): Promise<void> {
  if (await files.lock()) return
  throw new ReplicaFilesError(CsError.BUSY, `${files.path} is used by another replica that is running`)
}

export class ReplicaDirectory implements ReplicaStorage {
  readonly directoryId: ReplicaId
  readonly watch: DiskWatch
  readonly space: VolumeFiles | undefined
  readonly #identity: Identity
  readonly #files: StorageFiles
  /** True if writes are synced to disk before they are reported as stored. */
  readonly isSynced: boolean
  readonly #batchMs: number
  readonly #salt: number
  readonly #compactionShare: number
  readonly #log: DirectoryOptions['log']
  #found: FoundFiles | undefined
  #core: StoredCore | undefined
  /** The offset of the attached core's log numbers. Each core counts from 0. */
  #firstLog = 0
  #listener: DirectoryListener | undefined

  /** All work on log files and on the manifest, in order. */
  #queue: (StoredEntry | Turn | WrittenImage | typeof MANIFEST_UPDATE)[] = []
  #waitingBytes = 0
  #committed = 0
  #writing: Promise<void> | undefined
  /** The last rotation or listing. Commits wait for its many disk calls, so no image is encoded between them. */
  #fileChange: Promise<void> | undefined
  /** The timer that delays a batch of commands by `batchMs`. */
  #delay: NodeJS.Timeout | undefined
  /** The writer of the current log file. Undefined until the first write. */
  #writer: LogWriter | undefined
  #resumable: ResumableLog | undefined
  /** The number of the first log file of this start, and the highest number in use. */
  readonly #startNumber: number
  #lastNumber: number
  /** The number of the log that is being written, its written length, and its files. */
  #writtenLog = 0
  #writtenLength: number
  #logFiles: readonly number[]
  #lastLog = 0
  #isReplaced = false
  #isRewriting = false

  readonly #manifestRecord: MirroredRecord<Manifest>
  #manifest: Manifest
  /** Every manifest has the latest value, so a disk error only delays it. */
  #hasDiverged: boolean
  #isCompared: boolean
  #isOutvoted = false
  #cleanStop: Pick<Turn, 'log' | 'length'> | undefined
  #isDisputed: boolean
  readonly #kept: KeptFiles
  /** Files that the manifest on disk may list. After a failed write, it is either the old one or the new one. */
  #listed: ReadonlySet<string>
  /** The number of the log that the manifest lists. Only that log counts as stored. */
  #goodLog = 0
  /** The length of that log. No commit beyond it has counted this disk. */
  #goodLength: number
  /** Rotations with a lower number predate a disk error, and are obsolete. */
  #firstNumber = 0
  #imageBytes: number
  #isRenewing = false
  #loggedBytes: number
  #imaging: Promise<void> = Promise.resolve()
  /** The views of the images that are being written, or wait for that. */
  readonly #views = new Map<Turn, SnapshotView>()

  readonly #promiseRecord: MirroredRecord<Term>
  /** The latest promise, and the one that is still to be written. */
  #lastPromise: Term
  #promised: Term | undefined
  #promising: Promise<void> | undefined
  #areNamesSynced = false

  #trouble: Error | undefined
  /** True after a disk error, until everything has been rewritten. */
  #isRecovering = false
  #retry: Timer | undefined
  #retryMs = RETRY_MS
  /** The size of the last snapshot, even if it could not be written. */
  #snapshotBytes = 0
  /** The directory was removed. Its path may belong to another replica, so not even promises are written. */
  #isRemoved = false
  #reclaiming: Promise<void> | undefined
  #lacksIdentity = false
  /** No further entry or image is accepted, but the last image may still be to come. */
  #isSealed = false
  #last: (LastImage & { readonly number: number }) | undefined
  #isClosed = false
  #closing: Promise<void> | undefined

  /**
   * Opens a directory. Throws a ReplicaFilesError if it is in use, is damaged, belongs to another state or node, or was
   * written by a later release.
   */
  static async open(files: StorageFiles, options: DirectoryOptions): Promise<ReplicaDirectory> {
    const watch = new DiskWatch(files, options)
    const opening = ReplicaDirectory.openWatched(watch, options)
    const directory = await watch.unlessStuck(opening, () => options.isCancelled?.() === true)
    if (directory !== undefined) return directory
    opening.then(late => late.close()).catch(() => {})
    throw new ReplicaFilesError(CsError.TIMEOUT, `${files.path} cannot be used: the disk hangs`)
  }

  // Not a #method: in a class with this many private names, Node.js 24 can fail the receiver check of a static one.
  private static async openWatched(watch: DiskWatch, options: DirectoryOptions): Promise<ReplicaDirectory> {
    const { files } = watch
    await lockDirectory(files)
    try {
      return new ReplicaDirectory(watch, options, await recover(files, options))
    } catch (error) {
      await files.unlock()
      throw error
    }
  }

  private constructor(watch: DiskWatch, options: DirectoryOptions, found: Recovered) {
    const { saved, manifest } = found
    const { files } = watch
    this.watch = watch
    this.#files = files
    this.space = options.space
    this.isSynced = options.isSynced
    this.#batchMs = options.batchMs ?? 0
    this.#salt = options.self.incarnation
    this.#compactionShare = COMPACTION_SHARES[options.self.nodeId % COMPACTION_SHARES.length]!
    this.#log = options.log
    this.#found = found
    this.#resumable = found.resumable
    const foundFillerBytes = found.resumable ? found.resumable.size - found.resumable.id.end : 0
    if (this.space !== undefined) this.space.fillerBytes = () => this.#writer?.fillerBytes ?? foundFillerBytes
    this.directoryId = found.directoryId
    this.#identity = { directoryId: found.directoryId, name: options.name }
    this.#promiseRecord = found.promise
    this.#lastPromise = saved.promised
    this.#manifestRecord = manifest
    this.#manifest = { ...manifest.found, unreadable: saved.unreadable, cleanStop: undefined }
    this.#hasDiverged = saved.hasDiverged ?? false
    this.#isDisputed = saved.isDisputed ?? false
    this.#isCompared = !saved.isUncompared
    this.#kept = found.kept
    if (this.space !== undefined) this.space.kept = found.kept
    this.#listed = new Set(listedFiles(manifest.found))
    this.#logFiles = manifest.found.logs
    this.#startNumber = (this.#logFiles.at(-1) ?? manifest.found.state) + 1
    this.#lastNumber = this.#startNumber
    this.#writtenLength = found.length
    this.#goodLength = found.length
    this.#loggedBytes = found.logBytes
    this.#imageBytes = found.stateBytes
    this.#trimKept()
    files.onRemoved?.(() => {
      this.#isRemoved = true
      this.#fail(new Error('the directory was removed'))
    })
  }

  get path(): string {
    return this.#files.path
  }

  get isWritingImage(): boolean {
    return this.#views.size > 0
  }

  /** Returns the data found at startup. It may be large, so it is returned only once. */
  takeFound(): FoundFiles | undefined {
    const found = this.#found
    this.#found = undefined
    return found
  }

  /** Attaches the core; call it before anything is stored. Another core may replace the first one later. */
  attach(core: StoredCore, listener: DirectoryListener): void {
    if (this.#core !== undefined) this.#firstLog = this.#lastLog + 1
    this.#core = core
    this.#listener = listener
    this.watch.attach(listener, () => this.promise(this.#lastPromise))
  }

  /** Ends the stored log, if asked with an image that replaces it. `close` writes that image if it has arrived. */
  seal(withImage: boolean): LastImage | undefined {
    const lacksImage = this.#lastLog !== this.#goodLog && !this.isWritingImage
    if (withImage || lacksImage) {
      this.#last = { number: this.#lastNumber + 1, state: this.#isIdle ? 'failed' : 'taking', error: this.#trouble }
      if (!this.#isIdle) this.#core?.renewImage()
    }
    // rule: no-entry-after-last-image
    this.#isSealed = true
    return this.#last
  }

  #noteLast({ number }: Turn, state: LastImage['state'], error?: Error): void {
    if (number === this.#last?.number && this.#last.state !== 'failed') Object.assign(this.#last, { state, error })
  }

  /** Flushes pending writes and unlocks the directory. On a stuck disk, it resolves before that is done. */
  close(): Promise<void> {
    this.#closing ??= this.watch.close(this.#close())
    return this.#closing
  }

  async #close(): Promise<void> {
    this.#isClosed = true
    this.#retry?.cancel()
    this.#write()
    await this.#reclaiming
    await this.#promising
    await this.#imaging
    await this.#writing
    // Wait for the removal of old files.
    await this.#imaging
    if (this.space !== undefined) this.space.kept = undefined
    await this.#kept.trimming
    await this.#recordDivergence()
    // If the clean shutdown cannot be recorded, the next start recovers as after a crash.
    await this.#markClosed().catch(() => {})
    await this.#writer?.close()
    await this.#files.unlock()
  }

  /** A disk error may have dropped that update of the manifest. */
  async #recordDivergence(): Promise<void> {
    try {
      const { hasDiverged, isOutvoted, isDisputed } = this.#manifest
      const isMissing =
        (this.#hasDiverged && !hasDiverged) || (this.#isOutvoted && !isOutvoted) || (this.#isDisputed && !isDisputed)
      if (isMissing && !this.#isRemoved) await this.#writeManifest({})
      setUnrecordedDivergence(this.path, this.directoryId, false)
    } catch (error) {
      setUnrecordedDivergence(this.path, this.directoryId, this.#hasDiverged)
      this.#log?.(
        'error',
        `Cannot record in ${this.path} that its replica has diverged: ${(error as Error).message}. ` +
          'Export its state before you start this node again, or it may be overwritten.',
      )
    }
  }

  async #markClosed(): Promise<void> {
    if (!this.#isListed || this.#manifest.closed !== undefined || this.#trouble !== undefined) return
    const length = this.#writtenLength
    // If an unwritten log has replaced the one on disk, the commit index refers to other entries.
    const committed = this.#lastLog === this.#goodLog && this.#committed <= length ? this.#committed : 0
    await this.#writer?.sync()
    const isFull = await isNearlyFull(this.#files)
    // rule: clean-stop-needs-synced-log
    const isComplete = this.#cleanStop?.log === this.#goodLog && this.#cleanStop.length <= length
    // On a full volume with copy-on-write, the next start could not withdraw the record, and would fail.
    const cleanStop = isComplete && !isFull ? await promiseStamp(this.#files) : undefined
    await this.#writeManifest({ closed: { length, committed }, cleanStop })
    if (!isFull) await this.#writer?.trim()
  }

  // The ReplicaStorage interface.

  append(stored: StoredEntry): void {
    if (this.#isIdle) return
    this.#queue.push(stored)
    this.#waitingBytes += ENTRY_BYTES + stored.entry.data.length
    if (this.#waitingBytes > MAX_WAITING_BYTES) this.#fail(new Error('the disk cannot keep up with the commands'))
    else if (this.#batchMs === 0 || stored.entry.kind !== EntryKind.COMMAND || this.#waitingBytes > BATCH_BYTES) {
      this.#write()
    } else if (this.#queue.length === 1) this.#delay = setTimeout(() => this.#write(), this.#batchMs)
  }

  startImage(log: number, length: number): (image: ImageSource) => void {
    // A rewrite after a disk error also uses a new log number, but does not replace the log's content.
    if (this.#firstLog + log !== this.#lastLog && !this.#isRewriting) {
      this.#isReplaced = true
      this.#committed = 0
    }
    this.#lastLog = this.#firstLog + log
    this.#abandonImages()
    if (this.#isIdle) return ({ state }) => viewOf(state).close()
    const turn = { number: ++this.#lastNumber, log: this.#lastLog, length, isReplaced: this.#isReplaced }
    this.#queue.push(turn)
    this.#write()
    return ({ history, state }) => {
      const view = 'read' in state ? state : viewOf(state)
      if (this.#isClosed) return view.close()
      this.#noteLast(turn, 'writing')
      this.#snapshotBytes = view.byteLength
      this.#views.set(turn, view)
      this.#abandonImages()
      this.#imaging = this.#imaging.then(() => this.#writeImage(turn, { history, state: view }))
    }
  }

  committed(length: number): void {
    this.#committed = length
  }

  markCleanStop(log: number, length: number): void {
    this.#cleanStop = { log: this.#firstLog + log, length }
  }

  markDiverged(hasDiverged: boolean): void {
    this.#hasDiverged = hasDiverged
    this.#updateManifest()
  }

  markCompared(isCompared: boolean): void {
    this.#isCompared = isCompared
    this.#updateManifest()
  }

  markOutvoted(): void {
    this.#isOutvoted = true
    this.#updateManifest()
  }

  markDisputed(isDisputed: boolean): void {
    this.#isDisputed = isDisputed
    this.#updateManifest()
  }

  keepReplaced(reason: KeepReason): void {
    this.deferKeep()(reason)
  }

  deferKeep(): (reason: KeepReason) => void {
    const [lastNumber, isCompared] = [this.#lastNumber, this.#isCompared]
    // If the log was compared, only some outcomes of `apply` are unknown. A long absence can cause that.
    return reason => this.#kept.request(reason, lastNumber, reason === 'uncompared' && isCompared)
  }

  /** Leaves room for the log to grow until the next image, and for an image of twice the size. */
  #trimKept(): void {
    this.#kept.trim(Math.max(LEAST_LOG_BYTES, this.#imageBytes) + 2 * this.#imageBytes)
  }

  #updateManifest(): void {
    if (this.#isIdle) return
    this.#queue.push(MANIFEST_UPDATE)
    this.#write()
  }

  promise(term: Term): void {
    if (this.#isClosed) return
    this.#lastPromise = term
    this.#promised = term
    if (!this.#isRemoved) this.#promising ??= this.#writePromises()
  }

  get #isIdle(): boolean {
    return this.#isClosed || this.#isSealed || this.#trouble !== undefined
  }

  /** The manifest lists an image of the log that is being written. */
  get #isListed(): boolean {
    return this.#writtenLog === this.#goodLog && this.#manifest.state > 0
  }

  // Entries.

  #write(): void {
    clearTimeout(this.#delay)
    this.#delay = undefined
    this.#writing ??= this.#writeQueue()
  }

  async #writeQueue(): Promise<void> {
    // Entries stored in the same turn of the event loop share one write.
    await undefined
    try {
      while (this.#queue.length > 0 && this.#delay === undefined) {
        const next = this.#queue[0]!
        if ('entry' in next) await this.#writeEntries()
        else {
          this.#queue.shift()
          const change =
            'turn' in next ? this.#listImage(next) : 'number' in next ? this.#turnTo(next) : this.#writeManifest({})
          this.#fileChange = change.catch(() => {})
          await change
        }
        this.#report()
      }
    } catch (error) {
      this.#fail(error as Error)
      if (error instanceof InvariantError) this.#listener?.violated?.(error)
    }
    this.#writing = undefined
  }

  async #turnTo({ number, log, length }: Omit<Turn, 'isReplaced'>): Promise<void> {
    const isContinued = log === this.#writtenLog
    const previous = this.#writer
    this.#writer = undefined
    this.#resumable = undefined
    try {
      // Only the last file of a log may be incomplete.
      if (isContinued) await previous?.sync()
    } finally {
      await previous?.close()
    }
    // Free the space that failed attempts on a full disk have left.
    if (!isContinued) await this.#removeUnlisted(number)
    const start = { length, isSynced: this.isSynced, salt: (this.#salt ^ number) >>> 0 }
    this.#writer = await LogWriter.create(this.#files, logFile(number), start)
    this.#logFiles = isContinued ? [...this.#logFiles, number] : [number]
    this.#writtenLog = log
    this.#writtenLength = length
    // The files of another log are listed together with its image.
    if (!this.#isListed) return
    // rule: list-log-after-its-name
    await this.#files.syncNames()
    await this.#writeManifest({ logs: this.#logFiles, closed: undefined })
  }

  async #openFirstLog(): Promise<void> {
    if (this.#resumable === undefined) {
      return this.#turnTo({ number: this.#startNumber, log: this.#writtenLog, length: this.#writtenLength })
    }
    this.#writer = await LogWriter.resume(this.#files, this.#resumable)
    // rule: resumed-log-is-not-closed
    await this.#writeManifest({ closed: undefined })
  }

  async #writeEntries(): Promise<void> {
    const writer = this.#writer
    if (writer === undefined) return this.#openFirstLog()
    const entries: StoredEntry[] = []
    let bytes = 0
    for (const next of this.#queue) {
      if (!('entry' in next) || bytes > BATCH_BYTES) break
      const last = this.#writtenLength + entries.length
      if (next.index !== last + 1) throw new InvariantError(`entry ${next.index} follows entry ${last} on disk`)
      entries.push(next)
      bytes += ENTRY_BYTES + next.entry.data.length
    }
    this.#queue.splice(0, entries.length)
    this.#waitingBytes -= bytes
    const delay = this.space?.roomForBatch(bytes)
    if (delay !== undefined) await delay
    this.#loggedBytes += await writer.append(entries, this.space?.logGrowthBytes)
    this.#writtenLength = entries.at(-1)!.index
    if (this.#manifest.unreadable !== undefined && this.#isListed) {
      this.#manifest = { ...this.#manifest, unreadable: stillUnreadable(this.#manifest.unreadable, entries) }
    }
    const isLong = this.#loggedBytes > this.#compactionShare * Math.max(LEAST_LOG_BYTES, this.#imageBytes)
    const hasManyFiles = this.#logFiles.length > MAX_LOG_FILES && !this.#isRecovering
    if (isLong || hasManyFiles) this.compact()
  }

  /** Starts to replace the log with an image, unless that is in progress or would not fit. */
  compact(): void {
    if (this.#isRenewing || !this.#isListed || this.#isIdle || this.space?.hasRoomForImage === false) return
    this.#isRenewing = true
    this.space?.expectImage()
    this.#core?.renewImage()
    this.#listener?.wake()
  }

  /** The error of a failed compaction lasts until the next one, which an idle log would never start. */
  #compactLater(): void {
    const retry = (): void => {
      if (!this.#isRecovering || this.#isIdle) return
      this.compact()
      if (!this.#isRenewing) this.#compactLater()
    }
    this.watch.timers.after(Math.min(RETRY_MS + this.#snapshotBytes / RETRY_BYTES_PER_MS, MAX_RETRY_MS), retry).unref()
  }

  #report(): void {
    // rule: report-only-listed-log
    if (!this.#isListed || this.#isIdle) return
    this.#goodLength = this.#writtenLength
    this.#core?.stored(this.#writtenLog - this.#firstLog, this.#writtenLength)
    this.#listener?.wake()
  }

  // Images, and the manifest.

  async #writeImage(turn: Turn, image: ImageSource): Promise<void> {
    this.#abandonImages()
    if (!this.#views.has(turn)) return
    const name = stateFile(turn.number)
    try {
      const bytes = await writeImage(this.#files, turn.number, turn.length, image, {
        now: () => this.watch.timers.now(),
        urgentWork: () => this.#fileChange,
      })
      // rule: image-keeps-outcomes
      await writeOutcomes(this.#files, turn.number, image)
      if (this.#isObsolete(turn)) return
      // Entries that have waited for the image need the space of the files that it replaces.
      if (this.space !== undefined && this.#logFiles.at(-1) === turn.number) this.#queue.unshift({ turn, bytes })
      else this.#queue.push({ turn, bytes })
      this.#write()
    } catch (error) {
      await this.#files.remove(name).catch(() => {})
      if (isOutOfSpace(error)) this.#kept.dropAll()
      this.#noteLast(turn, 'failed', error as Error)
      if (this.#isObsolete(turn) || !this.#views.has(turn)) return
      if (turn.log !== this.#goodLog) return this.#fail(error as Error)
      // The log is unchanged, so all data is still on disk without this image.
      // A disk error fails readiness, and a `snapshot` that throws on all nodes must not take the service down.
      if (!this.#isSealed && !(image.state instanceof FailedSnapshot)) this.#listener?.diskTroubled(error as Error)
      this.#isRecovering = true
      this.#isRenewing = false
      this.#loggedBytes = 0
      // Each attempt adds a log file.
      if (this.#logFiles.length <= MAX_LOG_FILES) this.#compactLater()
    } finally {
      this.#views.delete(turn)
    }
  }

  /** Closes the views of images that will never be listed, without waiting for a write that may hang. */
  #abandonImages(): void {
    for (const [turn, view] of this.#views) {
      if (turn.log === this.#lastLog && !this.#isObsolete(turn)) continue
      view.close()
      this.#views.delete(turn)
    }
  }

  /** True if a later image is listed, or this one predates a disk error. */
  #isObsolete({ number }: Turn): boolean {
    return this.#trouble !== undefined || number < Math.max(this.#manifest.state, this.#firstNumber)
  }

  async #listImage({ turn, bytes }: WrittenImage): Promise<void> {
    if (turn.log !== this.#writtenLog || this.#isObsolete(turn)) return
    const logs = this.#logFiles.filter(number => number >= turn.number)
    if (logs[0] !== turn.number) throw new InvariantError(`${stateFile(turn.number)} has no log file`)
    // rule: list-image-after-its-name
    await this.#files.syncNames()
    // rule: only-another-log-resolves
    const resolved = turn.isReplaced ? { unreadable: undefined, isDamaged: false, isOutvoted: false } : {}
    await this.#kept.replace(this.#manifest, turn.number, () =>
      this.#writeManifest({ state: turn.number, logs, closed: undefined, ...resolved }),
    )
    // Restore the identity file only now that the directory has every acknowledged entry. After an earlier crash, the
    // directory counts as damaged.
    if (this.#lacksIdentity) await writeIdentity(this.#files, this.#identity)
    this.#lacksIdentity = false
    if (this.space?.lacksImage) await this.#files.remove(OUTDATED_FILE).then(() => this.#files.syncNames())
    this.#logFiles = logs
    this.#goodLog = turn.log
    this.#noteLast(turn, 'stored')
    if (this.space !== undefined) this.space.lacksImage = false
    this.#imageBytes = bytes
    this.#loggedBytes = 0
    this.#isRenewing = false
    if (!this.#isObsolete(turn)) {
      if (this.#isRecovering) this.#listener?.diskTroubled(undefined)
      this.#isRecovering = false
      this.#retryMs = RETRY_MS
    }
    // Removing large files takes time, and entries do not wait for it.
    this.#imaging = this.#imaging.then(() => this.#removeUnlisted(turn.number)).then(() => this.#trimKept())
  }

  async #writeManifest(changes: Partial<Manifest>): Promise<void> {
    // The core's flag is about its new log. After a crash, the files of the old one must still be kept.
    const isOld = this.#kept.isRequestedFor(changes.state ?? this.#manifest.state)
    const isCompared = this.#isCompared && !isOld
    const isDisputed = this.#isDisputed || (isOld && this.#manifest.isDisputed)
    const manifest = { ...this.#manifest, ...changes, hasDiverged: this.#hasDiverged, isCompared, isDisputed }
    if (this.#isOutvoted) manifest.isOutvoted = true
    this.#listed = new Set([...this.#listed, ...listedFiles(manifest)])
    await this.#manifestRecord.write(manifest)
    this.#manifest = manifest
    this.#listed = new Set(listedFiles(manifest))
  }

  async #removeUnlisted(before: number): Promise<void> {
    try {
      for (const name of await this.#files.list()) {
        const main = mainFileOf(name)
        if ((fileNumber(main) ?? before) < before && !this.#listed.has(main) && !this.#kept.needs(name))
          await this.#files.remove(name)
      }
    } catch {
      // The next image or the next start removes the rest.
    }
  }

  // Persisting election promises.

  async #writePromises(): Promise<void> {
    while (this.#promised !== undefined && !this.#isRemoved) {
      const term = this.#promised
      this.#promised = undefined
      try {
        // The previous process may have been killed before the identity file's directory entry was synced.
        if (!this.#areNamesSynced) await this.#files.syncNames()
        this.#areNamesSynced = true
        await this.#promiseRecord.write(term)
        this.#core?.promiseStored(term)
        this.#listener?.wake()
      } catch (error) {
        this.#promised ??= term
        this.#fail(error as Error)
        break
      }
    }
    this.#promising = undefined
  }

  // Disk errors.

  /** Handles a disk error: drops pending writes, notifies the core, and schedules a complete rewrite. */
  #fail(error: Error): void {
    if (this.#trouble !== undefined) return
    this.#trouble = error
    if (this.#last !== undefined && this.#last.state !== 'stored') Object.assign(this.#last, { state: 'failed', error })
    if (isOutOfSpace(error)) this.#kept.dropAll()
    // While a disk hangs, an open view would keep the old version of everything that is overwritten.
    // rule: disk-error-closes-views
    this.#abandonImages()
    this.#queue = []
    this.#waitingBytes = 0
    this.#core?.storageFailed()
    this.#listener?.diskTroubled(error)
    this.#listener?.wake()
    this.#retryLater()
  }

  #retryLater(): void {
    if (this.#isClosed) return
    this.#retry = this.watch.timers
      .after(this.#retryMs, () => {
        // Snapshots would only pile up behind the pending call.
        if (this.watch.isBlocked) return this.#retryLater()
        this.#reclaiming = this.#reclaim().then(
          () => this.#startAgain(),
          error => {
            this.#isRemoved = true
            this.#listener?.diskTroubled(error)
            this.#retryLater()
          },
        )
      })
      .unref()
    this.#retryMs = Math.min(2 * this.#retryMs, RETRY_MS + this.#snapshotBytes / RETRY_BYTES_PER_MS, MAX_RETRY_MS)
  }

  /** Creates the directory again if it was removed. This process still has everything that the files held. */
  async #reclaim(): Promise<void> {
    if (await this.#files.reclaim?.()) this.#isRemoved = true
    if (!this.#isRemoved) return this.#removeOutdated().catch(() => {})
    await this.#writing
    await this.#promising
    this.#lacksIdentity = await lacksIdentity(this.#files, this.#identity)
    await this.#writeManifest({})
    await this.#promiseRecord.write(this.#lastPromise)
    await this.#files.syncNames()
    this.#isRemoved = false
  }

  /**
   * Makes room for an image that does not fit beside the old files. The manifest still lists them, so a crash before
   * the image is complete counts as damage, and the directory loses its vote.
   */
  async #removeOutdated(): Promise<void> {
    if (!this.space?.needsRoomOfFiles(this.#snapshotBytes)) return
    await this.#writing
    await this.#imaging
    // Otherwise 3 could remove a write that only 1 and 3 have stored.
    // rule: remove-only-outdated-files
    const isOutdated = (this.#core?.securedLength ?? 0) > this.#goodLength
    const isFull = (this.#trouble as NodeJS.ErrnoException).code === 'ENOSPC'
    if (!isOutdated || !isFull || this.#manifest.unreadable !== undefined || this.#isClosed) return
    this.#log?.(
      'warning',
      `${this.path} has no room for a second snapshot, so its outdated one is removed. ` +
        'Do not restart this node until it is ready.',
    )
    await this.#writer?.close()
    this.#writer = undefined
    this.space.lacksImage = true
    await writeFile(this.#files, OUTDATED_FILE, [])
    await this.#files.syncNames()
    for (const name of this.#listed) await this.#files.remove(name)
    await this.#files.syncNames()
  }

  #startAgain(): void {
    if (this.#isClosed) return
    this.#trouble = undefined
    this.#isRecovering = true
    this.#firstNumber = this.#lastNumber + 1
    this.#isRewriting = true
    // rule: rewrite-after-disk-error
    this.#core?.rewrite()
    this.#isRewriting = false
    if (this.#promised !== undefined) this.#promising ??= this.#writePromises()
  }
}
