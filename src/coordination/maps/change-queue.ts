// The storage of the history. Every write passes through it and stays for a while, which is the worst case for the
// garbage collector. Changes are therefore one stream of bytes in the snapshot format, whose blocks are records.

import { pooledCopy } from '../../base/pooled-bytes.js'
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
  copy: WeakRef<ArrayBuffer> | undefined
  /** As the size limit counts them. */
  bytes = 0
  block = 0
  start = 0
  end = 0
}

/** A block ends with the change that reaches this size. */
const BLOCK_BYTES = 16 * 1024
/** A buffer that has grown beyond this is not kept for the next block. */
const REUSED_BYTES_MAX = 2 ** 20
const CACHED_KEY_LENGTH_MAX = 256
const VALUE = optional(recordOf({ version: U53, value: VIEW }))

/** The values are views of the input. */
export const readChange: (fields: FieldReader) => StoredChange = recordOf({
  revision: U53,
  map: TEXT,
  key: TEXT,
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
    if (slot.end - slot.start < BLOCK_BYTES) return readChange(new FieldReader(pooledCopy(this.#bytesOf(slot))))
    const copy = slot.copy?.deref() ?? new Uint8Array(this.#bytesOf(slot)).buffer
    slot.copy = new WeakRef(copy)
    return readChange(new FieldReader(new Uint8Array(copy)))
  }

  /** Thousands of watches that resume together ask for the same keys. */
  keyAt(index: number): string {
    const slot = this.#slot(index)
    if (slot.key !== undefined) return slot.key
    const { key } = readChange(new FieldReader(this.#bytesOf(slot)))
    if (key.length <= CACHED_KEY_LENGTH_MAX) slot.key = key
    return key
  }

  #bytesOf({ block, start, end }: Slot): Uint8Array {
    return (this.#blocks.get(packKey(block).finish()) ?? this.#open.finish()).subarray(start, end)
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
    writeValue(fields, before)
    writeValue(fields, after)
    slot.end = fields.length
    this.bytes += bytes
    this.#encodedBytes += slot.end - slot.start
    if (slot.end < BLOCK_BYTES) return
    this.#blocks.set(packKey(this.#openBlock++).finish(), fields.finish())
    if (slot.end > REUSED_BYTES_MAX) this.#open = new FieldWriter()
    else fields.reset()
  }

  shift(): void {
    const slot = this.#slot(0)
    this.#first = (this.#first + 1) % this.#slots.length
    this.length--
    this.bytes -= slot.bytes
    this.#encodedBytes -= slot.end - slot.start
    slot.map = ''
    slot.key = undefined
    slot.copy = undefined
    if (slot.end >= BLOCK_BYTES) this.#blocks.delete(packKey(slot.block).finish())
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
        if (fields.length < STEP_BYTES - 2 * BLOCK_BYTES) continue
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

/** Like `VALUE.write`, which is several times slower. */
function writeValue(fields: FieldWriter, entry: VersionedValue | undefined): void {
  fields.u32(entry === undefined ? 0 : 1)
  if (entry === undefined) return
  fields.u53(entry.version)
  fields.bytes(entry.value)
}
