// A FIFO queue of process group events. Fields and payloads are stored in two growable arrays, so queueing a message
// costs one copy and no allocation. In: events with their positions in the total order. Out: the oldest event, to a
// listener.

import { copyBytes } from '../../../base/wire/copy.js'
import type { CpgListener, CpgPartialType } from './types.js'

/** The fields per record: position, kind, node id, pid, total message length, and the payload's offset and length. */
const FIELDS = 7
const FIRST_RECORDS = 256
const FIRST_BYTES = 1 << 16
/** When the queue becomes empty, a payload buffer larger than this is released. A state transfer fits. */
const KEPT_BYTES = 2 << 20

/** The record kinds other than message fragments, which use the CpgPartial values 1 to 3. */
const WHOLE = 0
const OTHER = 4
/** A replicated record. Its own position takes the place of the total length. */
const REPLICATED = 5

export class KeptEvents {
  #records = new Float64Array(FIRST_RECORDS * FIELDS)
  #first = 0
  #end = 0
  #bytes = new Uint8Array(FIRST_BYTES)
  #bytesFirst = 0
  #bytesEnd = 0
  /** Queued membership and ring events. They are rare, so they are stored as closures. */
  readonly #others: ((listener: CpgListener) => void)[] = []

  get isEmpty(): boolean {
    return this.#first === this.#end
  }

  get length(): number {
    return this.#end - this.#first
  }

  get hasOnlyMessages(): boolean {
    return this.#others.length === 0
  }

  /** The oldest event's position in the total order. */
  get position(): number {
    return this.#records[this.#first * FIELDS]!
  }

  message(position: number, nodeId: number, pid: number, buf: Uint8Array, off: number, len: number): void {
    this.#add(position, WHOLE, nodeId, pid, len, buf, off, len)
  }

  /** Adds a replicated record, which waits only for the events before it. `position` is returned by `tellNext`. */
  record(position: number, nodeId: number, pid: number, buf: Uint8Array, off: number, len: number): void {
    this.#add(0, REPLICATED, nodeId, pid, position, buf, off, len)
  }

  piece(
    position: number,
    type: CpgPartialType,
    nodeId: number,
    pid: number,
    total: number,
    buf: Uint8Array,
    off: number,
    len: number,
  ): void {
    this.#add(position, type, nodeId, pid, total, buf, off, len)
  }

  other(position: number, tell: (listener: CpgListener) => void): void {
    this.#others.push(tell)
    this.#add(position, OTHER, 0, 0, 0, this.#bytes, 0, 0)
  }

  /** Delivers the oldest event to the listener and removes it. Returns its position if it is a record, or else 0. */
  tellNext(listener: CpgListener): number {
    const records = this.#records
    const at = this.#first++ * FIELDS
    const [kind, nodeId, pid, total] = [records[at + 1]!, records[at + 2]!, records[at + 3]!, records[at + 4]!]
    const [off, len] = [records[at + 5]!, records[at + 6]!]
    const bytes = this.#bytes
    if (kind === WHOLE || kind === REPLICATED) listener.deliver(nodeId, pid, bytes, off, len)
    else if (kind === OTHER) this.#others.shift()!(listener)
    else listener.deliverPartial(nodeId, pid, kind as CpgPartialType, total, bytes, off, len)
    this.#bytesFirst = off + len
    if (this.isEmpty) this.#startAgain()
    return kind === REPLICATED ? total : 0
  }

  #startAgain(): void {
    this.#first = 0
    this.#end = 0
    this.#bytesFirst = 0
    this.#bytesEnd = 0
    if (this.#bytes.length > KEPT_BYTES) this.#bytes = new Uint8Array(FIRST_BYTES)
  }

  #add(
    position: number,
    kind: number,
    nodeId: number,
    pid: number,
    total: number,
    buf: Uint8Array,
    off: number,
    len: number,
  ): void {
    this.#makeRoom(len)
    const place = this.#bytesEnd
    copyBytes(buf, off, this.#bytes, place, len)
    this.#bytesEnd += len
    const records = this.#records
    const at = this.#end++ * FIELDS
    records[at] = position
    records[at + 1] = kind
    records[at + 2] = nodeId
    records[at + 3] = pid
    records[at + 4] = total
    records[at + 5] = place
    records[at + 6] = len
  }

  /** Makes room for one event. A full array is compacted if at most half is in use, and doubled otherwise. */
  #makeRoom(len: number): void {
    if (this.#bytesEnd + len > this.#bytes.length) {
      const used = this.#bytesEnd - this.#bytesFirst
      const old = this.#bytes
      let size = old.length
      while (used + len > size / 2) size *= 2
      if (size > old.length) this.#bytes = new Uint8Array(size)
      this.#bytes.set(old.subarray(this.#bytesFirst, this.#bytesEnd))
      for (let i = this.#first; i < this.#end; i++) this.#records[i * FIELDS + 5]! -= this.#bytesFirst
      this.#bytesFirst = 0
      this.#bytesEnd = used
    }
    if ((this.#end + 1) * FIELDS <= this.#records.length) return
    const kept = this.#records.subarray(this.#first * FIELDS, this.#end * FIELDS)
    const isCrowded = kept.length * 2 > this.#records.length
    const next = isCrowded ? new Float64Array(this.#records.length * 2) : this.#records
    next.set(kept)
    this.#records = next
    this.#end -= this.#first
    this.#first = 0
  }
}
