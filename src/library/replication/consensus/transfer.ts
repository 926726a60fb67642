// The state of a replica on its way to others: [length of the history][history][state], in chunks. In on one side: the
// state; on the other: chunks, and what comes meanwhile. Must not know: who gives it to whom.

/** What may queue, in bytes, while the state is being restored; beyond, the transfer begins again. */
export const MAX_BACKLOG_BYTES = 64 << 20
/** Largest state that is given, with its history: both sides hold it in memory as one piece. */
export const MAX_SNAPSHOT_BYTES = 2 ** 30
/** Bytes of state per message: small enough that commands slip in between. */
export const DEFAULT_CHUNK_BYTES = 128 * 1024

const HISTORY_LENGTH_BYTES = 4

export interface StateChunk {
  readonly offset: number
  readonly total: number
  readonly data: Uint8Array
}

/** One transfer of one replica. */
export interface TransferId {
  readonly incarnation: number
  readonly counter: number
}

export class OutgoingState {
  /** Of the marker after which the state was taken. */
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

  /** The next piece, of at most so many bytes. */
  take(chunkBytes: number): StateChunk {
    const offset = this.#sentBytes
    const data = this.#bytes.subarray(offset, offset + chunkBytes)
    this.#sentBytes += data.length
    return { offset, total: this.#bytes.length, data }
  }
}

/** `Postponed`: what waits until the state is there. */
export class IncomingState<Postponed> {
  /** What came after the marker, in order. */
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

  /** The state is too large: its size comes without data. */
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

  /** False when more waits than may. */
  postpone(item: Postponed, bytes: number): boolean {
    this.backlog.push(item)
    this.#backlogBytes += bytes
    return this.#backlogBytes <= this.#maxBacklogBytes
  }

  /** Views. Throws RangeError when the bytes contradict themselves. */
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
