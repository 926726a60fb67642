// The last entries of a durable log, so that a replica that returns gets only what it has missed. In: appended
// entries. Out: the entries after a given length, if they are still here. They are kept encoded in reused pages, so
// that the garbage collector sees no object per entry.

import { FieldWriter } from '../../../connection/codecs/fields.js'
import { type SnapshotView, viewOf } from '../../../connection/codecs/snapshot-view.js'
import { ENTRY_LEAST_BYTES, type LogEntry, writeEntry } from '../log.js'
import type { Fingerprint } from '../term.js'
import { ENTRY_COST_BYTES } from './transfer.js'

/** A replica that has missed more bytes gets a snapshot. Every busy service holds this much memory. */
export const RECENT_BYTES_MAX = 8 << 20
/** Pages double in size, because most logs stay almost empty. */
const FIRST_PAGE_BYTES = 2 << 10
const PAGE_BYTES_MAX = 1 << 20
/** The index has an entry's offset, and the checksum of the log before it. */
const INDEX_WORDS = 3

interface Page {
  readonly capacity: number
  readonly fields: FieldWriter
  readonly index: Uint32Array
  /** The length of the log before the first entry. */
  readonly base: number
  count: number
  costBytes: number
  /** A transfer may still read this page, so it is not reused. */
  isShared: boolean
}

export class RecentEntries {
  limitBytes: number
  #pages: Page[] = []
  #spare: Page | undefined
  #costBytes = 0

  constructor(limitBytes = RECENT_BYTES_MAX) {
    this.limitBytes = limitBytes
  }

  add(entry: LogEntry, index: number, before: Fingerprint): void {
    const costBytes = ENTRY_COST_BYTES + entry.data.length
    let page = this.#pages.at(-1)
    if (page === undefined || page.fields.length + costBytes > page.capacity) page = this.#addPage(index - 1)
    const at = INDEX_WORDS * page.count++
    page.index[at] = page.fields.length
    page.index[at + 1] = before[0]
    page.index[at + 2] = before[1]
    writeEntry(page.fields, entry)
    page.costBytes += costBytes
    this.#costBytes += costBytes
    while (this.#costBytes > this.limitBytes) {
      const oldest = this.#pages.shift()!
      this.#costBytes -= oldest.costBytes
      // rule: shared-page-is-not-reused
      if (oldest.isShared) continue
      if (oldest.capacity === PAGE_BYTES_MAX) this.#spare = oldest
    }
  }

  #addPage(base: number): Page {
    const doubled = Math.min(2 * (this.#pages.at(-1)?.capacity ?? FIRST_PAGE_BYTES / 2), PAGE_BYTES_MAX)
    const capacity = this.#spare?.capacity ?? doubled
    const fields = this.#spare?.fields ?? new FieldWriter(capacity)
    const index = this.#spare?.index ?? new Uint32Array(INDEX_WORDS * Math.ceil(capacity / ENTRY_LEAST_BYTES))
    const page = { capacity, fields, index, base, count: 0, costBytes: 0, isShared: false }
    fields.reset()
    this.#spare = undefined
    this.#pages.push(page)
    return page
  }

  clear(): void {
    this.#pages = []
    this.#costBytes = 0
  }

  /** The checksum of the log at that length; undefined unless there are entries after it and all of them are here. */
  checksumAt(length: number): Fingerprint | undefined {
    const page = this.#pages.find(({ base, count }) => base <= length && length < base + count)
    if (page === undefined) return undefined
    const at = INDEX_WORDS * (length - page.base)
    return [page.index[at + 1]!, page.index[at + 2]!]
  }

  /** The entries after that length as an encoded list, which is empty unless all of them are here. */
  after(length: number): SnapshotView {
    const parts: Uint8Array[] = []
    let count = 0
    for (const page of this.checksumAt(length) === undefined ? [] : this.#pages) {
      const skipped = Math.max(0, length - page.base)
      if (skipped >= page.count) continue
      page.isShared = true
      count += page.count - skipped
      parts.push(page.fields.finish().subarray(page.index[INDEX_WORDS * skipped]))
    }
    const head = new FieldWriter(4)
    head.u32(count)
    return viewOf(head.finish(), ...parts)
  }
}
