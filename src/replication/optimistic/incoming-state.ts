// Reassembles a state transfer of the optimistic algorithm, and buffers the commands that arrive meanwhile.

import {
  HISTORY_LENGTH_BYTES,
  MAX_BACKLOG_BYTES,
  type StateChunk,
  type TransferId,
} from '../consensus/transfer/transfer.js'

/** The receiving side of a transfer. `Postponed` is the type of the items buffered until it completes. */
export class IncomingState<Postponed> {
  /** The items that arrived after the marker, in order. */
  readonly backlog: Postponed[] = []
  #backlogBytes = 0
  readonly #id: TransferId
  readonly #chunks: Uint8Array[] = []
  #receivedBytes = 0

  constructor(id: TransferId) {
    this.#id = id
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
    return this.#backlogBytes <= MAX_BACKLOG_BYTES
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
