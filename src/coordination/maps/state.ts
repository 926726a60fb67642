// The replicated state machine of maps from string keys to opaque bytes. Inputs are commands in log order, the service
// time and departed owners; outputs are results and every change of an entry. Each write gets a version above all
// earlier ones, which clients use for compare-and-set. The state machine reads no local clock.
//
// From feature level 4 on, deletes take their numbers from the same counter, so every change has a revision. Entries
// then expire at a service time, and the latest changes are kept (history.ts).
//
// docs/internals/architecture.md explains how to add an operation.

import { CsError } from '../../base/cs-errors.js'
import { type RestoreSteps, restoreAtOnce, type SnapshotInput } from '../../connection/codecs/snapshot-input.js'
import { bytesOf, type SnapshotView } from '../../connection/codecs/snapshot-view.js'
import { ClusterError, withFate } from '../../connection/core/errors.js'
import { hasRule, RULE_LEVELS } from '../../replication/consensus/feature-rules.js'
import { type Owner, ownerKey, type Stake } from '../claims/tickets.js'
import { STATE_BYTES_MAX, stateSizeOf } from '../quota/size-limit.js'
import { entryWork } from '../state-machine/entry-work.js'
import { CatchUpReport, type ChangeReport, copiedValue } from './catch-up.js'
import {
  decodeMapCommand,
  INTERNAL_MAPS,
  isBulkDelete,
  isExpireCommand,
  isUnknownMapCommand,
  type MapCommand,
  MapFlag,
  type MapWrite,
  writeKindOf,
  writesPersistentEntry,
} from './commands.js'
import { copiedEntry, entryBytes, entryDeadline, mapBytes, type PlacedEntry, type SharedEntry } from './entry-record.js'
import { EntryStore } from './entry-store.js'
import { ChangeHistory, HISTORY_BYTES_MAX, HISTORY_CHANGES_MAX, type StoredChange } from './history.js'
import { deleteOfMap, deleteOfPrefix, type MassDelete, OwnerDelete, recordMassDeletes } from './mass-delete.js'
import { decodeMaps, openMapsSnapshot } from './snapshot.js'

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

/** Requests background work: for a new entry with a TTL, or after a change of many entries. */
export type MapOutput = (entry?: SharedEntry) => void

/** It gets the changes of each watched map in order, and may keep their values. */
export interface MapObserver {
  /** The names of the watched maps. */
  readonly maps: ReadonlySet<string>
  watches(map: string): boolean
  changed(change: StoredChange): void
  changedMany(map: string, report: ChangeReport): void
}

export interface MapTableOptions {
  readonly observer?: MapObserver
  /** The number of changes in the history. All replicas of a service must have the same. */
  readonly historyChanges?: number
  /** This host's monotonic clock. It only orders the index of entries without a deadline, and affects no result. */
  readonly localMs?: () => number
}

const MICROS_PER_MS = 1000
/** A write frees this many times its own size of deleted entries, so writers cannot outrun the background work. */
const TIDY_FACTOR = 2
/** The deletion of a departed owner's ephemeral entries first skips fewer than this many revisions; see `left`. */
const DEPARTURE_SPREAD = 997

export class MapTable {
  readonly isBookkeeping = isExpireCommand
  readonly isUnknownAt = isUnknownMapCommand
  readonly stored = {
    bytes: 0,
    growthOf: (command: Uint8Array): number => this.#growthOf(command),
    overhead: stateSizeOf(
      () => this.#store.overheadBytes,
      bytes => {
        const command = decodeMapCommand(bytes, this.#isTimed)
        return 'map' in command && this.#store.mapNamed(command.map) === undefined ? mapBytes(command.map) : 0
      },
    ),
    kindOf: writeKindOf,
    persistent: {
      isWrittenBy: (command: Uint8Array): boolean =>
        writesPersistentEntry(command, (map, key) => this.#store.find(map, key)?.isEphemeral),
      isEmpty: (): boolean => this.#persistentCount <= 0,
    },
    historyBytes: (): number => this.#history.bytes,
    limitHistory: (bytesMax: number): void => {
      this.#historyBytesMax = bytesMax
      this.#history.limit(bytesMax)
    },
  }
  readonly #wake: MapOutput
  readonly #options: MapTableOptions
  #store: EntryStore
  /** It may lack the deletes of the last clear. Use `#history`. */
  #recorded: ChangeHistory
  #historyBytesMax = HISTORY_BYTES_MAX
  #version = 0
  #isTimed = false
  #clearsPrefixes = false
  /** The service time of the last command; 0 if there is none. */
  #time = 0

  constructor(wake: MapOutput, options: MapTableOptions = {}) {
    this.#wake = wake
    this.#options = options
    this.#store = this.#newStore()
    this.#recorded = this.#newHistory()
  }

  /** Every change uses it before it touches the store, so a clear can leave its deletes to the background. */
  get #history(): ChangeHistory {
    // rule: history-waits-for-clear
    this.#store.finishReading()
    return this.#recorded
  }

  #newStore(): EntryStore {
    return new EntryStore(this.#options.localMs ?? (() => 0))
  }

  #newHistory(): ChangeHistory {
    return new ChangeHistory(this.#options.historyChanges ?? HISTORY_CHANGES_MAX)
  }

  /** For reads and background work. A restore replaces it. */
  get store(): EntryStore {
    return this.#store
  }

  get names(): readonly string[] {
    return [...this.#store.names()]
  }

  /** The state may change during the iteration. */
  *sizes(): Generator<{ readonly name: string; readonly entries: number }, void> {
    for (const name of this.#store.names()) yield { name, entries: this.entries(name).size }
  }

  /** The number of entries in all maps. */
  get size(): number {
    return this.#store.totals.count
  }

  /** The number of the user's entries that are not ephemeral. */
  get #persistentCount(): number {
    const store = this.#store
    const ephemeral = store.owners.all.map(owner => store.owners.totalsOf(owner)!.count)
    const internal = INTERNAL_MAPS.map(name => store.mapNamed(name)?.totals.count ?? 0)
    return [...ephemeral, ...internal].reduce((rest, count) => rest - count, this.size)
  }

  /** The revision of the last change; 0 at feature level 1. */
  get revision(): number {
    return this.#isTimed ? this.#version : 0
  }

  /** True if entries from before feature level 4 wait for a command to give them their deadlines. */
  get lacksDeadlines(): boolean {
    return this.#isTimed && this.#store.mayLackDeadlines
  }

  /**
   * A map's entries in insertion order. Like `find`, it returns copies, and includes expired entries not yet deleted.
   */
  entries(map: string): { readonly size: number; values(prefix?: string): readonly SharedEntry[] } {
    const values = (prefix = ''): readonly SharedEntry[] => {
      const view = this.#store.openMap(map, { prefix, first: prefix })
      const entries: PlacedEntry[] = []
      for (const entry of prefix === '' ? view.inOrder() : view.byKey())
        if (entry) this.#store.copies.append(entries, entry)
      view.close()
      return entries.sort((a, b) => a.position - b.position)
    }
    return { size: this.#store.mapNamed(map)?.totals.count ?? 0, values }
  }

  find(map: string, key: string): SharedEntry | undefined {
    const entry = this.#store.find(map, key)
    return entry && copiedEntry(entry)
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

  get historyTurnover(): number {
    return this.#history.turnover
  }

  /** The changes of a map after that revision. Undefined if the history does not have all of them. */
  changesAfter(map: string, revision: number, prefix?: string): readonly StoredChange[] | undefined {
    return this.#history.ofMapAfter(map, revision, prefix)
  }

  changeBytesAfter(map: string, revision: number, prefix: string): number {
    return this.#history.bytesAfter(map, revision, prefix)
  }

  featureLevelChanged(level: number): void {
    const isTimed = hasRule(level, 'mapRevisions')
    // rule: history-begins-at-switch
    if (isTimed && !this.#history.has(this.#version)) this.#history.reset(this.#version)
    this.#isTimed = isTimed
    this.#clearsPrefixes = hasRule(level, 'prefixClears')
    if (!isTimed) this.#time = 0
  }

  advance(timeMicros: number): void {
    this.#time = timeMicros
  }

  /** Throws a RangeError for a malformed command, on every replica alike and without changing the state. */
  apply(bytes: Uint8Array, owner: Owner): MapAnswer {
    const command = decodeMapCommand(bytes, this.#isTimed)
    // A replica of the previous release throws at this point too, because it does not know the command.
    // rule: prefix-clears-begin-at-switch
    if (command.kind === 'clearPrefix' && !this.#clearsPrefixes) throw prefixClearRefusal()
    if (this.#store.mayLackDeadlines && this.#time > 0) {
      this.#store.addDeadlines(this.#version, this.#time)
      this.#wake()
    }
    switch (command.kind) {
      case 'change':
        return this.#change(command, owner)
      case 'clear':
      case 'clearPrefix':
        return this.#clear(command)
      case 'expire':
        return this.#expire(command)
      case 'transact':
        return this.#transact(command, owner)
      case 'increment':
        return this.#increment(command, owner)
    }
  }

  stakeOf(owner: Owner): Stake {
    return this.#store.owners.totalsOf(owner) === undefined ? 'none' : 'kept'
  }

  /** Deletes the ephemeral entries of owners that have left. */
  left(owners: readonly Owner[]): void {
    const deletes = [...new Map(owners.map(owner => [ownerKey(owner), owner])).values()].flatMap(owner => {
      const totals = this.#store.owners.totalsOf(owner)
      return totals === undefined ? [] : new OwnerDelete(this.#store, owner, totals)
    })
    if (deletes.length === 0) return
    // A departure has no timestamp. Skip some revisions, so that two sides of a partition are unlikely to assign the
    // same ones.
    if (this.#isTimed) this.#version += deletes[0]!.firstVersion % DEPARTURE_SPREAD
    // rule: delete-ephemeral-entries
    this.#deleteMany(deletes, 0, 'now')
  }

  prepareRestore(floorMicros: number): void {
    // rule: restore-drops-ephemeral
    this.left(this.#store.owners.all)
    // rule: restore-raises-versions
    this.#version = Math.max(this.#version, floorMicros)
    // rule: restore-drops-history
    this.#history.reset(this.#version)
  }

  // Commands.

  #change(request: MapCommand<'change'>, owner: Owner): MapAnswer {
    const { flags, map, key, expected, clock } = request
    const before = this.#current(map, key)
    const version = before?.version ?? 0
    // rule: compare-version
    if ((flags & MapFlag.EXPECTED) !== 0 && expected !== version) return { isDone: false, version }
    if ((flags & MapFlag.DELETE) === 0) {
      // The other flags have no meaning in this command.
      const write = { flags: flags & MapFlag.EPHEMERAL, key, ttlMs: request.ttlMs, value: request.value }
      return { isDone: true, version: this.#write(map, write, before, owner, this.#time || clock) }
    }
    if (before === undefined) return { isDone: false, version: 0 }
    this.#delete(before)
    return { isDone: true, version: 0 }
  }

  #transact({ map, conditions, writes }: MapCommand<'transact'>, owner: Owner): MapAnswer {
    checkDistinctKeys(writes)
    const versionOf = (key: string): number => this.#current(map, key)?.version ?? 0
    // rule: transaction-checks-versions
    const isDone = conditions.every(({ key, version }) => versionOf(key) === version)
    for (const write of isDone ? writes : []) {
      const before = this.#current(map, write.key)
      if ((write.flags & MapFlag.DELETE) === 0) this.#write(map, write, before, owner, this.#time)
      else if (before !== undefined) this.#delete(before)
    }
    const versions = new Map([...conditions, ...writes].map(({ key }) => [key, versionOf(key)]))
    return { isDone, version: 0, versions }
  }

  #increment({ map, key, isNegative, amount, ttlMs }: MapCommand<'increment'>, owner: Owner): MapAnswer {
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

  #clear(command: MapCommand<'clear' | 'clearPrefix'>): MapAnswer {
    const store = this.#store
    const map = store.mapNamed(command.map)
    const found =
      map && (command.kind === 'clear' ? deleteOfMap(store, map) : deleteOfPrefix(store, map, command.prefix))
    if (found !== undefined) this.#deleteMany([found], this.#time, 'later')
    return { isDone: found !== undefined, version: 0 }
  }

  #expire({ entries }: MapCommand<'expire'>): MapAnswer {
    const { size } = this
    for (const { map, key, version } of entries) {
      const entry = this.#store.find(map, key)
      if (entry?.version === version) this.#delete(entry)
    }
    return { isDone: this.size < size, version: 0 }
  }

  /** `records` says when the deletes enter the history. */
  #deleteMany(deletes: readonly MassDelete[], time: number, records: 'now' | 'later'): void {
    const { observer } = this.#options
    const isTimed = this.#isTimed
    for (const { totals } of deletes) this.stored.bytes -= totals.bytes
    if (isTimed) this.#version = Math.max(this.#version, time - 1)
    const recording = isTimed && recordMassDeletes(this.#history, deletes, this.#version + 1, this.#freeBytes)
    if (recording && records === 'now') Array.from(recording)
    for (const each of deletes) {
      const first = this.#version + 1
      for (const map of each.maps) {
        if (observer?.watches(map))
          observer.changedMany(
            map,
            each.report(map, rank => (isTimed ? first + rank : 0)),
          )
      }
      if (isTimed) this.#version += each.totals.count
      each.apply(this.#version)
    }
    if (recording && records === 'later') this.#store.readLater(recording)
    this.#wake()
  }

  /** Returns the live entry for a key. An expired entry is deleted first. */
  #current(map: string, key: string): PlacedEntry | undefined {
    const entry = this.#store.find(map, key)
    if (entry === undefined || !(/* rule: commands-see-no-expired-entry */ this.hasExpired(entry))) return entry
    this.#delete(entry)
    return undefined
  }

  /** An upper bound on the bytes that a command adds. It ignores the service time, which may not have advanced yet. */
  #growthOf(bytes: Uint8Array): number {
    const command = decodeMapCommand(bytes, this.#isTimed)
    if (isBulkDelete(command)) return 0
    const { map } = command
    const mayHave = (key: string, version: number): boolean => {
      const entry = this.#store.find(map, key)
      return version === (entry?.version ?? 0) || (version === 0 && entry?.expiresAt !== 0)
    }
    const growthOf = ({ flags, key, value }: MapWrite): number =>
      ((flags & MapFlag.DELETE) === 0 ? entryBytes(map, key, { value }) : 0) -
      entryBytes(map, key, this.#store.find(map, key))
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

  /** Returns the new version. */
  #write(map: string, write: MapWrite, before: PlacedEntry | undefined, sender: Owner, time: number): number {
    const { flags, key, value } = write
    // Versions follow the time of day, so they keep increasing even after all nodes have lost their state.
    const version = Math.max(this.#version + 1, time)
    this.#version = version
    let { ttlMs } = write
    let expiresAt = ttlMs === 0 || this.#time === 0 ? 0 : entryDeadline(this.#time, ttlMs)
    // rule: write-keeps-expiry
    if ((flags & MapFlag.KEEP_TTL) !== 0 && before !== undefined) {
      expiresAt = before.expiresAt
      ttlMs = expiresAt === 0 ? before.ttlMs : Math.ceil((expiresAt - this.#time) / MICROS_PER_MS)
    }
    // rule: write-keeps-owner
    const keepsOwner = (flags & MapFlag.KEEP_OWNER) !== 0 && before?.isEphemeral === true
    const owner = keepsOwner ? before!.owner : sender
    const isEphemeral = keepsOwner || (flags & MapFlag.EPHEMERAL) !== 0
    // The history retains the name, so equal ones share a string.
    const name = this.#store.mapNamed(map)?.name ?? map
    const after = { map: name, key, value, version, owner, isEphemeral, ttlMs, expiresAt }
    this.#record(name, key, before, after)
    this.#store.put(after, before)
    this.#store.tidy(TIDY_FACTOR * entryWork(after))
    if (ttlMs !== 0) this.#wake(after)
    return version
  }

  #delete(entry: PlacedEntry): void {
    // rule: deletes-have-revisions
    if (this.#isTimed) this.#version = Math.max(this.#version + 1, this.#time)
    this.#record(entry.map, entry.key, entry, undefined)
    this.#store.delete(entry)
  }

  /** Precedes the change of the store, which overwrites the value of `before`. */
  #record(map: string, key: string, before: PlacedEntry | undefined, after: SharedEntry | undefined): void {
    const { revision } = this
    const { observer } = this.#options
    this.stored.bytes += entryBytes(map, key, after) - entryBytes(map, key, before)
    if (this.#isTimed) this.#history.add({ revision, map, key, before, after }, this.#freeBytes)
    if (observer?.watches(map))
      observer.changed({ revision, map, key, before: copiedValue(before), after: copiedValue(after) })
  }

  /** The history shrinks as the data grows, so that both together stay within the size limit. */
  get #freeBytes(): number {
    return /* rule: history-within-size-limit */ STATE_BYTES_MAX - this.stored.bytes
  }

  // Snapshots.

  openSnapshot(): SnapshotView {
    return openMapsSnapshot(this.#version, this.#store, this.#isTimed ? this.#history : undefined)
  }

  /** Omits the history, which has deleted values. A restore starts a new one anyway. */
  openBackup(): SnapshotView {
    const history = this.#newHistory()
    history.reset(this.#version)
    return openMapsSnapshot(this.#version, this.#store, this.#isTimed ? history : undefined)
  }

  snapshot(): Uint8Array {
    return bytesOf(this.openSnapshot())
  }

  /** Replaces the whole state. Watchers get the changes in between if possible, and otherwise the differences. */
  *restoreInSteps(input: SnapshotInput): RestoreSteps {
    const store = this.#newStore()
    const history = this.#newHistory()
    const lastVersion = yield* decodeMaps(input, store, history)
    return () => {
      const old = this.#store
      const { observer } = this.#options
      const watched = this.#revisionsOf(observer?.maps ?? [])
      this.#version = lastVersion
      this.#store = store
      this.#recorded = history
      this.stored.bytes = store.totals.bytes
      if (observer !== undefined) this.#catchUp(observer, old, watched)
      history.limit(this.#historyBytesMax)
      this.#wake()
    }
  }

  restore(snapshot: Uint8Array): void {
    restoreAtOnce(snapshot, input => this.restoreInSteps(input))
  }

  /** Reports the changes since `earlier`, a table that has stopped receiving commands, as `restore` would. */
  reportSince(earlier: MapTable, observer: MapObserver): void {
    this.#catchUp(observer, earlier.#store, earlier.#revisionsOf(observer.maps))
  }

  #revisionsOf(maps: Iterable<string>): ReadonlyMap<string, number> {
    return new Map(Array.from(maps, map => [map, this.#isTimed ? this.revisionOf(map) : this.#version]))
  }

  /** Reports what watchers missed in a restore. `watched` has the revision of each watched map in the `old` state. */
  #catchUp(observer: MapObserver, old: EntryStore, watched: ReadonlyMap<string, number>): void {
    for (const [map, revision] of watched) {
      // rule: watch-replays-history
      const changes = this.#history.ofMapAfter(map, revision)
      const fromRevision = this.#isTimed && changes === undefined ? revision : 0
      const missed = { map, changes, fromRevision, toRevision: this.revisionOf(map) }
      observer.changedMany(map, new CatchUpReport(old, this.#store, missed))
    }
  }
}

function prefixClearRefusal(): Error {
  const fact = `clearing a prefix needs feature level ${RULE_LEVELS.prefixClears}, which the maps do not have yet`
  const advice = 'upgrade all nodes, and see corosync-services --versions'
  return withFate(new ClusterError(CsError.NOT_SUPPORTED, `${fact}; ${advice}`), 'no')
}

function checkDistinctKeys(writes: readonly MapWrite[]): void {
  if (new Set(writes.map(({ key }) => key)).size < writes.length) throw new RangeError('a key is written twice')
}

// The value of a counter: a safe integer as decimal text, which is also its JSON. In and out: numbers and bytes.

/** The length of -9007199254740991. */
const COUNTER_BYTES_MAX = 17
const INTEGER = /^(0|-?[1-9]\d*)$/

/** Returns the counter's value, or undefined if the bytes are not a safe integer in decimal. */
function decodeCounter(bytes: Uint8Array): number | undefined {
  if (bytes.length > COUNTER_BYTES_MAX) return undefined
  let text = ''
  for (let i = 0; i < bytes.length; i++) text += String.fromCharCode(bytes[i]!)
  const count = Number(text)
  return INTEGER.test(text) && Number.isSafeInteger(count) ? count : undefined
}

function encodeCounter(count: number): Uint8Array {
  const text = String(count)
  const bytes = new Uint8Array(text.length)
  for (let i = 0; i < text.length; i++) bytes[i] = text.charCodeAt(i)
  return bytes
}
