// The latest changes of all maps. They are part of the replicated state, so that a watch can continue after a snapshot
// and resume on any node. In: changes in order. Out: the changes after a revision, if none of them has been dropped.
//
// A busy map pushes the changes of the others out. The history therefore also has the revision of the last dropped
// change of each map, from which a watch of that map can still resume.

import { encodeWith, listOf, optional, recordOf, TEXT, U32, U53 } from '../../connection/codecs/codecs.js'
import type { SnapshotInput } from '../../connection/codecs/snapshot-input.js'
import { type SnapshotView, viewOf } from '../../connection/codecs/snapshot-view.js'
import { ChangeQueue, readChange, type StoredChange, type VersionedValue } from './change-queue.js'
import { entryBytes } from './entry-record.js'

export type { StoredChange, VersionedValue }

/** These limits bound memory use and snapshot size. Both are well below the limit on a watch's unread changes. */
export const HISTORY_CHANGES_MAX = 10_000
export const HISTORY_BYTES_MAX = 16 * 2 ** 20
/** Dropped changes are not tracked for maps with a longer name, which bounds the memory used for names. */
const MAP_NAME_MAX = 128

const HEADER = recordOf({ floor: U53, count: U32 })
const ORIGIN = optional(U53)
const LAST_DROPPED = recordOf({ map: TEXT, revision: U53 })
const DROPPED = recordOf({ origin: ORIGIN, maps: listOf(LAST_DROPPED) })

export class ChangeHistory {
  /** Grows by at least 1 while a change passes through the history. It is not replicated. */
  turnover = 0
  readonly #changesMax: number
  #bytesMax = HISTORY_BYTES_MAX
  #changes = new ChangeQueue()
  /** The revision before the oldest change. */
  #floor = 0
  /** The revision at which the history began. Undefined if `#lastDropped` is no longer complete. */
  #origin: number | undefined = 0
  /** The revision of each map's last dropped change, for at most twice as many maps as the history holds changes. */
  readonly #lastDropped = new Map<string, number>()
  /** A new iterator for each eviction would first pass all the deleted names. */
  #oldestNames: Iterator<string> | undefined

  constructor(changesMax: number) {
    this.#changesMax = changesMax
  }

  /** True if the history can hold this much, when the size limit leaves `freeBytes`. */
  fits(count: number, bytes: number, freeBytes: number): boolean {
    return count <= /* rule: history-bound */ this.#changesMax && bytes <= Math.min(this.#bytesMax, freeBytes)
  }

  get bytes(): number {
    return this.#changes.bytes
  }

  /** Sets a lower limit for this replica. */
  limit(bytesMax: number): void {
    this.#bytesMax = Math.max(0, Math.min(HISTORY_BYTES_MAX, bytesMax))
    while (this.#changes.bytes > this.#bytesMax) this.#dropOldest()
  }

  /** Copies a change, and drops the oldest ones until the history fits. */
  add(change: StoredChange, freeBytes: number): void {
    const changes = this.#changes
    const bytes = sizeOf(change)
    this.turnover += Math.max(1 / this.#changesMax, bytes / Math.max(1, bytes, Math.min(this.#bytesMax, freeBytes)))
    while (changes.length > 0 && !this.fits(changes.length + 1, changes.bytes + bytes, freeBytes)) this.#dropOldest()
    if (this.fits(1, bytes, freeBytes)) changes.push(change, bytes)
    else this.#noteDropped(change.map, change.revision)
  }

  /** Has the effect of changes of one map, up to this revision, that later ones push out. */
  skip(map: string, revision: number): void {
    while (this.#changes.length > 0) this.#dropOldest()
    this.#noteDropped(map, revision)
  }

  #dropOldest(): void {
    this.#noteDropped(this.#changes.mapAt(0), this.#changes.revisionAt(0))
    this.#changes.shift()
  }

  #noteDropped(map: string, revision: number): void {
    // rule: history-floor-follows
    this.#floor = revision
    if (map.length > MAP_NAME_MAX) return
    const maps = this.#lastDropped.set(map, revision)
    if (maps.size <= 2 * this.#changesMax) return
    this.#oldestNames ??= maps.keys()
    maps.delete(this.#oldestNames.next().value)
    this.#origin = undefined
  }

  reset(floor: number): void {
    this.#origin = floor
    this.#floor = floor
    this.#lastDropped.clear()
    this.#oldestNames = undefined
    this.#changes = new ChangeQueue()
  }

  openSnapshot(): SnapshotView {
    const maps = Array.from(this.#lastDropped, ([map, revision]) => ({ map, revision }))
    const header = encodeWith(HEADER, { floor: this.#floor, count: this.#changes.length })
    return viewOf(header, this.#changes.openSnapshot(), encodeWith(DROPPED, { origin: this.#origin, maps }))
  }

  /** The history must be empty. */
  *decode(input: SnapshotInput): Generator<void, void> {
    const { floor, count } = yield* input.one(HEADER.read)
    this.#floor = floor
    yield* input.each(count, readChange, change => this.#changes.push(change, sizeOf(change)))
    this.#origin = yield* input.one(ORIGIN.read)
    yield* input.list(LAST_DROPPED.read, ({ map, revision }) => this.#lastDropped.set(map, revision))
  }

  /**
   * Returns the revision of a map's last change, or the history's first revision if it has had none. Undefined if that
   * is unknown, or could be forgotten sooner than the latest revision of all maps.
   */
  revisionOf(map: string): number | undefined {
    if (map.length > MAP_NAME_MAX || this.#lastDropped.size > this.#changesMax) return undefined
    for (let i = this.#changes.length - 1; i >= 0; i--)
      if (this.#changes.mapAt(i) === map) return this.#changes.revisionAt(i)
    return this.#floorOf(map)
  }

  /**
   * Returns a map's changes after a revision. Undefined unless the history contains that revision, or it is that of the
   * map's last dropped change.
   */
  ofMapAfter(map: string, revision: number, prefix = ''): readonly StoredChange[] | undefined {
    return this.#indexesAfter(map, revision, prefix)?.map(i => this.#changes.at(i))
  }

  /** The size of those changes, without copying them. */
  bytesAfter(map: string, revision: number, prefix: string): number {
    return this.#indexesAfter(map, revision, prefix)?.reduce((sum, i) => sum + this.#changes.bytesAt(i), 0) ?? 0
  }

  #indexesAfter(map: string, revision: number, prefix: string): readonly number[] | undefined {
    const first = this.#indexAfter(revision === this.#floorOf(map) ? this.#floor : revision)
    if (first === undefined) return undefined
    const indexes: number[] = []
    for (let i = first; i < this.#changes.length; i++)
      if (this.#changes.mapAt(i) === map && (prefix === '' || this.#changes.keyAt(i).startsWith(prefix)))
        indexes.push(i)
    return indexes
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
    return this.#indexAfter(revision) !== undefined
  }

  #indexAfter(revision: number): number | undefined {
    if (revision === this.#floor) return 0
    let index = this.#changes.length - 1
    while (index >= 0 && this.#changes.revisionAt(index) !== revision) index--
    // rule: unknown-revision-is-a-gap
    if (index < 0) return undefined
    return index + 1
  }
}

function sizeOf({ map, key, before, after }: StoredChange): number {
  return entryBytes(map, key, before) + entryBytes(map, key, after)
}
