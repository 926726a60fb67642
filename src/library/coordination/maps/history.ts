// The latest changes of all maps. They are part of the replicated state, so that a watch can continue after a snapshot
// and resume on any node. In: changes in order. Out: the changes after a revision, if none of them has been dropped.

/** Bounds the memory, and the size of a snapshot. Both are well below what a watch may leave unread. */
export const HISTORY_CHANGES_MAX = 10_000
export const HISTORY_BYTES_MAX = 16 * 2 ** 20

export interface VersionedValue {
  readonly version: number
  readonly value: Uint8Array
}

export interface StoredChange {
  /** Above that of every earlier change, and the version of `after`. 0 below feature level 3. */
  readonly revision: number
  readonly map: string
  readonly key: string
  readonly before: VersionedValue | undefined
  readonly after: VersionedValue | undefined
  /** The size of both entries, as the size limit counts them. */
  readonly bytes: number
}

export class ChangeHistory {
  readonly #changesMax: number
  /** The slots before `#first` are empty. */
  #changes: (StoredChange | undefined)[] = []
  #first = 0
  #bytes = 0
  #floor = 0

  constructor(changesMax: number) {
    this.#changesMax = changesMax
  }

  /** The revision before the oldest change. */
  get floor(): number {
    return this.#floor
  }

  get changes(): readonly StoredChange[] {
    return this.#changes.slice(this.#first) as StoredChange[]
  }

  /** Drops the oldest changes until the rest is within the bounds, and within `freeBytes`. */
  add(change: StoredChange, freeBytes: number): void {
    const changes = this.#changes
    changes.push(change)
    this.#bytes += change.bytes
    const bytesMax = Math.max(0, Math.min(HISTORY_BYTES_MAX, freeBytes))
    while (changes.length - this.#first > /* rule: history-bound */ this.#changesMax || this.#bytes > bytesMax) {
      const oldest = changes[this.#first]!
      changes[this.#first++] = undefined
      this.#bytes -= oldest.bytes
      // rule: history-floor-follows
      this.#floor = oldest.revision
    }
    if (this.#first > HISTORY_CHANGES_MAX) {
      this.#changes = changes.slice(this.#first)
      this.#first = 0
    }
  }

  reset(floor: number, changes: readonly StoredChange[] = []): void {
    this.#floor = floor
    this.#changes = [...changes]
    this.#first = 0
    this.#bytes = changes.reduce((sum, { bytes }) => sum + bytes, 0)
  }

  /**
   * Undefined unless this state has had exactly that revision. Revisions follow a clock in microseconds, so one that
   * merely lies between two of them comes from another state, such as the side of a partition that was discarded.
   */
  after(revision: number): readonly StoredChange[] | undefined {
    const { changes } = this
    if (revision === this.#floor) return changes
    const index = changes.findLastIndex(change => change.revision === revision)
    // rule: unknown-revision-is-a-gap
    if (index < 0) return undefined
    return changes.slice(index + 1)
  }
}
