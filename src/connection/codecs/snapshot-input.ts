// Decodes a snapshot in bounded steps. In: chunks that are cut anywhere. Out: whole records, for a decoder that is
// written as a generator. It buffers only the current record, and does not know where the chunks come from.

import { FieldReader } from './fields.js'
import { STEP_BYTES } from './snapshot-view.js'

/**
 * A decoder. It yields when it lacks input, and after a bounded amount of other work. It builds the new state beside
 * the current one, and returns a function that installs it in a bounded time and never throws. A malformed snapshot
 * throws a RangeError. A decoder may be abandoned at any step.
 */
export type RestoreSteps = Generator<void, () => void>

const MALFORMED = 'malformed data: truncated, invalid or too long'

export class SnapshotInput {
  #buffer = new Uint8Array()
  #start = 0
  #end = 0
  #remainingBytes: number
  /** The decoder cannot continue until this many bytes are buffered. */
  #wantedBytes = 0

  constructor(byteLength: number) {
    this.#remainingBytes = byteLength
  }

  /** The bytes that are not decoded yet, including those that have not arrived. */
  get remainingBytes(): number {
    return this.#remainingBytes
  }

  /** True if the decoder's next step needs another chunk. */
  get isStarved(): boolean {
    return this.#end - this.#start < this.#wantedBytes
  }

  /** Copies the chunk. Views in earlier records become invalid. */
  push(chunk: Uint8Array): void {
    const buffered = this.#end - this.#start
    if (buffered + chunk.length > this.#remainingBytes) throw new RangeError(MALFORMED)
    if (this.#end + chunk.length > this.#buffer.length) {
      const rest = this.#buffer.subarray(this.#start, this.#end)
      if (buffered + chunk.length > this.#buffer.length) {
        const capacity = Math.max(this.#wantedBytes + chunk.length, 2 * (buffered + chunk.length))
        this.#buffer = new Uint8Array(Math.min(capacity, this.#remainingBytes))
      }
      this.#buffer.set(rest)
      this.#start = 0
      this.#end = buffered
    }
    this.#buffer.set(chunk, this.#end)
    this.#end += chunk.length
  }

  /**
   * Decodes `count` records. `read` runs again if a record is incomplete, so it must have no side effects, and must not
   * call `rest`. Views in a record are valid until the decoder yields.
   */
  *each<T>(count: number, read: (fields: FieldReader) => T, use: (record: T) => void): Generator<void, void> {
    for (let left = count; left > 0; ) {
      const origin = this.#start
      const fields = new FieldReader(this.#buffer.subarray(origin, this.#end))
      for (; left > 0; left--) {
        let record: T
        try {
          record = read(fields)
        } catch (error) {
          // The zeros after the end of the input may be invalid tags.
          if (fields.neededBytes > 0) break
          throw error
        }
        if (!fields.isValid) break
        this.#remainingBytes -= origin + fields.readBytes - this.#start
        this.#start = origin + fields.readBytes
        use(record)
      }
      if (left === 0) return
      const neededBytes = origin + fields.neededBytes - this.#start
      if (fields.neededBytes === 0 || neededBytes > this.#remainingBytes) throw new RangeError(MALFORMED)
      // Doubling bounds the repeated work for a record with many fields.
      this.#wantedBytes = Math.min(Math.max(neededBytes, 2 * (this.#end - this.#start)), this.#remainingBytes)
      while (this.isStarved) yield
      this.#wantedBytes = 0
    }
  }

  /** Decodes one record, like `each`. */
  *one<T>(read: (fields: FieldReader) => T): Generator<void, T> {
    const records: T[] = []
    yield* this.each(1, read, record => records.push(record))
    return records[0] as T
  }

  /** Decodes a counted list, like `each`. */
  *list<T>(read: (fields: FieldReader) => T, use: (record: T) => void): Generator<void, void> {
    yield* this.each(yield* this.one(fields => fields.u32()), read, use)
  }

  /** Copies the next bytes as they arrive. */
  *copy(byteLength: number): Generator<void, Uint8Array> {
    if (byteLength > this.#remainingBytes) throw new RangeError(MALFORMED)
    const bytes = new Uint8Array(byteLength)
    for (let at = 0; at < byteLength; ) {
      this.#wantedBytes = 1
      while (this.isStarved) yield
      const length = Math.min(byteLength - at, this.#end - this.#start)
      bytes.set(this.#buffer.subarray(this.#start, this.#start + length), at)
      at += length
      this.#start += length
      this.#remainingBytes -= length
    }
    this.#wantedBytes = 0
    return bytes
  }

  /** Throws a RangeError if bytes remain. The caller of a decoder checks this before it installs the state. */
  checkEnd(): void {
    if (this.#remainingBytes > 0) throw new RangeError(MALFORMED)
  }
}

/** Decodes and installs a whole snapshot in one step. */
export function restoreAtOnce(snapshot: Uint8Array, decode: (input: SnapshotInput) => RestoreSteps): void {
  const input = new SnapshotInput(snapshot.length)
  const steps = decode(input)
  let at = 0
  let step = steps.next()
  for (; !step.done; step = steps.next()) {
    if (!input.isStarved) continue
    input.push(snapshot.subarray(at, at + STEP_BYTES))
    at += STEP_BYTES
  }
  input.checkEnd()
  step.value()
}
