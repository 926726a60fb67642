// The sections of one checkpoint: named bytes that programs write in pieces. In: sections to create, pieces to write.
// Out: why something cannot be; then nothing has changed. What a call costs depends on its bytes, not on the number or
// size of the sections. Must not know: who writes, when sections expire.

import { ITEM_BYTES } from '../../coordination/state/size-limit.js'
import type { CheckpointAttributes, SectionPiece } from './layout.js'

/** All that one checkpoint may hold, whatever its attributes allow (spec: ais 2.8). */
export const MAX_CHECKPOINT_BYTES = 64 * 1024 * 1024

export interface StoredSection {
  readonly id: Uint8Array
  /** Nanoseconds since 1970. */
  expirationTime: bigint
  /** Microseconds since 1970. */
  lastUpdate: number
  /** The number of the deadline that ends it; 0 for none. */
  deadline: number
  size: number
  /** May have room for more. All bytes behind `size` are zeros. */
  bytes: Uint8Array
}

export type SectionFault = 'invalid' | 'missing' | 'full'

/** `index`: of the first piece that cannot be written. */
export interface PieceFault {
  readonly refusal: SectionFault
  readonly index: number
}

/** One character for each byte: this encoding has them all. */
const KEYS = new TextDecoder('latin1')
export const GENERATED_ID_BYTES = 8
const COUNTER_BYTES = 4

export class CheckpointSections {
  readonly #limits: CheckpointAttributes
  readonly #sections = new Map<string, StoredSection>()
  readonly #total: { bytes: number }
  #memoryUsed = 0
  /** How many ids were made up. */
  generated = 0

  /** `total` counts the sections of all checkpoints, for the size limit of the service. */
  constructor(limits: CheckpointAttributes, total: { bytes: number }) {
    this.#total = total
    this.#limits = limits
  }

  get count(): number {
    return this.#sections.size
  }

  /** The sizes of all sections. */
  get memoryUsed(): number {
    return this.#memoryUsed
  }

  /** In the order in which they were created. */
  all(): Iterable<StoredSection> {
    return this.#sections.values()
  }

  find(id: Uint8Array): StoredSection | undefined {
    return this.#sections.get(KEYS.decode(id))
  }

  /** The node and a counter, or as much of the counter as has room. Undefined if all of these are taken. */
  generateId(nodeId: number): Uint8Array | undefined {
    const id = new Uint8Array(GENERATED_ID_BYTES)
    const view = new DataView(id.buffer)
    view.setUint32(0, nodeId)
    const short = id.subarray(Math.max(0, id.length - this.#limits.maxSectionIdSize))
    // One more than there are sections: then one of them is free, or they have come round.
    for (let tries = 0; short.length > 0 && tries <= this.count; tries++) {
      this.generated = (this.generated + 1) % 2 ** (8 * COUNTER_BYTES)
      view.setUint32(GENERATED_ID_BYTES - COUNTER_BYTES, this.generated)
      if (this.find(short) === undefined) return short
    }
    return undefined
  }

  hasRoom(bytes: number): boolean {
    return this.#memoryUsed + bytes <= MAX_CHECKPOINT_BYTES
  }

  /** Copies the bytes. There must be no such section. */
  add(id: Uint8Array, data: Uint8Array, expirationTime: bigint, lastUpdate: number): StoredSection {
    const bytes = data.slice()
    const section = { id: id.slice(), expirationTime, lastUpdate, deadline: 0, size: bytes.length, bytes }
    this.#sections.set(KEYS.decode(id), section)
    this.#count(section.size, ITEM_BYTES + id.length)
    return section
  }

  delete(section: StoredSection): void {
    if (this.#sections.delete(KEYS.decode(section.id))) this.#count(-section.size, -ITEM_BYTES - section.id.length)
  }

  /** How many bytes these pieces would add to the sections that exist. */
  growthOf(pieces: readonly SectionPiece[]): number {
    const sizes = new Map<StoredSection, number>()
    for (const { section: id, offset, data } of pieces) {
      const section = this.find(id)
      if (section !== undefined) sizes.set(section, Math.max(sizes.get(section) ?? section.size, offset + data.length))
    }
    return [...sizes].reduce((sum, [section, size]) => sum + size - section.size, 0)
  }

  /** Writes all pieces in their order, or none. */
  write(pieces: readonly SectionPiece[], time: number): PieceFault | undefined {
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
    for (const [section, size] of sizes) this.#grow(section, size)
    for (const [index, { offset, data }] of pieces.entries()) {
      const section = sections[index]!
      section.bytes.set(data, offset)
      section.lastUpdate = time
    }
    return undefined
  }

  /** Copies the bytes, which are all that the section has from now on. */
  overwrite(section: StoredSection | undefined, data: Uint8Array, time: number): SectionFault | undefined {
    if (data.length > this.#limits.maxSectionSize) return 'invalid'
    if (section === undefined) return 'missing'
    const growth = data.length - section.size
    if (!this.hasRoom(growth)) return 'full'
    this.#count(growth)
    section.bytes = data.slice()
    section.size = data.length
    section.lastUpdate = time
    return undefined
  }

  #count(dataBytes: number, otherBytes = 0): void {
    this.#memoryUsed += dataBytes
    this.#total.bytes += dataBytes + otherBytes
  }

  /** What is new are zeros. */
  #grow(section: StoredSection, size: number): void {
    if (size > section.bytes.length) {
      // Twice as much, so that many small pieces at its end cost no more than their bytes.
      const larger = new Uint8Array(Math.min(2 * size, this.#limits.maxSectionSize))
      larger.set(section.bytes)
      section.bytes = larger
    }
    this.#count(size - section.size)
    section.size = size
  }
}
