// What the watchers of a map have missed when a snapshot replaces the state. In: the entries before and after, and the
// changes that the snapshot's history has. Out, in steps: those changes if they explain the new state, or else a
// resync.

import { FieldPacker, FieldUnpacker } from '../../connection/codecs/packing.js'
import { RecordTree } from '../../connection/codecs/record-tree.js'
import { entryWork, isSameWrite } from '../state-machine/entry-work.js'
import { type PlacedEntry, packKey } from './entry-record.js'
import type { EntryStore } from './entry-store.js'
import type { MapView } from './entry-view.js'
import type { StoredChange, VersionedValue } from './history.js'

export type EntryDifference = Omit<StoredChange, 'revision'>

/** Receives the differences between two states: deletes first, then writes in version order. */
export interface Resync {
  add(difference: EntryDifference): void
  end(): void
}

export interface ChangeListener {
  changed(change: StoredChange): void
  /** The changes between the two revisions are unknown. */
  skipped(fromRevision: number, toRevision: number): Resync
}

/** Any number of changes of one map. Later commands do not affect it. It must be closed. */
export interface ChangeReport {
  /** Yields the work that it has done. */
  steps(listener: ChangeListener): Generator<number, void>
  close(): void
}

export interface MissedChanges {
  readonly map: string
  /** Undefined if the history does not have all of them. */
  readonly changes: readonly StoredChange[] | undefined
  /** The revisions of a resync. */
  readonly fromRevision: number
  readonly toRevision: number
}

const TEXT = new FieldPacker()

export function copiedValue(entry: VersionedValue | undefined): VersionedValue | undefined {
  return entry && { version: entry.version, value: new Uint8Array(entry.value) }
}

export class CatchUpReport implements ChangeReport {
  readonly #missed: MissedChanges
  readonly #old: MapView
  readonly #current: MapView
  readonly #oldScan: MapView
  readonly #currentScan: MapView
  /** (new version or 0, position) to the key of an entry that differs. */
  readonly #differences = new RecordTree()

  constructor(old: EntryStore, current: EntryStore, missed: MissedChanges) {
    this.#missed = missed
    this.#old = old.openMap(missed.map)
    this.#oldScan = old.openMap(missed.map)
    this.#current = current.openMap(missed.map)
    this.#currentScan = current.openMap(missed.map)
  }

  *steps(listener: ChangeListener): Generator<number, void> {
    const { map, changes, fromRevision, toRevision } = this.#missed
    yield* this.#compare()
    // rule: history-must-match-state
    const isExplained = yield* this.#isExplainedBy(changes ?? [])
    if (changes !== undefined && isExplained) {
      for (const change of changes) {
        listener.changed(change)
        yield entryWork(change.before) + entryWork(change.after)
      }
      return
    }
    const resync = listener.skipped(fromRevision, toRevision)
    for (const key of this.#differingKeys()) {
      const before = copiedValue(this.#old.find(key))
      const after = copiedValue(this.#current.find(key))
      resync.add({ map, key, before, after })
      yield entryWork(before) + entryWork(after)
    }
    resync.end()
  }

  close(): void {
    for (const view of [this.#old, this.#oldScan, this.#current, this.#currentScan]) view.close()
  }

  *#compare(): Generator<number, void> {
    const note = ({ key, position }: PlacedEntry, version: number): void =>
      this.#differences.set(packKey(version, position).finish(), TEXT.reset().text(key).finish())
    for (const before of this.#oldScan.inOrder()) {
      if (before !== undefined && this.#current.find(before.key) === undefined) note(before, 0)
      yield 1
    }
    for (const after of this.#currentScan.inOrder()) {
      if (after !== undefined && !isSameWrite(this.#old.find(after.key), after)) note(after, after.version)
      yield entryWork(after)
    }
  }

  *#differingKeys(): Generator<string, void> {
    for (const cursor = this.#differences.scan(); cursor.next(); ) yield new FieldUnpacker(cursor.value).text()
  }

  /**
   * True if the changes start from the old entries and cover every difference. Otherwise those are of another state.
   */
  *#isExplainedBy(changes: readonly StoredChange[]): Generator<number, boolean> {
    const changed = new Set<string>()
    for (const { key, before } of changes) {
      if (!changed.has(key) && !isSameWrite(before, this.#old.find(key))) return false
      changed.add(key)
      yield entryWork(before)
    }
    for (const key of this.#differingKeys()) if (!changed.has(key)) return false
    return true
  }
}
