// The stored form of an application's snapshot. At version 0 it is the application's bytes and nothing else. From
// version 1 on, a header and the lengths of the chunks come first. In: a header and chunks, or bytes. Out: the other.

import { FieldReader, FieldWriter } from '../../connection/codecs/fields.js'
import { type SnapshotView, STEP_BYTES, viewOf } from '../../connection/codecs/snapshot-view.js'

/** The replicated state that the adapter keeps beside the application's. */
export interface SnapshotHeader {
  readonly version: number
  /** The time of the last command. */
  readonly timeMs: number
  /** The checksum of the commands that have thrown (outcomes.ts). */
  readonly tally: number
}

export const UNVERSIONED: SnapshotHeader = { version: 0, timeMs: 0, tally: 0 }

/** A copy of the chunks of one call of `snapshot`. */
export class SnapshotChunks {
  readonly #lengths = new FieldWriter()
  readonly #blocks: Uint8Array[] = []
  /** Small chunks share a block, so that many of them cost few objects, and few steps of a view. */
  readonly #open = new FieldWriter()

  /** Copies the chunk, because the application may reuse its bytes. */
  add(chunk: Uint8Array): void {
    this.#lengths.u32(chunk.length)
    if (this.#open.length + chunk.length > STEP_BYTES) this.#closeBlock()
    if (chunk.length > STEP_BYTES) this.#blocks.push(new Uint8Array(chunk))
    else this.#open.raw(chunk)
  }

  #closeBlock(): void {
    if (this.#open.length > 0) this.#blocks.push(this.#open.finish().slice())
    this.#open.reset()
  }

  /** The application's bytes. Their blocks do not match its chunks. */
  get blocks(): readonly Uint8Array[] {
    this.#closeBlock()
    return this.#blocks
  }

  equals(state: Uint8Array): boolean {
    let at = 0
    for (const block of this.blocks) {
      if (Buffer.compare(block, state.subarray(at, at + block.length)) !== 0) return false
      at += block.length
    }
    return at === state.length
  }

  encode({ version, timeMs, tally }: SnapshotHeader): SnapshotView {
    if (version === 0) return viewOf(...this.blocks)
    const fields = new FieldWriter()
    fields.u32(version)
    fields.u53(timeMs)
    fields.u32(tally)
    fields.u32(this.#lengths.length)
    return viewOf(fields.finish().slice(), this.#lengths.finish().slice(), ...this.blocks)
  }
}

export interface DecodedSnapshot {
  readonly header: SnapshotHeader
  /** The application's bytes. */
  readonly state: Uint8Array
  /** Views of `state`, as `snapshot` has given them. */
  readonly chunks: Iterable<Uint8Array>
}

/** `version` is that of the log at the snapshot. Throws a RangeError if the bytes do not match it. */
export function decodeSnapshot(bytes: Uint8Array, version: number): DecodedSnapshot {
  if (version === 0) return { header: UNVERSIONED, state: bytes, chunks: [bytes] }
  const fields = new FieldReader(bytes)
  const header = { version: fields.u32(), timeMs: fields.u53(), tally: fields.u32() }
  const table = fields.bytes()
  const state = fields.rest()
  const lengths = new FieldReader(table)
  let total = 0
  while (lengths.isValid && !lengths.isWhole) total += lengths.u32()
  if (!fields.isValid || !lengths.isValid || total !== state.length || header.version !== version) {
    throw new RangeError(`the snapshot is malformed, or is not of version ${version}`)
  }
  return { header, state, chunks: chunksIn(state, new FieldReader(table)) }
}

function* chunksIn(state: Uint8Array, lengths: FieldReader): Generator<Uint8Array, void> {
  for (let at = 0; !lengths.isWhole; ) {
    const end = at + lengths.u32()
    yield state.subarray(at, end)
    at = end
  }
}
