// The entries of one map, or of all maps, as they were when the view was opened. Iterators yield undefined for a record
// that they skip, so that the caller can bound its steps. Values are borrowed until the next entry or change.

import { FieldUnpacker } from '../../connection/codecs/packing.js'
import type { RecordTree, RecordView } from '../../connection/codecs/record-tree.js'
import { type PendingChanges, type PlacedEntry, packKey, unlessDeleted, unpackEntry } from './entry-record.js'

export type EntryScan = Generator<PlacedEntry | undefined, void>

export interface KeyRange {
  readonly prefix: string
  /** Not below the prefix. */
  readonly first: string
}

/** In insertion order, of the maps and within each. */
export function* entriesInOrder(records: RecordView, pending: PendingChanges): EntryScan {
  let map = ''
  let namedId = 0
  while (records.next()) {
    const { value } = records
    const key = new FieldUnpacker(records.key)
    const mapId = key.uint()
    const position = key.uint()
    if (value !== undefined && position === 0) {
      map = new FieldUnpacker(value).text()
      namedId = mapId
    }
    // A cleared map has no name.
    const isEntry = value !== undefined && position !== 0 && /* rule: clear-hides-entries */ mapId === namedId
    yield isEntry ? unlessDeleted(unpackEntry(map, mapId, position, value, pending), pending) : undefined
  }
}

/** Serves either one iteration, or any number of lookups. It must be closed. */
export class MapView {
  readonly #map: string
  readonly #mapId: number
  readonly #records: RecordView
  readonly #keys: RecordView
  readonly #pending: PendingChanges

  constructor(
    map: string,
    mapId: number,
    records: RecordTree,
    keys: RecordTree,
    pending: PendingChanges,
    range: KeyRange,
  ) {
    this.#map = map
    this.#mapId = mapId
    this.#pending = pending
    this.#records = records.openView(packKey(mapId).finish())
    const prefix = packKey(mapId).textPrefix(range.prefix).finish().slice()
    this.#keys = keys.openView(prefix, packKey(mapId).text(range.first).finish())
  }

  /** Ignores the key range. */
  inOrder(): EntryScan {
    this.#keys.close()
    return entriesInOrder(this.#records, this.#pending)
  }

  *byKey(): EntryScan {
    const keys = this.#keys
    while (keys.next()) yield keys.value && this.at(new FieldUnpacker(keys.value).uint())
  }

  find(key: string): PlacedEntry | undefined {
    const position = this.#keys.get(packKey(this.#mapId).text(key).finish())
    return position && this.at(new FieldUnpacker(position).uint())
  }

  at(position: number): PlacedEntry | undefined {
    const record = this.#records.get(packKey(this.#mapId, position).finish())!
    return unlessDeleted(unpackEntry(this.#map, this.#mapId, position, record, this.#pending), this.#pending)
  }

  close(): void {
    this.#records.close()
    this.#keys.close()
  }
}
