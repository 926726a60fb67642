// The storage of the history. Every write passes through it and stays for a while, which is the worst case for the
// garbage collector. Changes are therefore one stream of bytes in the snapshot format, whose blocks are records.
// Values continue across blocks, so that all blocks have one size, and a new one reuses the page of a dropped one.

import { pooledBytes } from '../../base/pooled-bytes.js'
import { optional, recordOf, TEXT, U53, VIEW } from '../../connection/codecs/codecs.js'
import { FieldReader, FieldWriter } from '../../connection/codecs/fields.js'
import { RecordTree } from '../../connection/codecs/record-tree.js'
import { chunksOf, type SnapshotView, STEP_BYTES, viewOf, viewOfChunks } from '../../connection/codecs/snapshot-view.js'
import { packKey } from './entry-record.js'

export interface VersionedValue {
  readonly version: number
  readonly value: Uint8Array
}

export interface StoredChange {
  /** The revision of the change, also the version of `after`. Strictly increasing; 0 at feature level 1. */
  readonly revision: number
  readonly map: string
  readonly key: string
  readonly before: VersionedValue | undefined
  readonly after: VersionedValue | undefined
}

/** Slots are reused, so that a write leaves no object behind. */
class Slot {
  revision = 0
  map = ''
  /** Set by the first search for a prefix, unless it is long. */
  key: string | undefined
  copy: WeakRef<ArrayBufferLike> | undefined
  /** As the size limit counts them. */
  bytes = 0
  /** The block and the offset at which the change starts. Its key ends in the same block. */
  block = 0
  start = 0
  encodedBytes = 0
}

/** Enough for a page of its own. Only the fields before a value make a block larger. */
const BLOCK_BYTES = 32 * 1024
/** A buffer that has grown beyond this is not kept for the next block. */
const REUSED_BYTES_MAX = 2 ** 20
const SHARED_COPY_BYTES_MIN = 16 * 1024
const NO_BYTES = new Uint8Array()
const CACHED_KEY_LENGTH_MAX = 256
const VALUE = optional(recordOf({ version: U53, value: VIEW }))

const HEAD = { revision: U53, map: TEXT, key: TEXT }
const readHead = recordOf(HEAD).read

/** The values are views of the input. */
export const readChange: (fields: FieldReader) => StoredChange = recordOf({
  ...HEAD,
  before: VALUE,
  after: VALUE,
}).read

export class ChangeQueue {
  length = 0
  /** As the size limit counts them. */
  bytes = 0
  #encodedBytes = 0
  /** A ring. */
  #slots = [new Slot()]
  #first = 0
  /** The complete blocks by number. */
  readonly #blocks = new RecordTree()
  #firstBlock = 0
  #open = new FieldWriter()
  #openBlock = 0
  /** Slots share this string. Each command has its own copy, and V8 grows its young generation if those survive. */
  #lastMap = ''

  mapAt(index: number): string {
    return this.#slot(index).map
  }

  bytesAt(index: number): number {
    return this.#slot(index).bytes
  }

  revisionAt(index: number): number {
    return this.#slot(index).revision
  }

  /** Returns a copy, which must not be changed: watches that resume together share that of a large change. */
  at(index: number): StoredChange {
    const slot = this.#slot(index)
    if (slot.encodedBytes < SHARED_COPY_BYTES_MIN)
      return readChange(new FieldReader(this.#copyOf(slot, pooledBytes(slot.encodedBytes))))
    const copy = slot.copy?.deref() ?? this.#copyOf(slot, new Uint8Array(slot.encodedBytes)).buffer
    slot.copy = new WeakRef(copy)
    return readChange(new FieldReader(new Uint8Array(copy)))
  }

  /** Thousands of watches that resume together ask for the same keys. */
  keyAt(index: number): string {
    const slot = this.#slot(index)
    if (slot.key !== undefined) return slot.key
    const { key } = readHead(new FieldReader(this.#blockAt(slot.block).subarray(slot.start)))
    if (key.length <= CACHED_KEY_LENGTH_MAX) slot.key = key
    return key
  }

  #blockAt(block: number): Uint8Array {
    return block === this.#openBlock ? this.#open.finish() : this.#blocks.get(packKey(block).finish())!
  }

  #copyOf({ block, start }: Slot, copy: Uint8Array): Uint8Array {
    for (let at = 0; at < copy.length; start = 0) {
      const part = this.#blockAt(block++).subarray(start, start + copy.length - at)
      copy.set(part, at)
      at += part.length
    }
    return copy
  }

  push({ revision, map, key, before, after }: StoredChange, bytes: number): void {
    if (this.length === this.#slots.length) {
      this.#slots = Array.from({ length: 2 * this.length }, (_, i) => (i < this.length ? this.#slot(i) : new Slot()))
      this.#first = 0
    }
    const fields = this.#open
    const slot = this.#slot(this.length++)
    slot.revision = revision
    if (map !== this.#lastMap) this.#lastMap = map
    slot.map = this.#lastMap
    slot.bytes = bytes
    slot.block = this.#openBlock
    slot.start = fields.length
    fields.u53(revision)
    fields.text(map)
    fields.text(key)
    slot.encodedBytes = fields.length - slot.start + this.#writeValue(before) + this.#writeValue(after)
    this.bytes += bytes
    this.#encodedBytes += slot.encodedBytes
  }

  /** Like `VALUE.write`, which is several times slower. Returns the number of bytes. */
  #writeValue(entry: VersionedValue | undefined): number {
    const fields = this.#open
    const start = fields.length
    const value = entry?.value ?? NO_BYTES
    fields.u32(entry === undefined ? 0 : 1)
    if (entry !== undefined) {
      fields.u53(entry.version)
      fields.u32(value.length)
    }
    const bytes = fields.length - start + value.length
    let rest = value
    while (this.#open.length + rest.length >= BLOCK_BYTES) rest = this.#closeBlock(rest)
    this.#open.raw(rest)
    return bytes
  }

  /** Fills the open block from `bytes`, and returns the rest of them. */
  #closeBlock(bytes: Uint8Array): Uint8Array {
    const fields = this.#open
    const room = Math.max(0, BLOCK_BYTES - fields.length)
    this.#blocks.set(packKey(this.#openBlock++).finish(), fields.finish(), bytes.subarray(0, room))
    if (fields.length > REUSED_BYTES_MAX) this.#open = new FieldWriter()
    else fields.reset()
    return bytes.subarray(room)
  }

  shift(): void {
    const slot = this.#slot(0)
    this.#first = (this.#first + 1) % this.#slots.length
    this.length--
    this.bytes -= slot.bytes
    this.#encodedBytes -= slot.encodedBytes
    slot.map = ''
    slot.key = undefined
    slot.copy = undefined
    const neededBlock = this.length === 0 ? this.#openBlock : this.#slot(0).block
    while (this.#firstBlock < neededBlock) this.#blocks.delete(packKey(this.#firstBlock++).finish())
  }

  openSnapshot(): SnapshotView {
    if (this.length === 0) return viewOf()
    const blocks = this.#blocks.openView()
    const open = this.#open.finish().slice()
    let { start } = this.#slot(0)
    function* chunks(): Generator<Uint8Array, void> {
      const fields = new FieldWriter()
      for (; blocks.next(); start = 0) {
        fields.raw(blocks.value!.subarray(start))
        if (fields.length <= STEP_BYTES - 2 * BLOCK_BYTES) continue
        yield* chunksOf(fields.finish())
        fields.reset()
      }
      fields.raw(open.subarray(start))
      yield fields.finish()
    }
    return viewOfChunks(this.#encodedBytes, chunks(), () => blocks.close())
  }

  #slot(index: number): Slot {
    return this.#slots[(this.#first + index) % this.#slots.length]!
  }
}
