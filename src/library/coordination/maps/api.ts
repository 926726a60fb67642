// The API of replicated maps. state.ts is the state machine that holds the entries. A write submits a command to it; a
// read waits until the local copy is up to date, and then reads that.

import { isDeepStrictEqual } from 'node:util'
import { checkBoolean, checkFunction } from '../../core/arguments.js'
import { EventStream, type Tracking } from '../../core/event-stream.js'
import type { ClusterHandle } from '../../core/handle.js'
import { includesMember } from '../../core/members.js'
import { checkOptions } from '../../core/options.js'
import { checkName, type ValueFormat, type ValueOptions, valueFormatOf } from '../../core/values.js'
import { checkTime } from '../../core/wait-options.js'
import { clock } from '../backend/clock.js'
import { ExpiryWatch } from '../backend/expiry.js'
import { ServiceReplica } from '../backend/service-replica.js'
import type { Owner } from '../state/tickets.js'
import {
  changeCommand,
  clearCommand,
  type Expected,
  expireEntriesCommand,
  MapTable,
  type SharedEntry,
} from './state.js'

export interface EntryOptions {
  /** The entry expires after this time, at most a few seconds late, unless it is set again. */
  readonly ttlMs?: number
  /** The entry is deleted when this process exits or its node is partitioned. */
  readonly ephemeral?: boolean
}

export interface ReadOptions {
  /** Reads the local copy without contacting other nodes. The result may be stale. */
  readonly local?: boolean
}

export interface EntryChange<Value> {
  readonly key: string
  /** Undefined for a deleted entry. */
  readonly value: Value | undefined
  /** Undefined for a new entry. */
  readonly before: Value | undefined
}

/** A stream of changes, and the entries before the first of them. */
export interface MapTracking<Value> extends Tracking<EntryChange<Value>> {
  readonly entries: ReadonlyMap<string, Value>
}

/** The client that set an entry expires it. Others wait this much longer, in case that client is gone. */
const OWNER_FIRST_MS = 1000

interface Watcher {
  readonly map: string
  readonly prefix: string
  readonly notify: (before: SharedEntry | undefined, after: SharedEntry | undefined) => void
  readonly end: (error: Error) => void
}

export function mapServiceOf(cluster: ClusterHandle): MapService {
  return cluster.context.feature('maps', () => new MapService(cluster, 'maps'))
}

export function openMap<Value>(cluster: ClusterHandle, name: string, options?: ValueOptions): SharedMap<Value> {
  return new SharedMap(mapServiceOf(cluster), name, valueFormatOf<Value>(name, options))
}

export class MapService {
  readonly replica: ServiceReplica<MapTable, ReturnType<MapTable['apply']>>
  readonly #expiry: ExpiryWatch<SharedEntry>
  readonly #watchers = new Set<Watcher>()
  /** Pending while the entries that expired during a stop of all nodes are deleted. */
  #purging: Promise<void> | undefined

  constructor(cluster: ClusterHandle, kind: string) {
    this.#expiry = new ExpiryWatch(entries => this.replica.submitIfOpen(expireEntriesCommand(entries)).catch(() => {}))
    this.replica = new ServiceReplica(
      cluster,
      kind,
      () =>
        new MapTable(
          (before, after) => this.#changed(before, after),
          replicas => this.#restarted(replicas),
        ),
      {
        replaced: () => {},
        activeChanged: () => {},
        closed: error => {
          this.#expiry.clear()
          for (const { end } of this.#watchers) end(error)
          this.#watchers.clear()
        },
      },
    )
  }

  /** With `isLocal`, the result may be stale. */
  async table(isLocal = false): Promise<MapTable> {
    if (isLocal) return this.replica.open()
    const table = await this.replica.sync()
    if (this.#purging !== undefined) await this.#purging
    return table
  }

  /** False if the entry is not the expected one. */
  async change(
    map: string,
    key: string,
    value: Uint8Array | undefined,
    expected: Expected,
    { ttlMs, ephemeral }: EntryOptions = {},
  ): Promise<boolean> {
    const isEphemeral = ephemeral === true
    const request = { map, key, value, expected, isEphemeral, ttlMs: ttlMs ?? 0, clock: clock() }
    return (await this.replica.submit(changeCommand(request))).isDone
  }

  async clear(map: string): Promise<void> {
    await this.replica.submit(clearCommand(map))
  }

  watch(watcher: Watcher): void {
    this.#watchers.add(watcher)
  }

  unwatch(watcher: Watcher): void {
    this.#watchers.delete(watcher)
  }

  async #restarted(replicas: readonly Owner[]): Promise<void> {
    // Otherwise the log on disk replays an earlier restart.
    if (!includesMember(replicas, this.replica.self)) return
    // rule: maps-count-downtime
    const purging = this.#expiry.countDowntime(({ version }) => version)
    this.#purging = purging
    await purging
    if (this.#purging === purging) this.#purging = undefined
  }

  #changed(before: SharedEntry | undefined, after: SharedEntry | undefined): void {
    if (before !== undefined) this.#expiry.delete(before)
    if (after !== undefined) this.#expiry.add(after, this.replica.isOwn(after) ? 0 : OWNER_FIRST_MS)
    const { map, key } = (after ?? before)!
    for (const watcher of this.#watchers) {
      if (watcher.map === map && key.startsWith(watcher.prefix)) this.#notify(watcher, before, after)
    }
  }

  /** An exception in a watcher must not reach the state machine, or the replicas would diverge. */
  #notify(watcher: Watcher, before: SharedEntry | undefined, after: SharedEntry | undefined): void {
    try {
      watcher.notify(before, after)
    } catch (error) {
      this.#watchers.delete(watcher)
      watcher.end(error as Error)
    }
  }
}

export class SharedMap<Value> {
  readonly name: string
  readonly #maps: MapService
  readonly #format: ValueFormat<Value>

  /** Created by `map` of a cluster. */
  constructor(maps: MapService, name: string, format: ValueFormat<Value>) {
    this.name = name
    this.#maps = maps
    this.#format = format
  }

  /** Undefined if there is no such entry. */
  async get(key: string, options?: ReadOptions): Promise<Value | undefined> {
    checkName('key', key)
    return this.#valueOf((await this.#read(options)).find(this.name, key))
  }

  async has(key: string, options?: ReadOptions): Promise<boolean> {
    checkName('key', key)
    return (await this.#read(options)).find(this.name, key) !== undefined
  }

  /** All entries with that key prefix, in the order in which they were first set. */
  async entries(prefix = '', options?: ReadOptions): Promise<ReadonlyMap<string, Value>> {
    checkName('prefix', prefix)
    return this.#entriesOf(await this.#read(options), prefix)
  }

  /** Resolves when the change is committed. */
  async set(key: string, value: Value, options: EntryOptions = {}): Promise<void> {
    checkName('key', key)
    checkEntryOptions(options)
    await this.#maps.change(this.name, key, this.#format.encode(value), 'any', options)
  }

  /** True if there was such an entry. */
  async delete(key: string): Promise<boolean> {
    checkName('key', key)
    return this.#maps.change(this.name, key, undefined, 'any')
  }

  /** Deletes all entries. */
  clear(): Promise<void> {
    return this.#maps.clear(this.name)
  }

  /**
   * Changes the entry only if its value is the expected one; undefined stands for no entry, before and after. True if
   * it was. No other change comes in between.
   */
  async compareAndSet(
    key: string,
    expected: Value | undefined,
    value: Value | undefined,
    options: EntryOptions = {},
  ): Promise<boolean> {
    // Compared after a round trip through the value format.
    const seen = expected === undefined ? undefined : this.#format.decode(this.#format.encode(expected))
    const bytes = this.#bytesOf(value)
    return this.#change(key, current => (isDeepStrictEqual(current, seen) ? { bytes } : undefined), options)
  }

  /**
   * Replaces a value by one that follows from it. `next` gets undefined if there is no entry, and may return that to
   * have none. It is called again if another change comes in between. Resolves with the new value.
   */
  async update(
    key: string,
    next: (value: Value | undefined) => Value | undefined,
    options: EntryOptions = {},
  ): Promise<Value | undefined> {
    checkFunction('next', next)
    let value: Value | undefined
    const decide = (current: Value | undefined) => {
      value = next(current)
      return { bytes: this.#bytesOf(value) }
    }
    await this.#change(key, decide, options)
    return value
  }

  /** The entries with that key prefix, and then every change. */
  async watch(prefix = ''): Promise<MapTracking<Value>> {
    checkName('prefix', prefix)
    const entries = this.#entriesOf(await this.#maps.table(), prefix)
    const stream = new EventStream<EntryChange<Value>>(`the map '${this.name}'`, async () =>
      this.#maps.unwatch(watcher),
    )
    const watcher: Watcher = {
      map: this.name,
      prefix,
      notify: (before, after) => {
        const { key } = (after ?? before)!
        const bytes = (after?.value.length ?? 0) + (before?.value.length ?? 0)
        stream.push({ key, value: this.#valueOf(after), before: this.#valueOf(before) }, bytes)
      },
      end: error => stream.end(error),
    }
    this.#maps.watch(watcher)
    return Object.assign(stream, { entries })
  }

  /** A compare-and-set loop. `decide` returns undefined to leave the entry unchanged. */
  async #change(
    key: string,
    decide: (current: Value | undefined) => { readonly bytes: Uint8Array | undefined } | undefined,
    options: EntryOptions,
  ): Promise<boolean> {
    checkName('key', key)
    checkEntryOptions(options)
    const table = await this.#maps.table()
    for (;;) {
      const entry = table.find(this.name, key)
      const decision = decide(this.#valueOf(entry))
      if (decision === undefined) return false
      const { bytes } = decision
      if (entry === undefined && bytes === undefined) return true
      // After a conflict, the local copy already has the newer entry.
      if (await this.#maps.change(this.name, key, bytes, entry?.version ?? 0, options)) return true
    }
  }

  #read(options: ReadOptions = {}): Promise<MapTable> {
    checkOptions(options, { local: checkBoolean })
    return this.#maps.table(options.local === true)
  }

  #entriesOf(table: MapTable, prefix: string): ReadonlyMap<string, Value> {
    const entries = new Map<string, Value>()
    for (const [key, { value }] of table.entries(this.name)) {
      if (key.startsWith(prefix)) entries.set(key, this.#format.decode(value))
    }
    return entries
  }

  #bytesOf(value: Value | undefined): Uint8Array | undefined {
    return value === undefined ? undefined : this.#format.encode(value)
  }

  #valueOf(entry: SharedEntry | undefined): Value | undefined {
    return entry === undefined ? undefined : this.#format.decode(entry.value)
  }
}

function checkEntryOptions(options: EntryOptions): void {
  checkOptions(options, { ttlMs: checkTime, ephemeral: checkBoolean })
}
