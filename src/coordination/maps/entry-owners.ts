// The ephemeral entries of each owner. In: added and removed entries. Out: their totals by owner and map, and their
// order of deletion when the owner leaves. It does not hold the entries.

import { FieldPacker, FieldUnpacker } from '../../connection/codecs/packing.js'
import { RecordTree } from '../../connection/codecs/record-tree.js'
import { type Owner, ownerKey } from '../claims/tickets.js'
import { EntryTotals, packKey } from './entry-record.js'

const VALUE = new FieldPacker()

export function packOwner({ nodeId, pid }: Owner): FieldPacker {
  return packKey(nodeId, pid)
}

export class EntryOwners {
  /** (owner, version) to (map id, position). Unlike the totals, it includes deleted entries that are not freed yet. */
  readonly byVersion = new RecordTree()
  /** (owner, map id) to totals. */
  readonly #byMap = new RecordTree()
  readonly #owners = new Map<string, { readonly owner: Owner; readonly totals: EntryTotals }>()

  /** Sorted, so that the order is the same after a restore. */
  get all(): readonly Owner[] {
    return Array.from(this.#owners.values(), ({ owner }) => owner).sort((a, b) => a.nodeId - b.nodeId || a.pid - b.pid)
  }

  /** Undefined if the owner has no entry. */
  totalsOf(owner: Owner): EntryTotals | undefined {
    return this.#owners.get(ownerKey(owner))?.totals
  }

  /** The owner's totals by map id. */
  mapsOf(owner: Owner): ReadonlyMap<number, EntryTotals> {
    const maps = new Map<number, EntryTotals>()
    const prefix = packOwner(owner).finish()
    for (const cursor = this.#byMap.scan(prefix); cursor.next(); ) {
      maps.set(new FieldUnpacker(cursor.key, prefix.length).uint(), EntryTotals.unpack(new FieldUnpacker(cursor.value)))
    }
    return maps
  }

  count(owner: Owner, mapId: number, entries: EntryTotals, sign: 1 | -1): void {
    const inMap = (this.#inMap(owner, mapId) ?? new EntryTotals()).add(entries, sign)
    const key = packOwner(owner).uint(mapId).finish()
    if (inMap.count === 0) this.#byMap.delete(key)
    else this.#byMap.set(key, inMap.pack(VALUE.reset()))
    const id = ownerKey(owner)
    const known = this.#owners.get(id) ?? { owner, totals: new EntryTotals() }
    if (known.totals.add(entries, sign).count === 0) this.#owners.delete(id)
    else this.#owners.set(id, known)
  }

  mapCleared(mapId: number): void {
    for (const { owner } of this.#owners.values()) {
      const totals = this.#inMap(owner, mapId)
      if (totals !== undefined) this.count(owner, mapId, totals, -1)
    }
  }

  #inMap(owner: Owner, mapId: number): EntryTotals | undefined {
    const record = this.#byMap.get(packOwner(owner).uint(mapId).finish())
    return record && EntryTotals.unpack(new FieldUnpacker(record))
  }
}
