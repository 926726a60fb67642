// Tracks what a replica must persist, and how much of it is stored. In: log entries, replacement logs, promises, and
// completion reports from the storage. Out: write requests for the storage. It knows nothing of files.

import { FieldWriter } from '../../codecs/fields.js'
import type { ConsensusOutput } from './context.js'
import type { LogEntry, ReplicaLog } from './log.js'
import { compareTerms, type LogPoint, NO_TERM, type Term } from './term.js'

/** A log, with a snapshot of the state machine at the log's commit index. */
export interface ReplicaImage {
  /** The encoded log, as `ReplicaLog.read` reads it. */
  readonly history: Uint8Array
  readonly state: Uint8Array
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
  /** The entries written after the image. */
  readonly entries: readonly StoredEntry[]
  /** The commit index when the storage was closed; 0 if it is unknown. */
  readonly committed: number
  /** Set if the last batch is torn or damaged: the log may have been stored up to this point, and no further. */
  readonly unreadable?: LogBound | undefined
  /** This directory has replaced a damaged one, and has no image yet. */
  readonly isDamaged?: boolean
}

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
   * Starts an image of the log at this length; later entries follow it. Pass the image to the returned function. With a
   * new `log` number, the image replaces all earlier data, but only once it is stored. With the same number, the
   * earlier data stays valid and the image only compacts it.
   */
  startImage(log: number, length: number): (image: ReplicaImage) => void
}

export class Journal {
  readonly #storage: ReplicaStorage | undefined
  readonly #output: ConsensusOutput
  /** The number of the log that is being written. */
  #log = 0
  #storedLength = 0
  #promised: Term = NO_TERM

  constructor(output: ConsensusOutput, storage: ReplicaStorage | undefined) {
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

  /** Starts from a log and a promise that were read from the storage. */
  resume(log: ReplicaLog, promised: Term): void {
    this.#storedLength = log.point.length
    this.#promised = promised
  }

  append(stored: StoredEntry): void {
    this.#storage?.append(stored)
  }

  committed(length: number): void {
    this.#storage?.committed?.(length)
  }

  /** Replaces the stored log. `state` is the snapshot at its commit index; by default a new snapshot is taken. */
  replace(log: ReplicaLog, state?: Uint8Array): void {
    this.#log++
    // rule: new-log-is-not-stored
    this.#storedLength = 0
    this.#save(log, state)
  }

  /** Resets the stored length after a failure, because less may be stored than was reported. */
  fail(): void {
    this.#log++
    this.#storedLength = 0
  }

  /** Compacts the stored log by writing a new image. */
  renew(log: ReplicaLog): void {
    this.#save(log)
  }

  #save(log: ReplicaLog, state?: Uint8Array): void {
    if (this.#storage === undefined) return
    const fields = new FieldWriter()
    log.write(fields)
    log.writeExtension(fields)
    const history = fields.finish()
    const finish = this.#storage.startImage(this.#log, log.point.length)
    if (state !== undefined) finish({ history, state })
    else this.#output.snapshot(taken => finish({ history, state: taken }))
  }

  promise(term: Term): void {
    this.#storage?.promise(term)
  }

  promiseStored(term: Term): void {
    if (compareTerms(term, this.#promised) > 0) this.#promised = term
  }

  /** Records a completed write. Returns false if the report is stale. */
  stored(log: number, length: number): boolean {
    if (log !== this.#log || length <= this.#storedLength) return false
    this.#storedLength = length
    return true
  }
}
