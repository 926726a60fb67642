// Tracks what a replica must persist, and how much of it is stored. In: log entries, replacement logs, promises, and
// completion reports from the storage. Out: write requests for the storage. It knows nothing of files.
// Every change of the log passes through it, so it also asserts the invariants of the log.

import type { SnapshotView } from '../../connection/codecs/snapshot-view.js'
import type { ConsensusOutput } from './context.js'
import { InvariantError } from './invariant.js'
import type { CommittedEntry, LogEntry, ReadonlyLog } from './log.js'
import type { RecentChecksums } from './recent-checksums.js'
import { encodeHistory } from './stored-history.js'
import { compareTerms, type LogPoint, NO_TERM, type Term } from './term.js'
import type { RecentEntries } from './transfer/recent-entries.js'

/** A log, with a snapshot of the state machine at the log's commit index. */
export interface ReplicaImage {
  /** The encoded log, as `ReplicaLog.read` reads it. */
  readonly history: Uint8Array
  readonly state: Uint8Array
}

/** An image that is still to be written. The storage closes a view, even if it writes nothing. */
export interface ImageSource {
  readonly history: Uint8Array
  readonly state: Uint8Array | SnapshotView
}

/** A committed entry, or the feature level of the entries that follow. */
export type Replayed = CommittedEntry | number

/** A state that stays on disk until the state machine loads it: a snapshot, and committed entries after it. */
export interface StoredState {
  /** The feature level and size of the snapshot. */
  readonly level: number
  readonly byteLength: number
  /** True if commands follow the snapshot. */
  readonly hasCommands: boolean
  /** Reads from the start: the chunks of the snapshot, then the entries. */
  read(): AsyncGenerator<Uint8Array | readonly Replayed[], void>
}

/** A log entry as it is stored. */
export interface StoredEntry {
  readonly entry: LogEntry
  /** The entry's log index. */
  readonly index: number
  /** The known commit index when the entry was written. */
  readonly committed: number
}

export type LogBound = Pick<LogPoint, 'term' | 'length'>

/** The data that a replica has persisted, as read at a restart. */
export interface SavedReplica {
  /** The latest term that the replica has promised, or NO_TERM. */
  readonly promised: Term
  /** The latest image. Undefined if the replica never had a log. */
  readonly image: ReplicaImage | undefined
  /** Set for a large directory. It stands for `image.state`, which is empty, and the entries up to the image. */
  readonly deferred?:
    | { readonly state: StoredState; readonly recent: RecentEntries; readonly checksums: RecentChecksums }
    | undefined
  /** The entries written after the image. */
  readonly entries: readonly StoredEntry[]
  /** The commit index when the storage was closed; 0 if it is unknown. */
  readonly committed: number
  /** Set if the last batch is torn or damaged: the log may have been stored up to this point, and no further. */
  readonly unreadable?: LogBound | undefined
  /** This directory has replaced a damaged one, and has no image yet. */
  readonly isDamaged?: boolean
  /** See `ReplicaStorage.markCleanStop`. The record is no longer on disk. */
  readonly hasStoppedCleanly?: boolean | undefined
  /** See `ReplicaStorage.markDiverged`. */
  readonly hasDiverged?: boolean | undefined
  /** See `ReplicaStorage.markCompared`. */
  readonly isUncompared?: boolean | undefined
  /** See `ReplicaStorage.markOutvoted`. */
  readonly isOutvoted?: boolean | undefined
  /** See `ReplicaStorage.markDisputed`. */
  readonly isDisputed?: boolean | undefined
  /** The `outcomes` of the view from which the image was written. */
  readonly outcomes?: Uint8Array | undefined
}

/**
 * `discarded`: a replaced log has committed writes that its successor lacks. `uncompared`: it may have some.
 * `outvoted`: its state machine differed from a majority's. `disputed`: from another, and no majority has decided.
 */
export type KeepReason = 'discarded' | 'uncompared' | 'outvoted' | 'disputed'

/**
 * Stores data asynchronously and in order, and reports completion with `ConsensusCore.stored` and
 * `ConsensusCore.promiseStored`. Only replicas of a durable state wait for these reports.
 */
export interface ReplicaStorage {
  /** Stores the promise to take part in no earlier term, even after a restart. It does not queue behind entries. */
  promise(term: Term): void
  append(stored: StoredEntry): void
  /** Notes the commit index. It is written at close, for a replica that restarts alone. */
  committed?(length: number): void
  /**
   * Records a clean stop at the close, if that log is then synced up to this length. The next start withdraws the
   * record on disk before it reports it.
   */
  markCleanStop?(log: number, length: number): void
  /** Records whether the log must not be replaced. After a restart, its difference may be too old to be found again. */
  markDiverged?(hasDiverged: boolean): void
  /** Records whether the committed writes are known to be those of a majority. */
  markCompared?(isCompared: boolean): void
  /** Records that the state machine differs from a majority's, until a later start has stored another state. */
  markOutvoted?(): void
  /** Records whether the state machine differs from another one, without a majority on either side. */
  markDisputed?(isDisputed: boolean): void
  /** Keeps the stored log for the operator when the next image replaces it. */
  keepReplaced?(reason: KeepReason): void
  /** Returns a `keepReplaced` for the log that is stored now. It works until the next image has got its state. */
  deferKeep?(): (reason: KeepReason) => void
  /**
   * Starts an image of the log at this length; later entries follow it. Pass the image to the returned function. With a
   * new `log` number, the image replaces all earlier data, but only once it is stored. With the same number, the
   * earlier data stays valid and the image only compacts it.
   */
  startImage(log: number, length: number): (image: ImageSource) => void
}

type JournalOutput = Pick<ConsensusOutput, 'snapshot' | 'violated'>

export class Journal {
  #storage: ReplicaStorage | undefined
  readonly #output: JournalOutput
  /** The number of the log that is being written. */
  #log = 0
  #storedLength = 0
  #promised: Term = NO_TERM
  /** The latest promise, which may not be stored yet. */
  #lastPromise: Term = NO_TERM
  /** The end of the log and its commit index, as last recorded here. */
  #length = 0
  #term: Term = NO_TERM
  #committed = 0
  /** The highest length that was passed to the storage under the current log number. */
  #writtenLength = 0
  #isStopped = false
  /** The log in memory does not continue the stored one, and its image is not started yet. */
  #isDetached = false

  constructor(output: JournalOutput, storage: ReplicaStorage | undefined) {
    this.#output = output
    this.#storage = storage
  }

  /** The length up to which the log is stored. */
  get storedLength(): number {
    return this.#storedLength
  }

  /** The latest term that is promised on disk. */
  get promised(): Term {
    return this.#promised
  }

  /** True after the violation of an invariant. */
  get isStopped(): boolean {
    return this.#isStopped
  }

  #stop(violation: string): void {
    if (this.#isStopped) return
    this.#isStopped = true
    this.#storage = undefined
    const error = new InvariantError(violation)
    if (this.#output.violated === undefined) throw error
    this.#output.violated(error)
  }

  #continueFrom({ point, committed }: ReadonlyLog): void {
    this.#length = point.length
    this.#term = point.term
    this.#committed = committed
    this.#writtenLength = Math.max(this.#writtenLength, point.length)
  }

  /** Starts from a log and a promise that were read from the storage. */
  resume(log: ReadonlyLog, promised: Term): void {
    this.#storedLength = log.point.length
    this.#promised = promised
    this.#lastPromise = promised
    this.#continueFrom(log)
  }

  append(stored: StoredEntry): void {
    const { index, entry } = stored
    if (index !== this.#length + 1) this.#stop(`entry ${index} follows entry ${this.#length}`)
    if (compareTerms(entry.term, this.#term) < 0) this.#stop(`the term decreases at entry ${index}`)
    this.#length = index
    this.#term = entry.term
    this.#writtenLength = index
    // rule: detached-log-is-not-written
    if (!this.#isDetached) this.#storage?.append(stored)
  }

  /** Call this before the entries are applied. */
  committed(length: number): void {
    if (length < this.#committed) this.#stop(`the commit index decreases from ${this.#committed} to ${length}`)
    if (length > this.#length) this.#stop(`the commit index ${length} is beyond the last entry, ${this.#length}`)
    this.#committed = length
    if (!this.#isDetached) this.#storage?.committed?.(length)
  }

  /** Continues with another log in memory only, so that its backlog need not queue for the disk. */
  detach(log: ReadonlyLog): void {
    this.#isDetached = true
    this.replace(log)
  }

  /** Stores the log if it is detached. */
  attach(log: ReadonlyLog): void {
    if (!this.#isDetached) return
    this.#isDetached = false
    this.replace(log)
  }

  /** Replaces the stored log. */
  replace(log: ReadonlyLog): void {
    this.#log++
    // A log counts as stored only when all of it is on disk. Otherwise 2 and 3 could receive a state and count for a
    // commit, and a power cut would lose it before they have written it.
    // rule: new-log-is-not-stored
    this.#storedLength = 0
    this.#writtenLength = 0
    this.#save(log)
  }

  /** Resets the stored length after a failure, because less may be stored than was reported. */
  fail(): void {
    this.#log++
    this.#storedLength = 0
  }

  /** Compacts the stored log by writing a new image. */
  renew(log: ReadonlyLog): void {
    this.#save(log)
  }

  #save(log: ReadonlyLog): void {
    if (!log.isConsistent) this.#stop(`the uncommitted entries do not end at entry ${log.point.length}`)
    this.#continueFrom(log)
    if (this.#storage === undefined || this.#isDetached) return
    const history = encodeHistory(log)
    const finish = this.#storage.startImage(this.#log, log.point.length)
    this.#output.snapshot(state => finish({ history, state }))
  }

  promise(term: Term): void {
    if (compareTerms(term, this.#lastPromise) < 0) this.#stop('the promised term decreases')
    this.#lastPromise = term
    this.#storage?.promise(term)
  }

  /** A detached log has a number that the storage does not know, so it gets no record. */
  markCleanStop(): void {
    this.#storage?.markCleanStop?.(this.#log, this.#length)
  }

  markDiverged(hasDiverged: boolean): void {
    this.#storage?.markDiverged?.(hasDiverged)
  }

  markCompared(isCompared: boolean): void {
    this.#storage?.markCompared?.(isCompared)
  }

  keepReplaced(reason: KeepReason): void {
    this.#storage?.keepReplaced?.(reason)
  }

  promiseStored(term: Term): void {
    if (compareTerms(term, this.#promised) > 0) this.#promised = term
  }

  /** Records a completed write. Returns false if the report is stale. */
  stored(log: number, length: number): boolean {
    if (log !== this.#log || length <= this.#storedLength) return false
    if (length > this.#writtenLength) this.#stop(`entry ${length} is reported as stored, but was never written`)
    this.#storedLength = length
    return true
  }
}
