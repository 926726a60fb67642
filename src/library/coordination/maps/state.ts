// The replicated state machine of maps from string keys to opaque bytes. Inputs are commands in log order, the service
// time and departed owners; outputs are results and every change of an entry. Each write gets a version above all
// earlier ones, which clients use for compare-and-set. The state machine reads no local clock.
//
// From feature level 4 on, deletes take their numbers from the same counter, so every change has a revision. Entries
// then expire at a service time, and the latest changes are kept (history.ts).
//
// docs/internals/architecture.md explains how to add an operation.

import { keptBytes } from '../../codecs/pooled-bytes.js'
import { isBaseLevel } from '../../replication/consensus/features.js'
import { ITEM_BYTES, STATE_BYTES_MAX, utf8Length } from '../state/size-limit.js'
import { type Owner, type Stake, TicketBook } from '../state/tickets.js'
import { accountsFor, differencesOf, type EntriesByMap, type EntryDifference, isSameWrite } from './catch-up.js'
import { decodeMapCommand, isExpireCommand, type MapCommand, MapFlag, type MapWrite } from './commands.js'
import { COUNTER_BYTES_MAX, decodeCounter, encodeCounter } from './counter.js'
import { ChangeHistory, HISTORY_CHANGES_MAX, type StoredChange, type VersionedValue } from './history.js'
import { KeyIndex } from './key-index.js'
import { LegacyEffects } from './legacy.js'
import { decodeMaps, encodeMaps, type SavedHistory, type SharedEntry } from './snapshot.js'

export { changeCommand, clearCommand, expireEntriesCommand, type MapChangeRequest } from './commands.js'
export type { SharedEntry }

export interface MapAnswer {
  readonly isDone: boolean
  /** The entry's version after a command on one entry; 0 if it is absent. */
  readonly version: number
  /** The versions after a transaction, for every key that it names. */
  readonly versions?: ReadonlyMap<string, number>
  /** The value after an increment. Undefined if the entry is not a counter. */
  readonly count?: number | undefined
}

/** Called when a stored entry is replaced, or gets its deadline. `after` is undefined for a deleted entry. */
export type MapOutput = (before: SharedEntry | undefined, after: SharedEntry | undefined) => void

export interface MapObserver {
  /** True if any map is watched. Otherwise the observer is not called. */
  readonly isWatching: boolean
  /** The names of the watched maps. */
  readonly maps: ReadonlySet<string>
  /** Called for each change, in order. */
  changed(change: StoredChange): void
  /** A snapshot has replaced the state, and the changes of a map between the two revisions are unknown. */
  skipped(map: string, differences: readonly EntryDifference[], fromRevision: number, toRevision: number): void
}

export interface MapTableOptions {
  readonly restarted?: (replicas: readonly Owner[]) => void
  readonly observer?: MapObserver
  /** The number of changes in the history. All replicas of a service must have the same. */
  readonly historyChanges?: number
}

const MICROS_PER_MS = 1000
/** The deletion of a departed owner's ephemeral entries first skips fewer than this many revisions; see `left`. */
const DEPARTURE_SPREAD = 997

export class MapTable {
  readonly isBookkeeping = isExpireCommand
  readonly stored = { bytes: 0, growthOf: (command: Uint8Array): number => this.#growthOf(command) }
  readonly legacy = new LegacyEffects(() => this.#encode(undefined))
  readonly #changed: MapOutput
  readonly #options: MapTableOptions
  readonly #history: ChangeHistory
  #maps = new Map<string, Map<string, SharedEntry>>()
  /** Local indexes, for the maps that this process has paged through. */
  readonly #sorted = new Map<string, KeyIndex>()
  readonly #ephemeral = new TicketBook<SharedEntry>()
  #version = 0
  #isTimed = false
  /** The service time of the last command; 0 if there is none. */
  #time = 0
  /** The number of entries with a TTL and no deadline. */
  #undated = 0

  constructor(changed: MapOutput, options: MapTableOptions = {}) {
    this.#changed = changed
    this.#options = options
    this.#history = new ChangeHistory(options.historyChanges ?? HISTORY_CHANGES_MAX)
  }

  get names(): readonly string[] {
    return [...this.#maps.keys()]
  }

  /** The revision of the last change; 0 at feature level 1. */
  get revision(): number {
    return this.#isTimed ? this.#version : 0
  }

  /** True if entries from before feature level 4 wait for a command to give them their deadlines. */
  get lacksDeadlines(): boolean {
    return this.#isTimed && this.#undated > 0
  }

  /**
   * Returns a map's entries in insertion order. Like `find` and `sorted`, it includes expired entries not yet deleted.
   */
  entries(map: string): ReadonlyMap<string, SharedEntry> {
    return this.#maps.get(map) ?? new Map()
  }

  find(map: string, key: string): SharedEntry | undefined {
    return this.#maps.get(map)?.get(key)
  }

  /** The entries from the key `first` on, in key order. The first call for a map sorts its keys. */
  *sorted(map: string, first: string): Generator<SharedEntry> {
    const entries = this.#maps.get(map)
    if (entries === undefined) return
    const keys = this.#sorted.get(map) ?? new KeyIndex(entries.keys())
    this.#sorted.set(map, keys)
    for (const key of keys.from(first)) yield entries.get(key)!
  }

  /** The service time of the last command. */
  get timeMicros(): number {
    return this.#time
  }

  /** True if every later command treats the entry as absent. */
  hasExpired({ expiresAt }: SharedEntry): boolean {
    return expiresAt !== 0 && expiresAt <= this.#time
  }

  /** A revision at which the map had its current entries, and that changes of other maps do not invalidate. */
  revisionOf(map: string): number {
    return this.#isTimed ? (this.#history.revisionOf(map) ?? this.#version) : 0
  }

  /** The changes of a map after that revision. Undefined if the history does not have all of them. */
  changesAfter(map: string, revision: number): readonly StoredChange[] | undefined {
    return this.#history.ofMapAfter(map, revision)
  }

  featureLevelChanged(level: number): void {
    const isTimed = !isBaseLevel(level)
    // rule: history-begins-at-switch
    if (isTimed && !this.#history.has(this.#version)) this.#history.reset(this.#version)
    this.#isTimed = isTimed
    if (!isTimed) this.#time = 0
  }

  advance(timeMicros: number): void {
    this.#time = timeMicros
  }

  /** Throws a RangeError for a malformed command, on every replica alike and without changing the state. */
  apply(bytes: Uint8Array, owner: Owner): MapAnswer {
    this.legacy.beginSame()
    const command = decodeMapCommand(bytes, this.#isTimed)
    if (this.#undated > 0 && this.#time > 0) this.#addDeadlines()
    switch (command.kind) {
      case 'change':
        return this.#change(command, owner)
      case 'clear':
        return this.#deleteAll([...this.entries(command.map).values()])
      case 'expire':
        return this.#deleteAll(command.entries.flatMap(entry => this.#findVersion(entry) ?? []))
      case 'transact':
        return this.#transact(command, owner)
      case 'increment':
        return this.#increment(command, owner)
    }
  }

  stakeOf(owner: Owner): Stake {
    return this.#ephemeral.stakeOf(owner)
  }

  /** Deletes the ephemeral entries of owners that have left. */
  left(owners: readonly Owner[]): void {
    this.legacy.beginSame()
    const entries = this.#ephemeral.of(owners)
    // A departure has no timestamp. Skip some revisions, so that two sides of a partition are unlikely to assign the
    // same ones.
    if (this.#isTimed && entries.length > 0) this.#version += entries[0]!.version % DEPARTURE_SPREAD
    // rule: delete-ephemeral-entries
    for (const entry of entries) this.#delete(entry, 0)
  }

  prepareRestore(floorMicros: number): void {
    // rule: restore-drops-ephemeral
    this.left(this.#ephemeral.owners)
    // rule: restore-raises-versions
    this.#version = Math.max(this.#version, floorMicros)
    // rule: restore-drops-history
    this.#history.reset(this.#version)
  }

  restarted(replicas: readonly Owner[]): boolean {
    this.#options.restarted?.(replicas)
    return false
  }

  // Commands.

  #change(request: MapCommand<'change'>, owner: Owner): MapAnswer {
    const { flags, map, key, expected, clock } = request
    this.legacy.beginList()
    const before = this.#current(map, key)
    const version = before?.version ?? 0
    // rule: compare-version
    if ((flags & MapFlag.EXPECTED) !== 0 && expected !== version) return this.#unchanged(owner, version)
    if ((flags & MapFlag.DELETE) === 0) {
      const value = keptBytes(request.value)
      // The other flags have no meaning in this command.
      const write = { flags: flags & MapFlag.EPHEMERAL, key, ttlMs: request.ttlMs, value }
      return { isDone: true, version: this.#write(map, write, before, owner, this.#time || clock) }
    }
    if (before === undefined) return this.#unchanged(owner, 0)
    this.#delete(before, this.#time, owner)
    return { isDone: true, version: 0 }
  }

  #unchanged(sender: Owner, version: number): MapAnswer {
    this.legacy.refused(sender)
    return { isDone: false, version }
  }

  #transact({ map, conditions, writes }: MapCommand<'transact'>, owner: Owner): MapAnswer {
    this.legacy.beginList()
    checkDistinctKeys(writes)
    const versionOf = (key: string): number => this.#current(map, key)?.version ?? 0
    // rule: transaction-checks-versions
    const isDone = conditions.every(({ key, version }) => versionOf(key) === version)
    for (const write of isDone ? writes : []) {
      const before = this.#current(map, write.key)
      if ((write.flags & MapFlag.DELETE) === 0) {
        // A copy, or one value would retain the whole command.
        this.#write(map, { ...write, value: keptBytes(write.value) }, before, owner, this.#time)
      } else if (before !== undefined) this.#delete(before, this.#time)
    }
    const versions = new Map([...conditions, ...writes].map(({ key }) => [key, versionOf(key)]))
    return { isDone, version: 0, versions }
  }

  #increment({ map, key, isNegative, amount, ttlMs }: MapCommand<'increment'>, owner: Owner): MapAnswer {
    this.legacy.beginList()
    const before = this.#current(map, key)
    const previous = before === undefined ? 0 : decodeCounter(before.value)
    const count = (previous ?? Number.NaN) + (isNegative ? -amount : amount)
    if (!Number.isSafeInteger(count)) return { isDone: false, version: before?.version ?? 0, count: previous }
    // rule: increment-sets-expiry-once
    const keepsTtl = before !== undefined && before.ttlMs !== 0
    const flags = MapFlag.KEEP_OWNER | (keepsTtl ? MapFlag.KEEP_TTL : 0)
    const version = this.#write(map, { flags, key, ttlMs, value: encodeCounter(count) }, before, owner, this.#time)
    return { isDone: true, version, count }
  }

  #deleteAll(entries: readonly SharedEntry[]): MapAnswer {
    for (const entry of entries) this.#delete(entry, this.#time)
    return { isDone: entries.length > 0, version: 0 }
  }

  #findVersion({ map, key, version }: MapCommand<'expire'>['entries'][number]): SharedEntry | undefined {
    const entry = this.find(map, key)
    return entry?.version === version ? entry : undefined
  }

  /** Returns the live entry for a key. An expired entry is deleted first. */
  #current(map: string, key: string): SharedEntry | undefined {
    const entry = this.find(map, key)
    if (entry === undefined || !(/* rule: commands-see-no-expired-entry */ this.hasExpired(entry))) return entry
    this.#delete(entry, this.#time)
    return undefined
  }

  /**
   * Adds deadlines to entries from before feature level 4. Their version is the writer's wall clock, which may be
   * ahead.
   */
  #addDeadlines(): void {
    for (const entries of this.#maps.values()) {
      for (const entry of entries.values()) {
        if (!isUndated(entry)) continue
        // rule: old-entries-get-deadlines
        entry.expiresAt = deadlineOf(Math.min(entry.version, this.#time), entry.ttlMs)
        this.#changed(entry, entry)
      }
    }
    this.#undated = 0
  }

  /** An upper bound on the bytes that a command adds. It ignores the service time, which may not have advanced yet. */
  #growthOf(bytes: Uint8Array): number {
    const command = decodeMapCommand(bytes, this.#isTimed)
    if (command.kind === 'clear' || command.kind === 'expire') return 0
    const { map } = command
    const mayHave = (key: string, version: number): boolean => {
      const entry = this.find(map, key)
      return version === (entry?.version ?? 0) || (version === 0 && entry?.expiresAt !== 0)
    }
    const growthOf = ({ flags, key, value }: MapWrite): number =>
      ((flags & MapFlag.DELETE) === 0 ? sizeOf(map, key, { value }) : 0) - sizeOf(map, key, this.find(map, key))
    switch (command.kind) {
      case 'change':
        return (command.flags & MapFlag.EXPECTED) === 0 || mayHave(command.key, command.expected)
          ? growthOf(command)
          : 0
      case 'transact':
        if (!command.conditions.every(({ key, version }) => mayHave(key, version))) return 0
        return command.writes.reduce((sum, write) => sum + growthOf(write), 0)
      case 'increment':
        return growthOf({ ...command, flags: 0, value: new Uint8Array(COUNTER_BYTES_MAX) })
    }
  }

  // Changes of one entry.

  /** Takes ownership of the value. Returns the new version. */
  #write(map: string, write: MapWrite, before: SharedEntry | undefined, sender: Owner, time: number): number {
    const { flags, key, value } = write
    // Versions follow the time of day, so they keep increasing even after all nodes have lost their state.
    const version = Math.max(this.#version + 1, time)
    this.#version = version
    let { ttlMs } = write
    let expiresAt = ttlMs === 0 || this.#time === 0 ? 0 : deadlineOf(this.#time, ttlMs)
    // rule: write-keeps-expiry
    if ((flags & MapFlag.KEEP_TTL) !== 0 && before !== undefined) {
      expiresAt = before.expiresAt
      ttlMs = expiresAt === 0 ? before.ttlMs : Math.ceil((expiresAt - this.#time) / MICROS_PER_MS)
    }
    // rule: write-keeps-owner
    const keepsOwner = (flags & MapFlag.KEEP_OWNER) !== 0 && before?.isEphemeral === true
    const owner = keepsOwner ? before!.owner : sender
    const isEphemeral = keepsOwner || (flags & MapFlag.EPHEMERAL) !== 0
    const after = {
      // The history retains the names, so equal ones share a string.
      map: before?.map ?? map,
      key: before?.key ?? key,
      value,
      version,
      number: version,
      owner,
      isEphemeral,
      ttlMs,
      expiresAt,
      renewals: 0 as const,
    }
    if (before !== undefined) this.#forget(before)
    else this.#sorted.get(map)?.add(key)
    this.#add(after)
    this.legacy.written(after)
    this.#record(after.map, after.key, before, after)
    return version
  }

  /** Deletes an entry. `sender` is the client that awaits the result of this delete. */
  #delete(entry: SharedEntry, time: number, sender?: Owner): void {
    const { map, key } = entry
    const entries = this.#maps.get(map)
    // An expire command may name an entry twice.
    if (entries?.get(key) !== entry) return
    // rule: deletes-have-revisions
    if (this.#isTimed) this.#version = Math.max(this.#version + 1, time)
    this.#forget(entry)
    entries.delete(key)
    this.#sorted.get(map)?.delete(key)
    if (entries.size === 0) {
      this.#maps.delete(map)
      this.#sorted.delete(map)
    }
    this.legacy.deleted(entry, sender)
    this.#record(map, key, entry, undefined)
  }

  #record(map: string, key: string, before: SharedEntry | undefined, after: SharedEntry | undefined): void {
    const bytes = sizeOf(map, key, before) + sizeOf(map, key, after)
    const change = { revision: this.revision, map, key, before, after, bytes }
    // The history shrinks as the data grows, so that both together stay within the size limit.
    if (this.#isTimed)
      this.#history.add(change, /* rule: history-within-size-limit */ STATE_BYTES_MAX - this.stored.bytes)
    this.#changed(before, after)
    const { observer } = this.#options
    if (observer?.isWatching) observer.changed(change)
  }

  #add(entry: SharedEntry): void {
    const entries = this.#maps.get(entry.map)
    if (entries === undefined) this.#maps.set(entry.map, new Map([[entry.key, entry]]))
    else entries.set(entry.key, entry)
    if (entry.isEphemeral) this.#ephemeral.add(entry)
    if (isUndated(entry)) this.#undated++
    this.stored.bytes += sizeOf(entry.map, entry.key, entry)
  }

  /** Undoes the accounting of `#add`. The key keeps its place in the insertion order. */
  #forget(entry: SharedEntry): void {
    if (entry.isEphemeral) this.#ephemeral.delete(entry)
    if (isUndated(entry)) this.#undated--
    this.stored.bytes -= sizeOf(entry.map, entry.key, entry)
  }

  // Snapshots.

  snapshot(): Uint8Array {
    return this.#encode(this.#isTimed ? this.#history : undefined)
  }

  #encode(history: SavedHistory | undefined): Uint8Array {
    let count = 0
    for (const { size } of this.#maps.values()) count += size
    return encodeMaps(this.#version, this.#maps, count, this.stored.bytes - count * ITEM_BYTES, history)
  }

  /** Replaces the whole state. It reports every entry that differs, and the changes in between if it can. */
  restore(snapshot: Uint8Array): void {
    const { lastVersion, entries, history } = decodeMaps(snapshot)
    const old = this.#maps
    const { observer } = this.#options
    const watched = this.#revisionsOf(observer?.maps ?? [])
    this.#version = lastVersion
    this.#maps = new Map()
    this.#sorted.clear()
    this.#ephemeral.clear()
    this.#undated = 0
    this.stored.bytes = 0
    this.#history.reset(history.floor, history.changes.map(withSize), history.dropped)
    const added: SharedEntry[] = []
    for (const entry of entries) {
      const known = old.get(entry.map)?.get(entry.key)
      if (known !== undefined && isSameEntry(known, entry)) this.#add(known)
      else {
        this.#add(entry)
        added.push(entry)
      }
    }
    for (const map of old.values()) {
      for (const entry of map.values())
        if (this.find(entry.map, entry.key) === undefined) this.#changed(entry, undefined)
    }
    for (const entry of added) this.#changed(old.get(entry.map)?.get(entry.key), entry)
    if (observer?.isWatching) this.#catchUp(observer, old, watched)
  }

  /** Reports the changes since `earlier`, a table that has stopped receiving commands, as `restore` would. */
  reportSince(earlier: MapTable, observer: MapObserver): void {
    this.#catchUp(observer, earlier.#maps, earlier.#revisionsOf(observer.maps))
  }

  #revisionsOf(maps: Iterable<string>): ReadonlyMap<string, number> {
    return new Map(Array.from(maps, map => [map, this.#isTimed ? this.revisionOf(map) : this.#version]))
  }

  /** Reports what watchers missed in a restore. `watched` has the revision of each watched map in the `old` state. */
  #catchUp(observer: MapObserver, old: EntriesByMap, watched: ReadonlyMap<string, number>): void {
    for (const [map, revision] of watched) {
      const only = (maps: EntriesByMap): EntriesByMap => new Map([[map, maps.get(map) ?? new Map()]])
      const differences = differencesOf(only(old), only(this.#maps))
      // rule: watch-replays-history
      const missed = this.#history.ofMapAfter(map, revision)
      if (missed !== undefined && /* rule: history-must-match-state */ accountsFor(missed, old, differences)) {
        for (const change of missed) observer.changed(change)
      } else {
        observer.skipped(map, differences, this.#isTimed && missed === undefined ? revision : 0, this.revisionOf(map))
      }
    }
  }
}

/** The size of an entry as the size limit counts it; 0 for an absent entry. */
function sizeOf(map: string, key: string, entry: Pick<VersionedValue, 'value'> | undefined): number {
  return entry === undefined ? 0 : ITEM_BYTES + utf8Length(map) + utf8Length(key) + entry.value.length
}

function withSize({ revision, map, key, before, after }: SavedHistory['changes'][number]): StoredChange {
  return { revision, map, key, before, after, bytes: sizeOf(map, key, before) + sizeOf(map, key, after) }
}

/** Returns a deadline, capped because a snapshot can hold only safe integers. */
function deadlineOf(start: number, ttlMs: number): number {
  return Math.min(start + ttlMs * MICROS_PER_MS, Number.MAX_SAFE_INTEGER)
}

function isUndated({ ttlMs, expiresAt }: SharedEntry): boolean {
  return ttlMs !== 0 && expiresAt === 0
}

function isSameEntry(a: SharedEntry, b: SharedEntry): boolean {
  const hasSameLifetime = a.ttlMs === b.ttlMs && a.expiresAt === b.expiresAt && a.isEphemeral === b.isEphemeral
  return hasSameLifetime && a.owner.nodeId === b.owner.nodeId && a.owner.pid === b.owner.pid && isSameWrite(a, b)
}

function checkDistinctKeys(writes: readonly MapWrite[]): void {
  if (new Set(writes.map(({ key }) => key)).size < writes.length) throw new RangeError('a key is written twice')
}
