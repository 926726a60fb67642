// A state transfer between replicas: [history length][history][state], sent in chunks. The sending side splits the
// state; the receiving side reassembles it and buffers what arrives meanwhile. It does not know who sends to whom.

/** The most bytes that may be buffered during a state transfer. Beyond that, the transfer restarts. */
export const MAX_BACKLOG_BYTES = 64 << 20
/** The largest transfer, including the history. Both sides hold it in memory in one piece. */
export const MAX_SNAPSHOT_BYTES = 2 ** 30
/** The bytes of state per message. Chunks are small enough for commands to be interleaved. */
export const DEFAULT_CHUNK_BYTES = 128 * 1024

const HISTORY_LENGTH_BYTES = 4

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
  readonly #bytes: Uint8Array
  #sentBytes = 0

  static bytesOf(history: Uint8Array, state: Uint8Array): number {
    return HISTORY_LENGTH_BYTES + history.length + state.length
  }

  constructor(counter: number, history: Uint8Array, state: Uint8Array) {
    this.counter = counter
    this.#bytes = new Uint8Array(OutgoingState.bytesOf(history, state))
    new DataView(this.#bytes.buffer).setUint32(0, history.length, true)
    this.#bytes.set(history, HISTORY_LENGTH_BYTES)
    this.#bytes.set(state, HISTORY_LENGTH_BYTES + history.length)
  }

  get isSent(): boolean {
    return this.#sentBytes === this.#bytes.length
  }

  /** Returns the next chunk, of at most `chunkBytes` bytes. */
  take(chunkBytes: number): StateChunk {
    const offset = this.#sentBytes
    const data = this.#bytes.subarray(offset, offset + chunkBytes)
    this.#sentBytes += data.length
    return { offset, total: this.#bytes.length, data }
  }
}

/** The receiving side of a transfer. `Postponed` is the type of the items buffered until it completes. */
export class IncomingState<Postponed> {
  /** The items that arrived after the marker, in order. */
  readonly backlog: Postponed[] = []
  #backlogBytes = 0
  readonly #id: TransferId
  readonly #maxBacklogBytes: number
  readonly #chunks: Uint8Array[] = []
  #receivedBytes = 0

  constructor(id: TransferId, maxBacklogBytes = MAX_BACKLOG_BYTES) {
    this.#id = id
    this.#maxBacklogBytes = maxBacklogBytes
  }

  /** True if the chunk reports that the state is too large: it has the size but no data. */
  static isRefusal({ data }: StateChunk): boolean {
    return data.length === 0
  }

  isPart({ counter, incarnation }: TransferId): boolean {
    return counter === this.#id.counter && incarnation === this.#id.incarnation
  }

  /** Takes a chunk of this transfer if it is the next one. True when it completes the state. */
  add({ offset, total, data }: StateChunk): boolean {
    if (offset !== this.#receivedBytes) return false
    this.#chunks.push(data)
    this.#receivedBytes += data.length
    return this.#receivedBytes >= total
  }

  /** Buffers an item. Returns false if the backlog exceeds its limit. */
  postpone(item: Postponed, bytes: number): boolean {
    this.backlog.push(item)
    this.#backlogBytes += bytes
    return this.#backlogBytes <= this.#maxBacklogBytes
  }

  /** Joins the chunks and returns views of both parts. Throws a RangeError if the transfer is malformed. */
  open(): { readonly history: Uint8Array; readonly state: Uint8Array } {
    const bytes = new Uint8Array(this.#receivedBytes)
    let at = 0
    for (const chunk of this.#chunks) {
      bytes.set(chunk, at)
      at += chunk.length
    }
    const stateAt = HISTORY_LENGTH_BYTES + new DataView(bytes.buffer).getUint32(0, true)
    if (stateAt > bytes.length) throw new RangeError('the history is longer than the transfer')
    return { history: bytes.subarray(HISTORY_LENGTH_BYTES, stateAt), state: bytes.subarray(stateAt) }
  }
}
