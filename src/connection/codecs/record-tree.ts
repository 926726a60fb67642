// A sorted map of byte keys to byte values outside the JavaScript heap: a B+ tree of three levels. A change touches a
// few pages, whatever the keys are, and leaves nothing to defragment. A view reads the records as they were.
//
// Bytes that go in are copied. Bytes that come out are borrowed: they are valid until the next change of the tree, and
// must not be an argument of that change.

import { FieldPacker } from './packing.js'
import { compareKey, RECORD_OFFSET_BYTES, RecordPage } from './record-page.js'

/** These bound the work of a change. A record that fits no page has one of its own. */
const PAGE_RECORDS_MAX = 256
const PAGE_BYTES_MAX = 16 * 1024
/** A few large records share a larger page, because each page costs about 600 bytes and time in each collection. */
const LARGE_PAGE_RECORDS_MAX = 8
const LARGE_PAGE_BYTES_MAX = 60 * 1024
const BRANCH_PAGES_MAX = 256
/** Neighbours are merged if they fill at most this share of a page together. */
const MERGED_SHARE = 0.75
const NO_BYTES: Uint8Array = new Uint8Array()
/** The first byte of a record that a view has saved. */
const ABSENT = Uint8Array.of(0)
const PRESENT = Uint8Array.of(1)

/** The pages in key order. No branch and no page is empty. */
interface Root {
  readonly branches: RecordPage[][]
  changes: number
}

/** The place of a record. Index -1 of the first page is before all records. */
interface Place {
  branch: number
  page: number
  index: number
}

export class RecordTree {
  readonly #root: Root = { branches: [], changes: 0 }
  readonly #views = new Set<RecordView>()
  /** The result of the last search. */
  readonly #place: Place = { branch: 0, page: 0, index: -1 }
  #size = 0

  get size(): number {
    return this.#size
  }

  /** The memory of the pages, including those of open views. It visits every page. */
  get allocatedBytes(): number {
    const own = this.#root.branches.flat().reduce((sum, page) => sum + page.capacity, 0)
    return [...this.#views].reduce((sum, view) => sum + view.saved.allocatedBytes, own)
  }

  get(key: Uint8Array): Uint8Array | undefined {
    return this.#seek(key, false) ? this.#page.valueAt(this.#place.index) : undefined
  }

  /** Stores `value`, followed by `tail`. */
  set(key: Uint8Array, value: Uint8Array, tail = NO_BYTES): void {
    const exists = this.#seek(key, false)
    this.#beforeChange(key, exists)
    const valueBytes = value.length + tail.length
    const added = exists ? 0 : 1
    const place = this.#place
    if (this.#size === 0) this.#root.branches.push([RecordPage.allocate(0, 1)])
    const hasSplit = this.#makeRoom(key, valueBytes, added)
    const growth = this.#growthOf(key, valueBytes, added)
    const page = this.#page.grown(growth, added, exists ? 0 : this.#reserveBytes)
    if (!exists) page.insert(++place.index)
    page.write(place.index, key, value, tail)
    this.#page = page
    this.#size += added
    if (hasSplit || growth < 0) this.#rebalance()
  }

  delete(key: Uint8Array): boolean {
    if (!this.#seek(key, false)) return false
    this.#beforeChange(key, true)
    this.#page.remove(this.#place.index)
    this.#size--
    this.#rebalance()
    return true
  }

  first(prefix = NO_BYTES): RecordCursor | undefined {
    const cursor = this.scan(prefix)
    return cursor.next() ? cursor : undefined
  }

  /** The records whose keys have the prefix, from the key `from` on, which must not be below the prefix. */
  scan(prefix = NO_BYTES, from = prefix): RecordCursor {
    if (this.#seek(from, false)) this.#place.index--
    return new RecordCursor(this.#root, this.#place, prefix, 1)
  }

  scanBack(prefix = NO_BYTES): RecordCursor {
    this.#seek(prefix, true)
    this.#place.index++
    return new RecordCursor(this.#root, this.#place, prefix, -1)
  }

  /** The number of records whose keys have the prefix. It visits their pages, and not the records. */
  count(prefix: Uint8Array): number {
    const { branches } = this.#root
    const isFirst = this.#seek(prefix, false)
    let { branch, page, index } = this.#place
    this.#seek(prefix, true)
    const last = this.#place
    let count = last.index - index + (isFirst ? 1 : 0)
    for (; branch <= last.branch; branch++, page = 0) {
      const end = branch === last.branch ? last.page : branches[branch]!.length
      for (; page < end; page++) count += branches[branch]![page]!.count
    }
    return count
  }

  /** Like `scan`, but later changes do not affect it. It must be closed. */
  openView(prefix = NO_BYTES, from = prefix): RecordView {
    const last = this.scanBack(prefix)
    const view: RecordView = new RecordView(this, from, last.next() ? last.key.slice() : undefined, () =>
      this.#views.delete(view),
    )
    this.#views.add(view)
    return view
  }

  get #page(): RecordPage {
    return this.#root.branches[this.#place.branch]![this.#place.page]!
  }

  set #page(page: RecordPage) {
    this.#root.branches[this.#place.branch]![this.#place.page] = page
  }

  /** A load appends in key order, so the last of several pages doubles instead of moving for every few records. */
  get #reserveBytes(): number {
    const { branches } = this.#root
    const { branch, page } = this.#place
    const isLast = page > 0 && page === branches[branch]!.length - 1 && branch === branches.length - 1
    return isLast ? Math.min(this.#page.usedBytes, PAGE_BYTES_MAX) : 0
  }

  #beforeChange(key: Uint8Array, exists: boolean): void {
    this.#root.changes++
    if (this.#views.size === 0) return
    // rule: views-keep-old-records
    for (const view of this.#views) view.save(key, exists ? this.#page.valueAt(this.#place.index) : undefined)
  }

  /** Moves to the last record that is not above the key. Returns true if it is equal. */
  #seek(key: Uint8Array, isPrefix: boolean): boolean {
    const place = this.#place
    if (this.#size === 0) {
      place.branch = place.page = 0
      place.index = -1
      return false
    }
    // Searches in key order end at the previous record or at the next, so those are tried first.
    let guesses = this.#isAtPageOf(key, isPrefix) ? 2 : 0
    if (guesses === 0) this.#seekPage(key, isPrefix)
    const page = this.#page
    let low = -1
    let isEqual = false
    for (let high = page.count - 1; low < high && (isPrefix || !isEqual); ) {
      const guess = guesses-- > 0 ? place.index++ : -1
      const middle = guess > low && guess <= high ? guess : (low + high + 1) >> 1
      const order = page.compareAt(middle, key, isPrefix)
      if (order > 0) high = middle - 1
      else low = middle
      isEqual ||= order === 0
    }
    place.index = low
    return isEqual
  }

  /** Consecutive searches often end in the same page. */
  #isAtPageOf(key: Uint8Array, isPrefix: boolean): boolean {
    const { branches } = this.#root
    const { branch, page } = this.#place
    const current = branches[branch]?.[page]
    if (current === undefined || current.compareAt(0, key, isPrefix) > 0) return false
    const next = branches[branch]![page + 1] ?? branches[branch + 1]?.[0]
    return next === undefined || next.compareAt(0, key, isPrefix) > 0
  }

  #seekPage(key: Uint8Array, isPrefix: boolean): void {
    const { branches } = this.#root
    let branch = 0
    for (let high = branches.length - 1; branch < high; ) {
      const middle = (branch + high + 1) >> 1
      if (branches[middle]![0]!.compareAt(0, key, isPrefix) > 0) high = middle - 1
      else branch = middle
    }
    const pages = branches[branch]!
    let page = 0
    for (let high = pages.length - 1; page < high; ) {
      const middle = (page + high + 1) >> 1
      if (pages[middle]!.compareAt(0, key, isPrefix) > 0) high = middle - 1
      else page = middle
    }
    this.#place.branch = branch
    this.#place.page = page
  }

  #growthOf(key: Uint8Array, valueBytes: number, added: number): number {
    return this.#page.sizeOf(key, valueBytes) - (added === 1 ? 0 : this.#page.sizeAt(this.#place.index))
  }

  /** Splits the key's page until the change fits its limits. Returns true if it has added a page. */
  #makeRoom(key: Uint8Array, valueBytes: number, added: number): boolean {
    const place = this.#place
    const pages = this.#root.branches[place.branch]!
    for (let hasSplit = false; ; hasSplit = true) {
      const page = this.#page.admitting(key)
      this.#page = page
      const count = page.count + added
      const bytes = page.usedBytes + this.#growthOf(key, valueBytes, added) + count * RECORD_OFFSET_BYTES
      const bytesMax = count <= LARGE_PAGE_RECORDS_MAX ? LARGE_PAGE_BYTES_MAX : PAGE_BYTES_MAX
      if (count === 1 || (count <= PAGE_RECORDS_MAX && bytes <= bytesMax)) return hasSplit
      if (added === 1 && (place.index === -1 || place.index === page.count - 1)) {
        this.#page = page.compressed()
        if (place.index !== -1) place.page++
        place.index = -1
        pages.splice(place.page, 0, RecordPage.allocate(0, 1))
        return true
      }
      const half = page.count >> 1
      pages.splice(place.page, 1, page.slice(0, half).compressed(), page.slice(half, page.count).compressed())
      page.release()
      this.#seek(key, false)
    }
  }

  /** Frees the unused memory around the current page, and keeps its branch within the limit. */
  #rebalance(): void {
    const { branches } = this.#root
    const { branch, page } = this.#place
    const pages = branches[branch]!
    if (this.#page.count === 0) pages.splice(page, 1)[0]!.release()
    else if (!mergePages(pages, page)) this.#page = this.#page.shrunk()
    if (page > 0) mergePages(pages, page - 1)
    if (pages.length === 0) branches.splice(branch, 1)
    else if (pages.length > BRANCH_PAGES_MAX) branches.splice(branch + 1, 0, pages.splice(BRANCH_PAGES_MAX / 2))
    else if (branch > 0 && branches[branch - 1]!.length + pages.length <= BRANCH_PAGES_MAX / 2) {
      branches[branch - 1]!.push(...pages)
      branches.splice(branch, 1)
    }
  }
}

/** Merges a page with the next one, if both are small. */
function mergePages(pages: RecordPage[], index: number): boolean {
  const left = pages[index]!
  const right = pages[index + 1]
  if (right === undefined || left.count + right.count > MERGED_SHARE * PAGE_RECORDS_MAX) return false
  if (left.mergedBytes(right) > MERGED_SHARE * PAGE_BYTES_MAX) return false
  pages.splice(index, 2, left.merged(right))
  return true
}

/** Iterates over a tree that does not change meanwhile. `key` and `value` are valid after `next` has returned true. */
export class RecordCursor {
  readonly #root: Root
  readonly #changes: number
  readonly #place: Place
  readonly #prefix: Uint8Array
  readonly #step: 1 | -1
  #page: RecordPage | undefined

  constructor(root: Root, { branch, page, index }: Place, prefix: Uint8Array, step: 1 | -1) {
    this.#root = root
    this.#changes = root.changes
    this.#place = { branch, page, index }
    this.#prefix = prefix.length === 0 ? NO_BYTES : new Uint8Array(prefix)
    this.#step = step
    this.#page = root.branches[branch]?.[page]
  }

  get isStale(): boolean {
    return this.#changes !== this.#root.changes
  }

  get key(): Uint8Array {
    return this.#page!.keyAt(this.#place.index)
  }

  get value(): Uint8Array {
    return this.#page!.valueAt(this.#place.index)
  }

  next(): boolean {
    if (this.isStale) throw new Error('the records have changed during a scan')
    if (this.#page === undefined) return false
    const place = this.#place
    place.index += this.#step
    if (place.index < 0 || place.index >= this.#page.count) this.#turnPage()
    return this.#page?.compareAt(place.index, this.#prefix, true) === 0
  }

  #turnPage(): void {
    const { branches } = this.#root
    const place = this.#place
    const isForward = this.#step === 1
    place.page += this.#step
    if (place.page < 0 || place.page === branches[place.branch]!.length) {
      place.branch += this.#step
      place.page = isForward ? 0 : (branches[place.branch]?.length ?? 0) - 1
    }
    this.#page = branches[place.branch]?.[place.page]
    place.index = isForward ? 0 : (this.#page?.count ?? 0) - 1
  }
}

/** A range of records as they were when it was opened. `next` also invalidates the bytes that it has lent. */
export class RecordView {
  /** The earlier state of the changed records that the view has not passed. */
  saved = new RecordTree()
  key = NO_BYTES
  /** Undefined for a record that was added later. Skipping all of those in one call would not be a bounded step. */
  value: Uint8Array | undefined
  readonly #tree: RecordTree
  readonly #release: () => void
  readonly #position = new FieldPacker()
  /** The lowest key that the view has not passed. */
  #from: Uint8Array
  /** The highest key; undefined if there is none. */
  readonly #last: Uint8Array | undefined
  #cursor: RecordCursor | undefined
  #isAtSaved = false
  #isOpen = true

  constructor(tree: RecordTree, from: Uint8Array, last: Uint8Array | undefined, release: () => void) {
    this.#tree = tree
    this.#from = new Uint8Array(from)
    this.#last = last
    this.#release = release
  }

  /** Looks up a key in the range that `next` has not reached. */
  get(key: Uint8Array): Uint8Array | undefined {
    if (!this.#isAhead(key)) return undefined
    const saved = this.saved.get(key)
    return saved === undefined ? this.#tree.get(key) : savedValueOf(saved)
  }

  next(): boolean {
    if (this.#isAtSaved) this.saved.delete(this.#from.subarray(0, -1))
    if (this.#cursor === undefined || this.#cursor.isStale) this.#cursor = this.#tree.scan(NO_BYTES, this.#from)
    const current = this.#cursor.next() ? this.#cursor.key : undefined
    const saved = this.saved.size === 0 ? undefined : this.saved.first()
    const order = saved === undefined ? -1 : current ? compareKey(current, 0, current.length, saved.key) : 1
    this.#isAtSaved = order >= 0
    const key = this.#isAtSaved ? saved!.key : current
    if (key === undefined || !this.#isAhead(key)) return false
    this.key = key
    this.value = this.#isAtSaved ? savedValueOf(saved!.value) : this.#cursor.value
    // The saved record was deleted from the tree, so the cursor is one record too far.
    if (order > 0) this.#cursor = undefined
    this.#from = this.#position.reset().raw(key).uint(0).finish()
    return true
  }

  /** Called by the tree before a record changes. */
  save(key: Uint8Array, value: Uint8Array | undefined): void {
    if (this.#isAhead(key) && this.saved.get(key) === undefined) this.saved.set(key, value ? PRESENT : ABSENT, value)
  }

  close(): void {
    this.#isOpen = false
    this.saved = new RecordTree()
    this.#release()
  }

  #isAhead(key: Uint8Array): boolean {
    if (!this.#isOpen) throw new Error('the view is closed')
    if (this.#last === undefined || compareKey(key, 0, key.length, this.#last) > 0) return false
    return compareKey(key, 0, key.length, this.#from) >= 0
  }
}

function savedValueOf(saved: Uint8Array): Uint8Array | undefined {
  return saved[0] === PRESENT[0] ? saved.subarray(1) : undefined
}
