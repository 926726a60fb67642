// Deletes a whole map, a key prefix, or the ephemeral entries of an owner, without reading each entry. The revisions,
// the history and the changes for watchers are the same as if the entries were deleted one by one, up to RUN_SCAN_MAX.

import { FieldUnpacker } from '../../connection/codecs/packing.js'
import type { Owner } from '../claims/tickets.js'
import { entryWork } from '../state-machine/entry-work.js'
import { type ChangeReport, copiedValue } from './catch-up.js'
import { packOwner } from './entry-owners.js'
import { EntryTotals, entryBytes, type PlacedEntry } from './entry-record.js'
import type { EntryStore, StoredMap } from './entry-store.js'
import type { EntryScan, MapView } from './entry-view.js'
import type { ChangeHistory, StoredChange } from './history.js'

/**
 * The most entries that are scanned to find the last delete of each map. Beyond that, the history takes the last of all
 * for each map, so a watch that resumes from an earlier one finds a gap even if it has missed nothing.
 */
export const RUN_SCAN_MAX = 20_000

/** A sequence of at least one entry. The rank of an entry is its index in it. `report` precedes `apply`. */
export interface MassDelete {
  readonly totals: EntryTotals
  readonly maps: Iterable<string>
  /** That of an owner precedes `apply`. */
  backwards(): EntryScan
  /** Divides the first `count` entries into runs of the same map, and passes the last rank of each. */
  forEachRun(count: number, use: (map: string, lastRank: number) => void): void
  report(map: string, revisionOf: (rank: number) => number): ChangeReport
  /** `version` is the last one that was assigned. */
  apply(version: number): void
}

/** A map's entries in insertion order. */
export function deleteOfMap(store: EntryStore, map: StoredMap): MassDelete {
  return {
    totals: new EntryTotals().add(map.totals, 1),
    maps: [map.name],
    backwards: () => store.backwards(map),
    forEachRun: (count, use) => use(map.name, count - 1),
    report: (name, revisionOf) => reportOf(store.openMap(name), 'inOrder', revisionOf),
    apply: () => store.clear(map),
  }
}

/** A map's entries with a key prefix, in key order. Undefined if there are none. */
export function deleteOfPrefix(store: EntryStore, map: StoredMap, prefix: string): MassDelete | undefined {
  const range = store.rangeOf(map, prefix)
  if (range.totals.count === 0) return undefined
  return {
    ...deleteOfMap(store, map),
    totals: range.totals,
    backwards: () => store.backwardsByKey(range),
    report: (name, revisionOf) => reportOf(store.openMap(name, { prefix, first: prefix }), 'byKey', revisionOf),
    apply: () => store.clearPrefix(range),
  }
}

function reportOf(view: MapView, order: 'inOrder' | 'byKey', revisionOf: (rank: number) => number): ChangeReport {
  return {
    *steps(listener) {
      let rank = 0
      for (const entry of view[order]()) {
        if (entry !== undefined) listener.changed(changeOf(entry, revisionOf(rank++)))
        yield entryWork(entry)
      }
    },
    close: () => view.close(),
  }
}

/** An owner's ephemeral entries in version order. */
export class OwnerDelete implements MassDelete {
  readonly totals: EntryTotals
  readonly #store: EntryStore
  readonly #owner: Owner
  /** By map id. The owner's index may also refer to maps that were cleared. */
  readonly #names: ReadonlyMap<number, string>
  readonly #prefix: Uint8Array
  readonly #from: Uint8Array

  constructor(store: EntryStore, owner: Owner, totals: EntryTotals) {
    this.totals = totals
    this.#store = store
    this.#owner = owner
    this.#names = new Map(Array.from(store.owners.mapsOf(owner).keys(), id => [id, store.nameOf(id)!]))
    this.#prefix = packOwner(owner).finish().slice()
    this.#from = packOwner(owner).uint(store.firstVersionOf(owner)).finish().slice()
  }

  get maps(): Iterable<string> {
    return this.#names.values()
  }

  get firstVersion(): number {
    const cursor = this.#store.owners.byVersion.scan(this.#prefix, this.#from)
    while (cursor.next()) if (this.#names.has(new FieldUnpacker(cursor.value).uint())) break
    return new FieldUnpacker(cursor.key, this.#prefix.length).uint()
  }

  *backwards(): EntryScan {
    for (const cursor = this.#store.owners.byVersion.scanBack(this.#prefix); cursor.next(); ) {
      const place = new FieldUnpacker(cursor.value)
      const mapId = place.uint()
      if (this.#names.has(mapId)) yield this.#store.at(mapId, place.uint())
    }
  }

  forEachRun(count: number, use: (map: string, lastRank: number) => void): void {
    if (this.#names.size === 1 || count > RUN_SCAN_MAX) {
      for (const map of this.maps) use(map, count - 1)
      return
    }
    let run: string | undefined
    const cursor = this.#store.owners.byVersion.scan(this.#prefix, this.#from)
    for (let rank = 0; rank < count && cursor.next(); ) {
      const map = this.#names.get(new FieldUnpacker(cursor.value).uint())
      if (map === undefined) continue
      if (run !== undefined && map !== run) use(run, rank - 1)
      run = map
      rank++
    }
    use(run!, count - 1)
  }

  report(name: string, revisionOf: (rank: number) => number): ChangeReport {
    const names = this.#names
    const view = this.#store.openMap(name)
    const index = this.#store.owners.byVersion.openView(this.#prefix, this.#from)
    return {
      *steps(listener) {
        for (let rank = 0; index.next(); ) {
          const place = index.value && new FieldUnpacker(index.value)
          const map = place && names.get(place.uint())
          const entry = map === name ? view.at(place!.uint()) : undefined
          if (entry !== undefined) listener.changed(changeOf(entry, revisionOf(rank)))
          if (map !== undefined) rank++
          yield entryWork(entry)
        }
      },
      close() {
        view.close()
        index.close()
      },
    }
  }

  apply(version: number): void {
    this.#store.deleteOwned(this.#owner, version)
  }
}

/** Adds consecutive deletes to the history, in steps. It reads only the entries that the history keeps. */
export function* recordMassDeletes(
  history: ChangeHistory,
  deletes: readonly MassDelete[],
  firstRevision: number,
  freeBytes: number,
): Generator<number, void> {
  const kept = yield* lastThatFit(history, deletes, freeBytes)
  let skipped = deletes.reduce((sum, { totals }) => sum + totals.count, -kept.length)
  let revision = firstRevision
  for (const each of deletes) {
    const count = Math.min(skipped, each.totals.count)
    // rule: mass-delete-leaves-gap
    if (count > 0) each.forEachRun(count, (map, lastRank) => history.skip(map, revision + lastRank))
    skipped -= count
    revision += count
  }
  for (const before of kept.reverse()) {
    history.add({ revision: revision++, map: before.map, key: before.key, before, after: undefined }, freeBytes)
    yield entryWork(before)
  }
}

/** Latest first. */
function* lastThatFit(
  history: ChangeHistory,
  deletes: readonly MassDelete[],
  freeBytes: number,
): Generator<number, PlacedEntry[]> {
  const entries: PlacedEntry[] = []
  let bytes = 0
  for (const each of deletes.toReversed()) {
    const end = entries.length + each.totals.count
    for (const entry of each.backwards()) {
      yield 1
      if (entry === undefined) continue
      bytes += entryBytes(entry.map, entry.key, entry)
      if (!history.fits(entries.length + 1, bytes, freeBytes)) return entries
      if (entries.push(entry) === end) break
    }
  }
  return entries
}

function changeOf(entry: PlacedEntry, revision: number): StoredChange {
  return { revision, map: entry.map, key: entry.key, before: copiedValue(entry), after: undefined }
}
