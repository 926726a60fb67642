// The entries of all maps and their indexes, outside the JavaScript heap. In: writes and deletes. Out: entries, totals
// and views. It does not know commands, revisions or the time.
//
// A change of many entries takes effect at once: a cleared map loses its id, and the others are `PendingChanges`.
// `tidy` then updates the records in steps, which no reader can observe.

import { FieldPacker, FieldUnpacker } from '../../connection/codecs/packing.js'
import { type RecordCursor, RecordTree } from '../../connection/codecs/record-tree.js'
import { type Owner, ownerKey } from '../claims/tickets.js'
import { ITEM_BYTES } from '../quota/size-limit.js'
import { ENTRY_WORK_PER_STEP, entryWork } from '../state-machine/entry-work.js'
import { EntryOwners, packOwner } from './entry-owners.js'
import {
  type ClearedPrefix,
  copiedEntry,
  EntryTotals,
  isInClearedPrefix,
  mapBytes,
  type PendingChanges,
  type PlacedEntry,
  packEntryHead,
  packKey,
  type SharedEntry,
  unlessDeleted,
  unpackEntry,
} from './entry-record.js'
import { type EntryScan, entriesInOrder, type KeyRange, MapView } from './entry-view.js'

export interface StoredMap {
  readonly name: string
  /** Increases in insertion order, from 1, and is never used again. */
  readonly id: number
  readonly totals: EntryTotals
}

/** The clock of a deadline: the service time in microseconds, or this host's in milliseconds. */
export const DeadlineClock = { SERVICE: 0, LOCAL: 1 } as const
export type DeadlineClock = (typeof DeadlineClock)[keyof typeof DeadlineClock]

export interface IndexedDeadline {
  readonly deadline: number
  readonly mapId: number
  readonly position: number
  readonly owner: Owner
}

/** The entries of a map that have a key prefix. It is valid until the next change of any entry. */
export interface PrefixRange {
  readonly map: StoredMap
  readonly prefix: string
  readonly totals: EntryTotals
  /** The positions of the ephemeral ones. */
  readonly ephemeral: readonly number[]
  /** The positions of all, in key order. */
  readonly positions: readonly number[]
}

const KeyFlag = { EPHEMERAL: 1, TTL: 2 } as const
const ALL_KEYS: KeyRange = { prefix: '', first: '' }
/** Bounds the time of one search. */
export const OVERDUE_RECORDS_MAX = 10_000
const NAME = new FieldPacker()
const VALUE = new FieldPacker()

export class EntryStore {
  readonly totals = new EntryTotals()
  readonly copies = new EntryCopies()
  readonly owners = new EntryOwners()
  /** The bytes that the quota counts for the maps themselves. */
  overheadBytes = 0
  /** (map id, position) to an entry. Position 0 has the name of the map. */
  readonly #records = new RecordTree()
  /** (map id, key) to (position, size, flags), so that the totals of a prefix need no records. */
  readonly #keys = new RecordTree()
  /** A name to (map id, totals). */
  readonly #maps = new RecordTree()
  /** (clock, deadline, position) to (map id, owner). */
  readonly #deadlines = new RecordTree()
  readonly #pending: PendingChanges = { departed: new Map(), cleared: [], datings: [] }
  /** Each yields the work that it has done. */
  readonly #chores = new Set<Generator<number, void>>()
  /** It needs the records as they are now, so it precedes all chores and changes. */
  #reader: Generator<number, void> | undefined
  readonly #localMs: () => number
  #recent: StoredMap | undefined
  #lastMapId = 0
  #lastPosition = 0
  #mayLackDeadlines = false

  constructor(localMs: () => number) {
    this.#localMs = localMs
  }

  get allocatedBytes(): number {
    const trees = [this.#records, this.#keys, this.#maps, this.#deadlines, this.owners.byVersion]
    return trees.reduce((sum, tree) => sum + tree.allocatedBytes, 0)
  }

  /** True if an entry with a TTL and no deadline was stored since the last `addDeadlines`. */
  get mayLackDeadlines(): boolean {
    return this.#mayLackDeadlines
  }

  /** The names of the maps in insertion order. The store may change during the iteration. */
  *names(): Generator<string, void> {
    for (let id = 1; ; id++) {
      const cursor = this.#records.scan(undefined, packKey(id).finish())
      if (!cursor.next()) return
      const key = new FieldUnpacker(cursor.key)
      id = key.uint()
      if (key.uint() === 0) yield new FieldUnpacker(cursor.value).text()
    }
  }

  mapNamed(name: string): StoredMap | undefined {
    if (this.#recent?.name === name) return this.#recent
    const record = this.#maps.get(NAME.reset().text(name).finish())
    if (record === undefined) return undefined
    const fields = new FieldUnpacker(record)
    this.#recent = { name, id: fields.uint(), totals: EntryTotals.unpack(fields) }
    return this.#recent
  }

  /** Undefined for a map that no longer exists. */
  nameOf(mapId: number): string | undefined {
    if (this.#recent?.id === mapId) return this.#recent.name
    const record = this.#records.get(packKey(mapId, 0).finish())
    return record && new FieldUnpacker(record).text()
  }

  find(name: string, key: string): PlacedEntry | undefined {
    const map = this.mapNamed(name)
    const entry = map && this.#recordOf(map, key)
    return entry && unlessDeleted(entry, this.#pending)
  }

  /** The entry to which an index refers, unless it is deleted. */
  at(mapId: number, position: number): PlacedEntry | undefined {
    const name = this.nameOf(mapId)
    return name === undefined ? undefined : unlessDeleted(this.#recordAt(mapId, position, name), this.#pending)
  }

  /** A map's entries, latest first, even after `clear`. The records must not change meanwhile. */
  *backwards({ name, id }: StoredMap): EntryScan {
    const prefix = packKey(id).finish()
    for (const cursor = this.#records.scanBack(prefix); cursor.next(); ) {
      const position = new FieldUnpacker(cursor.key, prefix.length).uint()
      if (position !== 0)
        yield unlessDeleted(unpackEntry(name, id, position, cursor.value, this.#pending), this.#pending)
    }
  }

  /** The entries of a range, highest key first. The records must not change meanwhile. */
  *backwardsByKey({ map, positions }: PrefixRange): EntryScan {
    for (let i = positions.length - 1; i >= 0; i--) yield this.#recordAt(map.id, positions[i]!, map.name)
  }

  /** Walks the key index, and reads the records of ephemeral entries only while a departure is pending. */
  rangeOf(map: StoredMap, prefix: string): PrefixRange {
    const cleared = this.#clearsOf(map, prefix)
    const totals = new EntryTotals()
    const ephemeral: number[] = []
    const positions: number[] = []
    for (const cursor = this.#keys.scan(packPrefix(map.id, prefix)); cursor.next(); ) {
      const fields = new FieldUnpacker(cursor.value)
      const position = fields.uint()
      if (isClearedKey(cursor, position, cleared)) continue
      const bytes = ITEM_BYTES + fields.uint()
      const flags = fields.uint()
      if ((flags & KeyFlag.EPHEMERAL) !== 0) {
        if (this.#pending.departed.size > 0 && this.at(map.id, position) === undefined) continue
        ephemeral.push(position)
      }
      totals.count = positions.push(position)
      totals.bytes += bytes
      if ((flags & KeyFlag.TTL) !== 0) totals.withTtl++
    }
    return { map, prefix, totals, ephemeral, positions }
  }

  /** The pending clears that may have deleted keys with this prefix. */
  #clearsOf({ id }: StoredMap, prefix: string): readonly ClearedPrefix[] {
    return this.#pending.cleared.filter(
      each => each.mapId === id && (prefix.startsWith(each.prefix) || each.prefix.startsWith(prefix)),
    )
  }

  /**
   * The number of entries with that prefix that outlive this service time. Undefined if only a scan can tell, because
   * many expired or deleted entries are still in the indexes.
   */
  count(name: string, prefix: string, micros: number): number | undefined {
    const map = this.mapNamed(name)
    if (map === undefined) return 0
    const { departed, datings } = this.#pending
    if (datings.length > 0) return undefined
    if (prefix !== '' && (departed.size > 0 || this.#clearsOf(map, prefix).length > 0)) return undefined
    let count = prefix === '' ? map.totals.count : this.#keys.count(packPrefix(map.id, prefix))
    let records = 0
    for (const entry of this.overdue(name, prefix, micros)) {
      // rule: size-omits-expired-entries
      if (entry !== undefined) count--
      records++
    }
    return records < OVERDUE_RECORDS_MAX ? count : undefined
  }

  /** The next deadline in ascending order. Its entry may be deleted. */
  deadlineAfter(clock: DeadlineClock, previous?: IndexedDeadline): IndexedDeadline | undefined {
    if (this.#deadlines.size === 0) return undefined
    const from = previous ? packKey(clock, previous.deadline).uint(previous.position + 1) : packKey(clock)
    const cursor = this.#deadlines.scan(undefined, from.finish())
    if (!cursor.next()) return undefined
    const key = new FieldUnpacker(cursor.key)
    const value = new FieldUnpacker(cursor.value)
    if (key.uint() !== clock) return undefined
    return {
      deadline: key.uint(),
      position: key.uint(),
      mapId: value.uint(),
      owner: { nodeId: value.uint(), pid: value.uint() },
    }
  }

  /** False if no entry's deadline is at or before this service time. */
  mayHaveExpired(micros: number): boolean {
    const first = this.deadlineAfter(DeadlineClock.SERVICE)
    return this.#pending.datings.length > 0 || (first !== undefined && first.deadline <= micros)
  }

  /** The entries with that prefix among the earliest deadlines up to this service time. */
  *overdue(name: string, prefix: string, micros: number): EntryScan {
    const map = this.mapNamed(name)
    if (!map?.totals.withTtl) return
    let next = this.deadlineAfter(DeadlineClock.SERVICE)
    for (let i = 0; i < OVERDUE_RECORDS_MAX && next !== undefined && next.deadline <= micros; i++) {
      const entry = next.mapId === map.id ? this.at(map.id, next.position) : undefined
      yield entry?.key.startsWith(prefix) ? entry : undefined
      next = this.deadlineAfter(DeadlineClock.SERVICE, next)
    }
  }

  /** The lowest version that an ephemeral entry of this owner can have. */
  firstVersionOf(owner: Owner): number {
    return (this.#pending.departed.get(ownerKey(owner)) ?? -1) + 1
  }

  openMap(name: string, range = ALL_KEYS): MapView {
    return new MapView(name, this.mapNamed(name)?.id ?? 0, this.#records, this.#keys, this.#copyPending(), range)
  }

  openAll(): { readonly entries: EntryScan; close(): void } {
    const records = this.#records.openView()
    return { entries: entriesInOrder(records, this.#copyPending()), close: () => records.close() }
  }

  #copyPending(): PendingChanges {
    const { departed, cleared, datings } = this.#pending
    return { departed: new Map(departed), cleared: [...cleared], datings: [...datings] }
  }

  // Changes of one entry.

  /** Copies the value. `before` is the current entry with that key, whose position the new one takes. */
  put(entry: SharedEntry, before: PlacedEntry | undefined): void {
    const map = this.mapNamed(entry.map) ?? this.#addMap(entry.map)
    const position = before?.position ?? this.#newPosition(map, entry.key)
    const lacksDeadline = entry.ttlMs !== 0 && entry.expiresAt === 0
    this.#mayLackDeadlines ||= lacksDeadline
    if (before !== undefined) this.#unindex(before)
    this.#write(entry, map.id, position, lacksDeadline ? Math.ceil(this.#localMs()) + entry.ttlMs : 0)
    const growth = EntryTotals.of(entry)
    const { bytes } = growth
    if (entry.isEphemeral) this.owners.count(entry.owner, map.id, growth, 1)
    if (before?.isEphemeral) this.owners.count(before.owner, map.id, EntryTotals.of(before), -1)
    if (before !== undefined) growth.add(EntryTotals.of(before), -1)
    const hasGrown = growth.bytes !== 0 || growth.withTtl !== 0
    if (hasGrown) this.#count(map, growth, 1)
    if (!hasGrown && entry.isEphemeral === before?.isEphemeral) return
    const flags = (entry.isEphemeral ? KeyFlag.EPHEMERAL : 0) | (entry.ttlMs === 0 ? 0 : KeyFlag.TTL)
    VALUE.reset()
      .uint(position)
      .uint(bytes - ITEM_BYTES)
      .uint(flags)
    this.#keys.set(packKey(map.id).text(entry.key).finish(), VALUE.finish())
  }

  delete(entry: PlacedEntry): void {
    const totals = EntryTotals.of(entry)
    this.#erase(entry)
    if (entry.isEphemeral) this.owners.count(entry.owner, entry.mapId, totals, -1)
    this.#count(this.mapNamed(entry.map)!, totals, -1)
  }

  #addMap(name: string): StoredMap {
    this.overheadBytes += mapBytes(name)
    this.#recent = { name, id: ++this.#lastMapId, totals: new EntryTotals() }
    this.#records.set(packKey(this.#lastMapId, 0).finish(), NAME.reset().text(name).finish())
    return this.#recent
  }

  #newPosition(map: StoredMap, key: string): number {
    const { departed, cleared } = this.#pending
    const hidden = departed.size + cleared.length === 0 ? undefined : this.#recordOf(map, key)
    // rule: new-key-frees-hidden-entry
    if (hidden !== undefined) this.#erase(hidden)
    return ++this.#lastPosition
  }

  /** Updates the totals, and removes a map that becomes empty. */
  #count(map: StoredMap, entries: EntryTotals, sign: 1 | -1): void {
    const name = NAME.reset().text(map.name).finish()
    this.totals.add(entries, sign)
    if (map.totals.add(entries, sign).count !== 0) {
      this.#maps.set(name, map.totals.pack(VALUE.reset().uint(map.id)))
      return
    }
    this.overheadBytes -= mapBytes(map.name)
    this.#maps.delete(name)
    this.#records.delete(packKey(map.id, 0).finish())
    this.#recent = undefined
  }

  // Records, including those of deleted entries.

  #recordOf({ name, id }: StoredMap, key: string): PlacedEntry | undefined {
    const position = this.#keys.get(packKey(id).text(key).finish())
    return position && this.#recordAt(id, new FieldUnpacker(position).uint(), name)
  }

  #recordAt(mapId: number, position: number, name = ''): PlacedEntry {
    const record = this.#records.get(packKey(mapId, position).finish())
    if (record === undefined) throw new Error('an index of the maps refers to no entry')
    return unpackEntry(name, mapId, position, record, this.#pending)
  }

  #write(entry: SharedEntry, mapId: number, position: number, localDeadlineMs: number): void {
    const { owner } = entry
    this.#records.set(packKey(mapId, position).finish(), packEntryHead(entry, localDeadlineMs), entry.value)
    if (entry.isEphemeral)
      this.owners.byVersion.set(versionKeyOf(entry), VALUE.reset().uint(mapId).uint(position).finish())
    if (entry.ttlMs === 0) return
    const value = VALUE.reset().uint(mapId).uint(owner.nodeId).uint(owner.pid).finish()
    this.#deadlines.set(deadlineKeyOf(entry.expiresAt, localDeadlineMs, position), value)
  }

  #unindex(entry: PlacedEntry): void {
    if (entry.isEphemeral) this.owners.byVersion.delete(versionKeyOf(entry))
    if (entry.ttlMs !== 0) this.#deadlines.delete(deadlineKeyOf(entry.expiresAt, entry.localDeadlineMs, entry.position))
  }

  #erase(entry: PlacedEntry): void {
    this.#unindex(entry)
    this.#keys.delete(packKey(entry.mapId).text(entry.key).finish())
    this.#records.delete(packKey(entry.mapId, entry.position).finish())
  }

  /** With 0, the entry is indexed by its deadline in the service time instead. */
  setLocalDeadline(entry: PlacedEntry, localDeadlineMs: number): void {
    this.#unindex(entry)
    this.#write({ ...entry, value: entry.value.slice() }, entry.mapId, entry.position, localDeadlineMs)
  }

  // Changes of many entries.

  clear(map: StoredMap): void {
    this.owners.mapCleared(map.id)
    this.#count(map, map.totals, -1)
    this.#chores.add(this.#eraseMap(map.id))
  }

  clearPrefix({ map, prefix, totals, ephemeral }: PrefixRange): void {
    for (const position of ephemeral) {
      const entry = this.#recordAt(map.id, position, map.name)
      // A departure takes its revisions from this index, so they would depend on how far each replica has tidied.
      // rule: prefix-clear-unindexes-owners
      this.owners.byVersion.delete(versionKeyOf(entry))
      this.owners.count(entry.owner, map.id, EntryTotals.of(entry), -1)
    }
    this.#count(map, totals, -1)
    // Every read checks all pending clears. This keeps them to about 64 for a million entries.
    const pending = this.#pending.cleared.length
    if (pending > 0) this.tidy(pending * ENTRY_WORK_PER_STEP)
    const cleared = { mapId: map.id, prefix, position: this.#lastPosition }
    this.#pending.cleared.push(cleared)
    this.#chores.add(this.#erasePrefix(cleared))
  }

  /** Deletes an owner's ephemeral entries. `version` is at least theirs, and below that of all later entries. */
  deleteOwned(owner: Owner, version: number): void {
    for (const [mapId, totals] of this.owners.mapsOf(owner)) {
      this.owners.count(owner, mapId, totals, -1)
      this.#count(this.mapNamed(this.nameOf(mapId)!)!, totals, -1)
    }
    this.#pending.departed.set(ownerKey(owner), version)
    this.#chores.add(this.#eraseOwned(owner, version))
  }

  /** Gives a deadline to each entry that has only a TTL. `version` is as for `deleteOwned`. */
  addDeadlines(version: number, time: number): void {
    this.#mayLackDeadlines = false
    // rule: old-entries-get-deadlines
    this.#pending.datings.push({ version, time })
    this.#chores.add(this.#storeDeadlines())
  }

  /** Runs a reader of deleted records in the background. The caller must call `finishReading` before any change. */
  readLater(reader: Generator<number, void>): void {
    this.#reader = reader
  }

  /** Does at most about this much of the reader's work. Returns the work that is left over. */
  finishReading(work = Number.POSITIVE_INFINITY): number {
    let left = work
    while (this.#reader !== undefined && left > 0) {
      const step = this.#reader.next()
      if (step.done) this.#reader = undefined
      else left -= step.value
    }
    return left
  }

  /** Does about this much work. Returns true if some remains. */
  tidy(work: number): boolean {
    if (this.#chores.size === 0) return false
    let left = this.finishReading(work)
    if (left <= 0) return true
    for (const chore of this.#chores) {
      for (let step = chore.next(); !step.done; step = chore.next()) {
        left -= step.value
        if (left <= 0) return true
      }
      this.#chores.delete(chore)
    }
    return false
  }

  *#eraseMap(mapId: number): Generator<number, void> {
    const prefix = packKey(mapId).finish().slice()
    // Deleting the last record of a page moves no others.
    for (let last = this.#records.scanBack(prefix); last.next(); last = this.#records.scanBack(prefix)) {
      const entry = unpackEntry('', mapId, new FieldUnpacker(last.key, prefix.length).uint(), last.value, this.#pending)
      this.#erase(entry)
      yield entryWork(entry)
    }
  }

  *#erasePrefix({ mapId, prefix, position: last }: ClearedPrefix): Generator<number, void> {
    const packed = packPrefix(mapId, prefix).slice()
    for (let next = this.#keys.scan(packed); next.next(); ) {
      const entry = this.#recordAt(mapId, new FieldUnpacker(next.value).uint())
      // rule: cleared-prefix-keeps-new-entries
      if (entry.position <= last) this.#erase(entry)
      yield entryWork(entry)
      next = this.#keys.scan(packed, packKey(mapId).text(entry.key).uint(0).finish())
    }
    this.#pending.cleared.shift()
  }

  *#eraseOwned(owner: Owner, version: number): Generator<number, void> {
    const prefix = packOwner(owner).finish().slice()
    const { byVersion } = this.owners
    for (let first = byVersion.first(prefix); first !== undefined; first = byVersion.first(prefix)) {
      const place = new FieldUnpacker(first.value)
      const entry = this.#recordAt(place.uint(), place.uint())
      // rule: returned-owner-keeps-new-entries
      if (entry.version > version) break
      this.#erase(entry)
      yield entryWork(entry)
    }
    const { departed } = this.#pending
    if (departed.get(ownerKey(owner)) === version) departed.delete(ownerKey(owner))
  }

  *#storeDeadlines(): Generator<number, void> {
    const { LOCAL } = DeadlineClock
    for (let next = this.deadlineAfter(LOCAL); next !== undefined; next = this.deadlineAfter(LOCAL, next)) {
      const entry = this.#recordAt(next.mapId, next.position)
      if (entry.expiresAt !== 0 && !isInClearedPrefix(entry, this.#pending.cleared)) this.setLocalDeadline(entry, 0)
      yield entryWork(entry)
    }
    this.#pending.datings.shift()
  }
}

/** It is valid until the next key is packed. */
function packPrefix(mapId: number, prefix: string): Uint8Array {
  return packKey(mapId).textPrefix(prefix).finish()
}

/** Takes a cursor on the key index. */
function isClearedKey(cursor: RecordCursor, position: number, cleared: readonly ClearedPrefix[]): boolean {
  if (cleared.length === 0) return false
  const fields = new FieldUnpacker(cursor.key)
  return isInClearedPrefix({ mapId: fields.uint(), key: fields.text(), position }, cleared)
}

function versionKeyOf({ owner, version }: SharedEntry): Uint8Array {
  return packOwner(owner).uint(version).finish()
}

function deadlineKeyOf(expiresAt: number, localDeadlineMs: number, position: number): Uint8Array {
  const clock = localDeadlineMs === 0 ? DeadlineClock.SERVICE : DeadlineClock.LOCAL
  return packKey(clock, localDeadlineMs || expiresAt)
    .uint(position)
    .finish()
}

// Copies entries out of their pages for lists. Long lists that exist at the same time share the copies of unchanged
// entries, so a hundred clients that read a large map cost one copy of it. The copies last only as long as the lists.

/** One weak reference covers this many consecutive positions. */
const GROUP_ENTRIES = 128
/** For the first small entries of a list, sharing costs more than it saves. */
const UNSHARED_ENTRIES = 256

/** Each copy refers to its group, which keeps the group alive. */
type Group = (PlacedEntry & { readonly group: Group })[]

class EntryCopies {
  readonly #groups = new Map<number, WeakRef<Group>>()
  #pruneAtSize = 1

  /** Appends a copy of the entry, and returns the new length. */
  append(list: PlacedEntry[], entry: PlacedEntry): number {
    if (list.length < UNSHARED_ENTRIES && entryWork(entry) === 1) return list.push(copiedEntry(entry))
    const group = this.#group(Math.floor(entry.position / GROUP_ENTRIES))
    const index = entry.position % GROUP_ENTRIES
    const known = group[index]
    const isCurrent = known?.version === entry.version && known.expiresAt === entry.expiresAt
    if (!isCurrent) group[index] = Object.assign(copiedEntry(entry), { group })
    return list.push(group[index]!)
  }

  #group(id: number): Group {
    const groups = this.#groups
    const known = groups.get(id)?.deref()
    if (known !== undefined) return known
    if (groups.size >= this.#pruneAtSize) {
      for (const [each, reference] of groups) if (reference.deref() === undefined) groups.delete(each)
      this.#pruneAtSize = 2 * groups.size + 1
    }
    const group: Group = []
    groups.set(id, new WeakRef(group))
    return group
  }
}
