// Consistent views of the heap objects of a state machine. Opening a view costs nothing. Instead, the state machine
// announces each write, and every open view saves what the first write replaces. In: writes. Out: objects, collections
// and bytes as they were when the view was opened. A restore replaces the collections instead of emptying them.

import { LargeMap } from './large-map.js'

/** Smaller collections are searched linearly, which saves a Map for each lock. */
const UNINDEXED_MAX = 8
/** The unit in which overwritten bytes are saved. */
const BLOCK_BYTES = 16 * 1024

/** Implemented by objects for which a shallow copy is not enough. */
interface Copyable {
  copy?(): object
}

export class HeapViews {
  /** Increases with each view. A view contains no entry that was added in its epoch or later. */
  epoch = 0
  active: readonly HeapView[] = []

  /** The caller must close the view. */
  open(): HeapView {
    const view = new HeapView(this, ++this.epoch)
    this.active = [...this.active, view]
    return view
  }

  /** Must precede a write to the fields of an object. Returns the object. */
  change<Item extends object>(item: Item): Item {
    for (const { objects } of this.active) {
      // rule: view-saves-object
      if (!objects.has(item)) objects.set(item, (item as Copyable).copy?.() ?? { ...item })
    }
    return item
  }

  /** Like `bytes.set(data, offset)`. */
  write(bytes: Uint8Array, data: Uint8Array, offset: number): void {
    for (const view of this.active) {
      const blocks = view.blocks.get(bytes) ?? new Map<number, Uint8Array>()
      view.blocks.set(bytes, blocks)
      for (let at = offset - (offset % BLOCK_BYTES); at < offset + data.length; at += BLOCK_BYTES) {
        // rule: view-saves-bytes
        if (!blocks.has(at)) blocks.set(at, bytes.slice(at, at + BLOCK_BYTES))
      }
    }
    bytes.set(data, offset)
  }
}

export class HeapView {
  readonly epoch: number
  readonly objects = new WeakMap<object, object>()
  readonly blocks = new WeakMap<Uint8Array, Map<number, Uint8Array>>()
  readonly links = new LargeMap<object, object>()
  readonly #views: HeapViews

  constructor(views: HeapViews, epoch: number) {
    this.#views = views
    this.epoch = epoch
  }

  /** The result may be the object itself, so it is valid only until the next write. */
  of<Item extends object>(item: Item): Item {
    return (this.objects.get(item) as Item | undefined) ?? item
  }

  /** The first `length` bytes, in pieces that are valid until the next write. */
  *bytes(bytes: Uint8Array, length: number): Generator<Uint8Array, void> {
    for (let at = 0; at < length; at += BLOCK_BYTES) {
      const block = this.blocks.get(bytes)?.get(at) ?? (at === 0 ? bytes : bytes.subarray(at))
      const wanted = Math.min(BLOCK_BYTES, length - at)
      yield block.length === wanted ? block : block.subarray(0, wanted)
    }
  }

  close(): void {
    this.#views.active = this.#views.active.filter(view => view !== this)
  }
}

interface Link<Key, Value> {
  readonly key: Key
  value: Value
  readonly epoch: number
  /** A deleted link keeps this, so that an iteration can continue from it. */
  previous: Link<Key, Value> | undefined
  next: Link<Key, Value> | undefined | 'deleted'
}

/** A map in the order of insertion. It may change during an iteration, and finds its first entry in constant time. */
export class ViewedMap<Key, Value> {
  readonly #views: HeapViews
  /** Precedes the first entry. Its value is the size. */
  readonly #head: Link<never, number>
  #last: Link<Key, Value>
  #index: LargeMap<Key, Link<Key, Value>> | undefined

  constructor(views: HeapViews) {
    this.#views = views
    this.#head = { key: undefined as never, value: 0, epoch: views.epoch, previous: undefined, next: undefined }
    this.#last = this.#head as Link<never, never>
  }

  get size(): number {
    return this.#head.value
  }

  sizeIn(view: HeapView): number {
    return linkIn(view, this.#head).value
  }

  has(key: Key): boolean {
    return this.#find(key) !== undefined
  }

  get(key: Key): Value | undefined {
    return this.#find(key)?.value
  }

  set(key: Key, value: Value): void {
    const known = this.#find(key)
    if (known !== undefined) {
      this.#change(known).value = value
      return
    }
    const link = { key, value, epoch: this.#views.epoch, previous: this.#last, next: undefined }
    this.#change(this.#last).next = link
    this.#change(this.#head).value++
    this.#last = link
    if (this.#index !== undefined) this.#index.add(key, link)
    else if (this.size > UNINDEXED_MAX) {
      this.#index = new LargeMap()
      for (let each = this.#after(); each !== undefined; each = this.#after(each)) this.#index.add(each.key, each)
    }
  }

  delete(key: Key): boolean {
    const link = this.#find(key)
    if (link === undefined) return false
    const next = this.#after(link)
    this.#change(link.previous!).next = next
    if (next === undefined) this.#last = link.previous!
    else next.previous = link.previous
    this.#change(link).next = 'deleted'
    this.#change(this.#head).value--
    this.#index?.delete(key)
    return true
  }

  /** The values in the view, or the current ones. Read their fields through `view.of`. */
  *values(view?: HeapView): Generator<Value, void> {
    for (let link = this.#after(undefined, view); link !== undefined; link = this.#after(link, view)) {
      yield linkIn(view, link).value
    }
  }

  *entries(view?: HeapView): Generator<[Key, Value], void> {
    for (let link = this.#after(undefined, view); link !== undefined; link = this.#after(link, view)) {
      yield [link.key, linkIn(view, link).value]
    }
  }

  /** The current values, without those that are added during the iteration, so no key occurs twice. */
  *existing(): Generator<Value, void> {
    const epoch = ++this.#views.epoch
    for (let link = this.#after(); link !== undefined && link.epoch < epoch; link = this.#after(link)) yield link.value
  }

  #after(start: Link<Key, Value> = this.#head as Link<never, never>, view?: HeapView): Link<Key, Value> | undefined {
    for (let link = linkIn(view, start); ; link = link.previous!) if (link.next !== 'deleted') return link.next
  }

  #find(key: Key): Link<Key, Value> | undefined {
    if (this.#index !== undefined) return this.#index.get(key)
    let link = this.#after()
    while (link !== undefined && link.key !== key) link = this.#after(link)
    return link
  }

  #change<Changed extends Link<unknown, unknown>>(link: Changed): Changed {
    for (const { epoch, links } of this.#views.active) {
      // rule: view-saves-link
      if (link.epoch < epoch && links.get(link) === undefined) links.add(link, { ...link })
    }
    return link
  }
}

function linkIn<Saved extends object>(view: HeapView | undefined, link: Saved): Saved {
  return (view?.links.get(link) as Saved | undefined) ?? link
}

export class ViewedSet<Item> extends ViewedMap<Item, Item> {
  add(item: Item): void {
    this.set(item, item)
  }

  [Symbol.iterator](): Generator<Item, void> {
    return this.values()
  }
}
