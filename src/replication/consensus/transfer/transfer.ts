// A state transfer between replicas: [history length][history][state], sent in chunks. In: bytes or views. Out: chunks,
// which are encoded when they are due. It does not know who sends to whom; incoming-transfer.ts is the other side.

import { FieldWriter } from '../../../connection/codecs/fields.js'
import { type SnapshotView, viewOf } from '../../../connection/codecs/snapshot-view.js'

/** The most bytes that may be buffered during a state transfer. Beyond that, the transfer restarts. */
export const MAX_BACKLOG_BYTES = 64 << 20
/** The largest transfer, including the history. */
export const MAX_SNAPSHOT_BYTES = 2 ** 30
/** The bytes of state per message. Small chunks let commands interleave, and reuse the memory that commands free. */
export const DEFAULT_CHUNK_BYTES = 32 * 1024

export const HISTORY_LENGTH_BYTES = 4
/** The memory and work that an entry costs in addition to its command, expressed in bytes. */
export const ENTRY_COST_BYTES = 256
/** One step of decoding a state or applying a backlog. It is short, because a new process runs this code cold. */
export const CATCH_UP_STEP_BYTES = 16 * 1024
/** The most steps of a view in one call. The headers of a snapshot are short steps of their own. */
const READS_MAX = 6

export interface StateChunk {
  readonly offset: number
  readonly total: number
  readonly data: Uint8Array
}

/** Identifies a transfer by its sender's incarnation and counter. */
export interface TransferId {
  readonly incarnation: number
  readonly counter: number
}

export class OutgoingState {
  /** The counter of the marker at which the snapshot was taken. */
  readonly counter: number
  readonly total: number
  readonly #view: SnapshotView
  readonly #chunk = new FieldWriter()
  /** The part of the view's last step that is in no chunk yet. */
  #rest: Uint8Array = new Uint8Array()
  #sentBytes = 0

  /** Takes ownership of the bytes and views. */
  constructor(counter: number, history: Uint8Array | SnapshotView, state: Uint8Array | SnapshotView) {
    const length = new FieldWriter(HISTORY_LENGTH_BYTES)
    length.u32(history.byteLength)
    this.counter = counter
    this.#view = viewOf(length.finish(), history, state)
    this.total = this.#view.byteLength
  }

  get sentBytes(): number {
    return this.#sentBytes
  }

  get isSent(): boolean {
    return this.#sentBytes === this.total
  }

  /** Does a bounded amount of encoding. Returns true if the next chunk is complete. */
  prepare(chunkBytes: number): boolean {
    const length = Math.min(chunkBytes, this.total - this.#sentBytes)
    for (let reads = 0; this.#chunk.length < length; ) {
      if (this.#rest.length === 0) {
        if (reads++ === READS_MAX) return false
        // A view throws if it ends early.
        this.#rest = this.#view.read()!
      }
      const part = this.#rest.subarray(0, length - this.#chunk.length)
      this.#chunk.raw(part)
      this.#rest = this.#rest.subarray(part.length)
    }
    return true
  }

  /** Returns the next chunk, of at most `chunkBytes` bytes. It is valid until the next call. */
  take(chunkBytes: number): StateChunk {
    while (!this.prepare(chunkBytes));
    const offset = this.#sentBytes
    const data = this.#chunk.finish()
    this.#chunk.reset()
    this.#sentBytes += data.length
    return { offset, total: this.total, data }
  }

  close(): void {
    this.#view.close()
  }
}
