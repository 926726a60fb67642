// What of a replica is to outlast it, and how far that has got. In: entries of the log, logs that replace it, promises;
// from outside, what is stored by now. Out: the same, for the storage. Must not know: files.

import { FieldWriter } from '../../codecs/fields.js'
import type { ConsensusOutput } from './context.js'
import type { LogEntry, ReplicaLog } from './log.js'
import { compareTerms, type LogPoint, NO_TERM, type Term } from './term.js'

/** A log with the program's state as it is after all that is committed in it. */
export interface ReplicaImage {
  /** Of the log: what `ReplicaLog.read` reads. */
  readonly history: Uint8Array
  readonly state: Uint8Array
}

/** An entry as it is written. */
export interface StoredEntry {
  readonly entry: LogEntry
  /** Its place in the log. */
  readonly index: number
  /** The log was known to be committed up to there when the entry was written. */
  readonly committed: number
}

export type LogBound = Pick<LogPoint, 'term' | 'length'>

/** What a replica has left. */
export interface SavedReplica {
  /** The latest term that it has promised, or NO_TERM. */
  readonly promised: Term
  /** Undefined when it never had a log. */
  readonly image: ReplicaImage | undefined
  /** That came after the image. */
  readonly entries: readonly StoredEntry[]
  /** The log was known to be committed up to there when the storage was closed; 0 when that is not known. */
  readonly committed: number
  /** Set if the last batch is torn or damaged: the log may have been stored up to this point, and no further. */
  readonly unreadable?: LogBound | undefined
  /** This directory has replaced a damaged one, and has no image yet. */
  readonly isDamaged?: boolean
}

/**
 * Stores what it is given, in this order, in its own time, and says so with `ConsensusCore.stored` and
 * `ConsensusCore.promiseStored`. Only replicas of a durable state wait for that.
 */
export interface ReplicaStorage {
  /** This replica takes part in no earlier term any more, also after a restart. Does not wait for entries. */
  promise(term: Term): void
  append(stored: StoredEntry): void
  /** The log is committed up to there. To be written at the end, for a replica that starts again and is alone. */
  committed?(length: number): void
  /**
   * All that follows comes after an image of the log at this length. The image is given to the function that this
   * returns. A `log` with another number than the last one replaces all that was written before, but not until the
   * image is stored. With the same number, what was written before stays good, and the image only makes it shorter.
   */
  startImage(log: number, length: number): (image: ReplicaImage) => void
}

export class Journal {
  readonly #storage: ReplicaStorage | undefined
  readonly #output: ConsensusOutput
  /** Of the log that is being written. */
  #log = 0
  #storedLength = 0
  #promised: Term = NO_TERM

  constructor(output: ConsensusOutput, storage: ReplicaStorage | undefined) {
    this.#output = output
    this.#storage = storage
  }

  /** Up to there the log is stored. */
  get storedLength(): number {
    return this.#storedLength
  }

  /** The latest term that is promised on disk. */
  get promised(): Term {
    return this.#promised
  }

  /** All of this has been read from the storage. */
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

  /** Another log from here on. `state`: the program's after what is committed in it; undefined: as it is now. */
  replace(log: ReplicaLog, state?: Uint8Array): void {
    this.#log++
    // rule: new-log-is-not-stored
    this.#storedLength = 0
    this.#save(log, state)
  }

  /** What is stored may be less than was said. */
  fail(): void {
    this.#log++
    this.#storedLength = 0
  }

  /** The same log, in a shorter form. */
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

  /** False when it is of no interest any more. */
  stored(log: number, length: number): boolean {
    if (log !== this.#log || length <= this.#storedLength) return false
    this.#storedLength = length
    return true
  }
}
