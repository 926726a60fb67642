// The sections of one checkpoint: named byte arrays that clients write in pieces. In: sections to create, pieces to
// write. Out: a refusal, in which case nothing has changed. The cost of a call depends on its bytes, not on the number
// or size of the sections. Must not know: who writes, when sections expire.

import type { FieldWriter } from '../../connection/codecs/fields.js'
import { ITEM_BYTES } from '../../coordination/quota/size-limit.js'
import { type HeapView, type HeapViews, ViewedMap } from '../../coordination/state-machine/heap-views.js'
import type { Encoding } from '../../coordination/state-machine/steps.js'
import {
  type CheckpointAttributes,
  SAVED_DEADLINE,
  type SavedDeadline,
  SECTION_HEAD,
  SECTION_TAIL,
  type SectionPiece,
} from './layout.js'

/** The maximum size of one checkpoint, regardless of its attributes (spec: ais 2.8). */
export const MAX_CHECKPOINT_BYTES = 64 * 1024 * 1024

export interface StoredSection {
  readonly id: Uint8Array
  /** The expiration time, in nanoseconds since 1970. */
  expirationTime: bigint
  /** The time of the last write, in microseconds since 1970. */
  lastUpdate: number
  deadline: SavedDeadline | undefined
  size: number
  /** The section's data, possibly with spare capacity. All bytes beyond `size` are zero. */
  bytes: Uint8Array
}

/** A size as the service's size limit counts it, and in a snapshot. */
export interface CheckpointSizes {
  bytes: number
  snapshotBytes: number
}

export type SectionFault = 'invalid' | 'missing' | 'full'

/** `index`: the position of the first piece that cannot be written. */
export interface PieceFault {
  readonly refusal: SectionFault
  readonly index: number
}

/** Converts section ids to map keys. This encoding maps every byte to one distinct character. */
const KEYS = new TextDecoder('latin1')
export const GENERATED_ID_BYTES = 8
const COUNTER_BYTES = 4

export class CheckpointSections {
  readonly #limits: CheckpointAttributes
  readonly #sections: ViewedMap<string, StoredSection>
  readonly #views: HeapViews
  readonly #total: CheckpointSizes
  readonly #own: CheckpointSizes = { bytes: 0, snapshotBytes: 0 }
  #memoryUsed = 0
  /** The counter for generated section ids. */
  generated = 0

  /** `total` is the shared size of all checkpoints. */
  constructor(limits: CheckpointAttributes, total: CheckpointSizes, views: HeapViews) {
    this.#sections = new ViewedMap(views)
    this.#views = views
    this.#total = total
    this.#limits = limits
  }

  get count(): number {
    return this.#sections.size
  }

  /** The total size of all sections. */
  get memoryUsed(): number {
    return this.#memoryUsed
  }

  /** All sections, in creation order. */
  all(): Iterable<StoredSection> {
    return this.#sections.values()
  }

  find(id: Uint8Array): StoredSection | undefined {
    return this.#sections.get(KEYS.decode(id))
  }

  /**
   * Generates an id from the node id and a counter, truncated to the maximum id size. Undefined if all such ids are
   * taken.
   */
  generateId(nodeId: number): Uint8Array | undefined {
    const id = new Uint8Array(GENERATED_ID_BYTES)
    const view = new DataView(id.buffer)
    view.setUint32(0, nodeId)
    const short = id.subarray(Math.max(0, id.length - this.#limits.maxSectionIdSize))
    // After one more try than there are sections, either a free id was found or the counter has wrapped.
    for (let tries = 0; short.length > 0 && tries <= this.count; tries++) {
      this.#views.change(this).generated = (this.generated + 1) % 2 ** (8 * COUNTER_BYTES)
      view.setUint32(GENERATED_ID_BYTES - COUNTER_BYTES, this.generated)
      if (this.find(short) === undefined) return short
    }
    return undefined
  }

  hasRoom(bytes: number): boolean {
    return this.#memoryUsed + bytes <= MAX_CHECKPOINT_BYTES
  }

  /** Adds a section, which takes ownership of `id` and `bytes`. The id must not be in use. */
  add(id: Uint8Array, bytes: Uint8Array, expirationTime: bigint, lastUpdate: number): StoredSection {
    const section = { id, expirationTime, lastUpdate, deadline: undefined, size: bytes.length, bytes }
    this.#sections.set(KEYS.decode(id), section)
    this.#countSection(section, 1)
    return section
  }

  delete(section: StoredSection): void {
    if (this.#sections.delete(KEYS.decode(section.id))) this.#countSection(section, -1)
  }

  setExpiry(section: StoredSection, expirationTime: bigint, deadline: SavedDeadline | undefined): void {
    this.#countSection(this.#views.change(section), -1)
    section.expirationTime = expirationTime
    section.deadline = deadline
    this.#countSection(section, 1)
  }

  /** Subtracts all sections from the total, because their checkpoint is deleted. */
  release(): void {
    this.#count(0, -this.#own.bytes, -this.#own.snapshotBytes)
  }

  *encode(fields: FieldWriter, view: HeapView): Encoding {
    fields.u32(this.#sections.sizeIn(view))
    for (const section of this.#sections.values(view)) {
      const { id, size, bytes } = view.of(section)
      SECTION_HEAD.write(fields, { id, size })
      yield* view.bytes(bytes, size)
      SECTION_TAIL.write(fields, view.of(section))
      yield
    }
  }

  /** How many bytes these pieces would add to the sections that exist. `sizes` carries over from earlier pieces. */
  growthOf(pieces: readonly SectionPiece[], sizes = new Map<StoredSection, number>()): number {
    let growth = 0
    for (const { section: id, offset, data } of pieces) {
      const section = this.find(id)
      if (section === undefined) continue
      const added = offset + data.length - (sizes.get(section) ?? section.size)
      if (added <= 0) continue
      sizes.set(section, offset + data.length)
      growth += added
    }
    return growth
  }

  canWrite(pieces: readonly SectionPiece[]): boolean {
    return !('refusal' in this.#plan(pieces))
  }

  /** Finds the section of each piece, and the new sizes. */
  #plan(
    pieces: readonly SectionPiece[],
  ): PieceFault | { sections: StoredSection[]; sizes: Map<StoredSection, number> } {
    const sections: StoredSection[] = []
    const sizes = new Map<StoredSection, number>()
    let growth = 0
    for (const [index, { section: id, offset, data }] of pieces.entries()) {
      const end = offset + data.length
      if (data.length === 0 || end > this.#limits.maxSectionSize) return { refusal: 'invalid', index }
      const section = this.find(id)
      if (section === undefined) return { refusal: 'missing', index }
      const size = sizes.get(section) ?? section.size
      growth += Math.max(0, end - size)
      if (!this.hasRoom(growth)) return { refusal: 'full', index }
      sizes.set(section, Math.max(size, end))
      sections.push(section)
    }
    return { sections, sizes }
  }

  /** Writes all pieces in their order, or none. */
  write(pieces: readonly SectionPiece[], time: number): PieceFault | undefined {
    const plan = this.#plan(pieces)
    if ('refusal' in plan) return plan
    const { sections, sizes } = plan
    for (const [section, size] of sizes) this.#grow(this.#views.change(section), size)
    for (const [index, { offset, data }] of pieces.entries()) {
      const section = sections[index]!
      this.#views.write(section.bytes, data, offset)
      section.lastUpdate = time
    }
    return undefined
  }

  /** Replaces the section's content with a copy of the data. */
  overwrite(section: StoredSection | undefined, data: Uint8Array, time: number): SectionFault | undefined {
    if (data.length > this.#limits.maxSectionSize) return 'invalid'
    if (section === undefined) return 'missing'
    const growth = data.length - section.size
    if (!this.hasRoom(growth)) return 'full'
    this.#count(growth)
    this.#views.change(section).bytes = data.slice()
    section.size = data.length
    section.lastUpdate = time
    return undefined
  }

  #countSection({ id, size, deadline }: StoredSection, sign: 1 | -1): void {
    const fieldBytes = SECTION_HEAD.minBytes + SECTION_TAIL.minBytes + (deadline ? SAVED_DEADLINE.minBytes : 0)
    this.#count(sign * size, sign * (ITEM_BYTES + id.length + size), sign * (fieldBytes + id.length + size))
  }

  #count(dataBytes: number, bytes = dataBytes, snapshotBytes = dataBytes): void {
    this.#memoryUsed += dataBytes
    for (const sizes of [this.#own, this.#total]) {
      sizes.bytes += bytes
      sizes.snapshotBytes += snapshotBytes
    }
  }

  /** Extends the section to `size`, filling it with zeros. */
  #grow(section: StoredSection, size: number): void {
    if (size > section.bytes.length) {
      // Double the capacity, so that appending many small pieces takes amortized linear time.
      const larger = new Uint8Array(Math.min(2 * size, this.#limits.maxSectionSize))
      larger.set(section.bytes)
      section.bytes = larger
    }
    this.#count(size - section.size)
    section.size = size
  }
}
