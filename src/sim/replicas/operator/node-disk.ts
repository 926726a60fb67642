// The interface to a node's data directory, and a model that implements it. Like the real storage, the model has three
// outcomes for damage: no effect, an unreadable last batch, or a replaced directory. Tests also run the real storage
// behind this interface, so opening and closing may take several turns.

import type { ImageSource, ReplicaImage, SavedReplica, StoredEntry } from '../../../replication/consensus/journal.js'
import type { ReplicaId } from '../../../replication/consensus/replica-id.js'
import { compareTerms } from '../../../replication/consensus/term.js'
import type { StateDirectory } from '../../../replication/majority/replica.js'
import type { Prng } from '../../prng.js'
import { SimDirectory } from '../disk.js'

export interface RestoredLog {
  readonly length: number
  readonly image: ImageSource
}

/** `full`: no file can grow. `failing`: all writes fail. The writes of a `hung` disk complete when the fault ends. */
export type DiskFault = 'full' | 'failing' | 'hung' | 'slow'

export interface NodeDisk {
  /** The open directory. Undefined until opening completes, and after `close` or `crash`. */
  readonly directory: StateDirectory | undefined
  /** True while the directory is open, opening or closing. */
  readonly isInUse: boolean
  open(self: ReplicaId): void
  /** Lets the disk work for one turn. */
  work(): void
  /** Flushes the queued writes and closes the directory. */
  close(): void
  /** Simulates a process crash. A power cut also loses or tears unsynced writes. */
  crash(isPowerCut: boolean): void
  /** Damages a closed directory and returns a description of the damage. */
  damage(): string
  /** The fault outlasts restarts. */
  setFault(fault: DiskFault | undefined): void
  /** Starts to replace the log by a snapshot. */
  compact(): void
}

export type DiskFactory = (prng: Prng, restored?: RestoredLog) => NodeDisk

/** The probabilities that a disk writes in a turn. The seed selects one for each disk. */
const DISK_SPEEDS = [1, 0.7, 0.25] as const
const BATCH_MAX = 10
/**
 * The probability that a write also stores the promised terms. They are in a separate file and may lag behind log
 * entries.
 */
const PROMISE_RATE = 0.5
/** The probability that the log is compacted in a turn. */
const RENEWAL_RATE = 0.003
/** A hung or slow disk is reported after this many turns, and a slow one writes at this interval. */
const STALL_TURNS = 50

type AttachedCore = Parameters<StateDirectory['attach']>[0]

export const modelDisk: DiskFactory = (prng, restored) => new ModelDisk(prng, restored)

class ModelDisk implements NodeDisk {
  directory: StateDirectory | undefined
  readonly #prng: Prng
  readonly #speed: number
  #restored: RestoredLog | undefined
  #files: SimDirectory | undefined
  #core: AttachedCore | undefined
  #listener: Parameters<StateDirectory['attach']>[1] | undefined
  #fault: DiskFault | undefined
  #stalledTurns = 0
  #wasClosedCleanly = false
  #isDamaged = false
  /** The last log entry of a write batch that damage made unreadable, and the state image that preceded the batch. */
  #unreadable: { readonly last: StoredEntry; readonly image: ReplicaImage | undefined } | undefined

  constructor(prng: Prng, restored: RestoredLog | undefined) {
    this.#prng = prng
    this.#speed = prng.pick(DISK_SPEEDS)
    this.#restored = restored
  }

  get isInUse(): boolean {
    return this.directory !== undefined
  }

  open(self: ReplicaId): void {
    const files = this.#files ?? new SimDirectory(self, this.#restored)
    this.#files = files
    this.#restored = undefined
    this.#wasClosedCleanly = false
    this.#core = undefined
    this.directory = {
      directoryId: files.directoryId,
      isSynced: true,
      attach: (core, listener) => {
        this.#listener = listener
        this.#core = core
      },
      takeFound: () => ({ saved: this.#withDamage(files, files.open(this.#core!)) }),
      promise: term => files.promise(term),
      append: stored => files.append(stored),
      startImage: (log, length) => files.startImage(log, length),
    }
  }

  #withDamage(files: SimDirectory, saved: SavedReplica): SavedReplica {
    this.#isDamaged &&= saved.image === undefined
    this.#forgetBound(files)
    return { ...saved, isDamaged: this.#isDamaged, unreadable: this.#unreadable && boundOf(this.#unreadable.last) }
  }

  /** Forgets the unreadable batch once the log has reached its position again or has been replaced. */
  #forgetBound({ image, lastEntry }: SimDirectory): void {
    if (this.#unreadable === undefined) return
    if (image !== this.#unreadable.image || (lastEntry !== undefined && reaches(lastEntry, this.#unreadable.last))) {
      this.#unreadable = undefined
    }
  }

  work(): void {
    const prng = this.#prng
    if (this.directory === undefined || !this.#applyFault() || !prng.chance(this.#speed)) return
    this.#files?.write(1 + prng.int(BATCH_MAX), prng.chance(PROMISE_RATE))
    if (prng.chance(RENEWAL_RATE)) this.compact()
  }

  compact(): void {
    if (this.isInUse && this.#unreadable === undefined && this.#files?.image) this.#core?.renewImage()
  }

  setFault(fault: DiskFault | undefined): void {
    this.#fault = fault
  }

  /** Returns true if the disk may write in this turn. */
  #applyFault(): boolean {
    const files = this.#files
    if (files === undefined || files.isFree) return true
    const isBroken = this.#fault === 'full' || this.#fault === 'failing'
    if (isBroken && !files.isBroken) files.fail()
    if (!isBroken && files.isBroken) files.repair()
    if (this.#fault === 'hung' || this.#fault === 'slow') {
      if (++this.#stalledTurns % STALL_TURNS !== 0) return false
      this.#listener?.diskStalled?.(new Error('the disk hangs'))
      return this.#fault === 'slow'
    }
    if (this.#stalledTurns > 0) this.#listener?.diskStalled?.(undefined)
    this.#stalledTurns = 0
    return this.#fault !== 'failing'
  }

  close(): void {
    this.#files?.write(this.#files.waiting, true)
    this.#files?.close()
    this.directory = undefined
    this.#wasClosedCleanly = true
  }

  crash(isPowerCut: boolean): void {
    const files = this.#files
    if (files === undefined || this.directory === undefined) return
    const inFlight = this.#prng.int(Math.min(files.waiting, BATCH_MAX) + 1)
    files.write(inFlight, this.#prng.chance(PROMISE_RATE))
    files.close()
    this.directory = undefined
    if (isPowerCut && inFlight > 0 && this.#prng.chance(0.5)) this.#loseLastBatch(files)
  }

  damage(): string {
    const files = this.#files
    if (files === undefined) return 'nothing'
    if (!this.#wasClosedCleanly && this.#prng.chance(0.6)) {
      const { lastEntry } = files
      this.#loseLastBatch(files)
      return files.lastEntry === lastEntry ? 'nothing' : 'the last batch'
    }
    this.#files = undefined
    this.#unreadable = undefined
    this.#isDamaged = true
    return 'a file that it needs'
  }

  #loseLastBatch(files: SimDirectory): void {
    this.#forgetBound(files)
    const last = files.dropLastBatch().at(-1)
    if (last === undefined || (this.#unreadable !== undefined && !reaches(last, this.#unreadable.last))) return
    this.#unreadable = { last, image: files.image }
  }
}

function boundOf({ entry, index }: StoredEntry): SavedReplica['unreadable'] {
  return { term: entry.term, length: index }
}

function reaches(stored: StoredEntry, bound: StoredEntry): boolean {
  return (compareTerms(stored.entry.term, bound.entry.term) || stored.index - bound.index) >= 0
}
