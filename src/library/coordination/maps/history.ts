// The latest changes of all maps. They are part of the replicated state, so that a watch can continue after a snapshot
// and resume on any node. In: changes in order. Out: the changes after a revision, if none of them has been dropped.
//
// A busy map pushes the changes of the others out. The history therefore also has the revision of the last dropped
// change of each map, from which a watch of that map can still resume.

import { emptyValueBlock, HistorySlot } from './history-slot.js'

/** These limits bound memory use and snapshot size. Both are well below the limit on a watch's unread changes. */
export const HISTORY_CHANGES_MAX = 10_000
export const HISTORY_BYTES_MAX = 16 * 2 ** 20
/** Dropped changes are not tracked for maps with a longer name, which bounds the memory used for names. */
const MAP_NAME_MAX = 128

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
  /** The size of both entries, as the size limit counts them. */
  readonly bytes: number
}

/** A summary of the changes that the history has dropped. */
export interface DroppedChanges {
  /** The revision at which the history began. Undefined if `maps` is no longer complete. */
  readonly origin: number | undefined
  /** The revision of the last dropped change of each map. */
  readonly maps: readonly { readonly map: string; readonly revision: number }[]
}

export class ChangeHistory {
  readonly #changesMax: number
  /** The slots before `#first` are empty. */
  #changes: (HistorySlot | undefined)[] = []
  #spare: HistorySlot | undefined
  readonly #block = emptyValueBlock()
  #first = 0
  #bytes = 0
  #floor = 0
  #origin: number | undefined = 0
  /** The revision of each map's last dropped change, for at most twice as many maps as the history holds changes. */
  #lastDropped = new Map<string, number>()

  constructor(changesMax: number) {
    this.#changesMax = changesMax
  }

  /** The revision before the oldest change. */
  get floor(): number {
    return this.#floor
  }

  get changes(): readonly StoredChange[] {
    return this.#changes.slice(this.#first).map(slot => slot!.get())
  }

  get dropped(): DroppedChanges {
    return { origin: this.#origin, maps: Array.from(this.#lastDropped, ([map, revision]) => ({ map, revision })) }
  }

  /** Appends a change, then drops the oldest ones until the history fits its limits and `freeBytes`. */
  add(change: StoredChange, freeBytes: number): void {
    const changes = this.#changes
    changes.push((this.#spare ?? new HistorySlot()).set(change, this.#block))
    this.#spare = undefined
    this.#bytes += change.bytes
    const bytesMax = Math.max(0, Math.min(HISTORY_BYTES_MAX, freeBytes))
    while (changes.length - this.#first > /* rule: history-bound */ this.#changesMax || this.#bytes > bytesMax) {
      const oldest = changes[this.#first]!
      changes[this.#first++] = undefined
      this.#bytes -= oldest.bytes
      // rule: history-floor-follows
      this.#floor = oldest.revision
      this.#noteDropped(oldest)
      this.#spare = oldest.clear()
    }
    if (this.#first > HISTORY_CHANGES_MAX) {
      this.#changes = changes.slice(this.#first)
      this.#first = 0
    }
  }

  #noteDropped({ map, revision }: HistorySlot): void {
    if (map.length > MAP_NAME_MAX) return
    const maps = this.#lastDropped.set(map, revision)
    if (maps.size <= 2 * this.#changesMax) return
    maps.delete(maps.keys().next().value!)
    this.#origin = undefined
  }

  reset(floor: number, changes: readonly StoredChange[] = [], dropped?: DroppedChanges): void {
    this.#origin = dropped === undefined ? floor : dropped.origin
    this.#lastDropped = new Map(dropped?.maps.map(({ map, revision }) => [map, revision]))
    this.#floor = floor
    this.#changes = changes.map(change => new HistorySlot().set(change, this.#block))
    this.#first = 0
    this.#bytes = changes.reduce((sum, { bytes }) => sum + bytes, 0)
  }

  /**
   * Returns the revision of a map's last change, or the history's first revision if it has had none. Undefined if that
   * is unknown, or could be forgotten sooner than the latest revision of all maps.
   */
  revisionOf(map: string): number | undefined {
    if (map.length > MAP_NAME_MAX || this.#lastDropped.size > this.#changesMax) return undefined
    return this.#changes.findLast(change => change?.map === map)?.revision ?? this.#floorOf(map)
  }

  /**
   * Returns a map's changes after a revision. Undefined unless the history contains that revision, or it is that of the
   * map's last dropped change.
   */
  ofMapAfter(map: string, revision: number): readonly StoredChange[] | undefined {
    const slots = this.#slotsAfter(revision === this.#floorOf(map) ? this.#floor : revision)
    return slots?.filter(slot => slot.map === map).map(slot => slot.get())
  }

  #floorOf(map: string): number | undefined {
    return map.length > MAP_NAME_MAX ? undefined : (this.#lastDropped.get(map) ?? this.#origin)
  }

  /**
   * True if this state has had exactly that revision, and no later change has been dropped. Revisions follow a clock in
   * microseconds, so one that merely lies between two of them comes from another state, such as the side of a partition
   * that was discarded.
   */
  has(revision: number): boolean {
    return this.#slotsAfter(revision) !== undefined
  }

  #slotsAfter(revision: number): readonly HistorySlot[] | undefined {
    const slots = this.#changes.slice(this.#first) as HistorySlot[]
    if (revision === this.#floor) return slots
    const index = slots.findLastIndex(slot => slot.revision === revision)
    // rule: unknown-revision-is-a-gap
    if (index < 0) return undefined
    return slots.slice(index + 1)
  }
}
