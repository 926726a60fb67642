// A replica's data directory on a simulated disk. Writes complete asynchronously and in order, so a crash keeps only a
// prefix of the pending ones. Input: writes, and the moments at which they complete. Output: how much of the log is
// stored, and the stored data after a restart.

import { bytesOf, viewOf } from '../../connection/codecs/snapshot-view.js'
import type {
  ImageSource,
  ReplicaImage,
  ReplicaStorage,
  SavedReplica,
  StoredEntry,
} from '../../replication/consensus/journal.js'
import type { ReplicaId } from '../../replication/consensus/replica-id.js'
import { NO_TERM, type Term } from '../../replication/consensus/term.js'

type Write =
  | { readonly kind: 'entry'; readonly stored: StoredEntry }
  | { readonly kind: 'start'; readonly log: number; readonly length: number }
  | { readonly kind: 'image'; readonly start: Write; readonly image: ReplicaImage }

interface StoredLogFiles {
  readonly log: number
  image: ReplicaImage | undefined
  entries: StoredEntry[]
  length: number
}

/** The storage notifications that a replica receives. */
export interface StorageListener {
  storageFailed(): void
  rewrite(): void
  stored(log: number, length: number): void
  promiseStored(term: Term): void
}

export class SimDirectory implements ReplicaStorage {
  readonly directoryId: ReplicaId
  #promised: Term = NO_TERM
  #current: StoredLogFiles = { log: 0, image: undefined, entries: [], length: 0 }
  /** The log entries appended after a state image whose write has not completed yet. */
  #next: StoredLogFiles | undefined
  #lastStart: Write | undefined
  #promises: Term[] = []
  #writes: Write[] = []
  #reader: StorageListener | undefined
  #isBroken = false
  #hasDiverged = false
  /** The number of entries in the last write, or 0 if something else was written since. */
  #lastBatch = 0

  constructor(directoryId: ReplicaId, restored?: { readonly length: number; readonly image: ImageSource }) {
    this.directoryId = directoryId
    if (restored !== undefined) this.#current = { ...this.#current, ...restored, image: imageOf(restored.image) }
  }

  get isFree(): boolean {
    return this.#reader === undefined
  }

  open(reader: StorageListener): SavedReplica {
    this.#reader = reader
    const { image, entries, length } = this.#current
    this.#current = { log: 0, image, entries, length }
    return { promised: this.#promised, image, entries, committed: 0, hasDiverged: this.#hasDiverged }
  }

  /** Breaks the disk. Pending writes are lost, as are new ones until `repair`. */
  fail(): void {
    this.#isBroken = true
    this.#writes = []
    this.#reader?.storageFailed()
  }

  get isBroken(): boolean {
    return this.#isBroken
  }

  repair(): void {
    this.#isBroken = false
    this.#reader?.rewrite()
  }

  /** The last entry in the current files, or undefined if they hold only an image. */
  get lastEntry(): StoredEntry | undefined {
    return this.#current.entries.at(-1)
  }

  /** The image that a restart would load. */
  get image(): ReplicaImage | undefined {
    return this.#current.image
  }

  get waiting(): number {
    return this.#writes.length
  }

  /** Closes the directory after the replica exits, discarding pending writes. */
  close(): void {
    this.#reader = undefined
    this.#isBroken = false
    this.#promises = []
    this.#writes = []
    if (this.#next?.log === this.#current.log) this.#current.entries.push(...this.#next.entries)
    else if (this.#next !== undefined) this.#lastBatch = 0
    this.#next = undefined
  }

  /** Completes `count` pending writes and, if `withPromises` is set, all pending writes of promised terms. */
  write(count: number, withPromises = count > 0): void {
    const writes = this.#writes.splice(0, count)
    if (writes.length > 0) this.#lastBatch = writes.length - 1 - writes.findLastIndex(({ kind }) => kind !== 'entry')
    for (const write of writes) this.#write(write)
    if (withPromises) this.#keepPromises()
  }

  /** Removes the entries of the last write from a closed directory, and returns them. */
  dropLastBatch(): readonly StoredEntry[] {
    const files = this.#current
    const dropped = files.entries.splice(files.entries.length - this.#lastBatch)
    files.length -= dropped.length
    this.#lastBatch = 0
    return dropped
  }

  #keepPromises(): void {
    for (const term of this.#promises.splice(0)) {
      this.#promised = term
      this.#reader?.promiseStored(term)
    }
  }

  #write(write: Write): void {
    if (write.kind === 'start') {
      const { log, length } = write
      // An unfinished image is discarded. The entries after it remain valid if the log has not been replaced.
      if (this.#next?.log === this.#current.log) this.#current.entries.push(...this.#next.entries)
      this.#next = { log, image: undefined, entries: [], length }
      this.#lastStart = write
      return
    }
    if (write.kind === 'image') {
      if (write.start !== this.#lastStart || this.#next === undefined) return
      this.#current = { ...this.#next, image: write.image }
      this.#next = undefined
    } else {
      const files = this.#next ?? this.#current
      files.entries.push(write.stored)
      files.length = write.stored.index
    }
    const { log, length } = this.#next ?? this.#current
    if (log === this.#current.log) this.#reader?.stored(log, length)
  }

  // ---- ReplicaStorage ----

  promise(term: Term): void {
    this.#promises.push(term)
  }

  markDiverged(hasDiverged: boolean): void {
    if (!this.#isBroken) this.#hasDiverged = hasDiverged
  }

  append(stored: StoredEntry): void {
    if (!this.#isBroken) this.#writes.push({ kind: 'entry', stored })
  }

  startImage(log: number, length: number): (image: ImageSource) => void {
    const start: Write = { kind: 'start', log, length }
    if (!this.#isBroken) this.#writes.push(start)
    return source => {
      const image = imageOf(source)
      if (!this.#isBroken) this.#writes.push({ kind: 'image', start, image })
    }
  }
}

function imageOf({ history, state }: ImageSource): ReplicaImage {
  return { history, state: bytesOf(viewOf(state)) }
}
