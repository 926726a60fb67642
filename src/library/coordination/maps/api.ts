// The API of replicated maps. It checks arguments and converts values. A write submits a command to the state machine
// (state.ts); a read waits until this node's copy is up to date, and then reads that (service.ts).

// biome-ignore-all lint/complexity/noArguments: a rest parameter would make surplus arguments valid in TypeScript.

import { isDeepStrictEqual } from 'node:util'
import { checkFunction, checkWhole } from '../../core/arguments.js'
import { FeatureKey } from '../../core/context.js'
import type { ClusterHandle } from '../../core/handle.js'
import { STRICT } from '../../core/ignored-input.js'
import { checkOptions, type OptionChecks } from '../../core/options.js'
import { checkSurplusArguments } from '../../core/surplus-arguments.js'
import { checkName, type ValueFormat, type ValueOptions, valueFormatOf } from '../../core/values.js'
import { unlessAborted } from '../../core/wait-options.js'
import { transactCommand } from './commands.js'
import { decodeMapValue } from './decoding.js'
import type { VersionedValue } from './history.js'
import {
  checkedTransaction,
  ENTRY_CHECKS,
  type EntryOptions,
  INCREMENT_CHECKS,
  type IncrementOptions,
  type MapTransaction,
  type MapWatchOptions,
  PAGE_CHECKS,
  type PageOptions,
  READ_CHECKS,
  type ReadOptions,
  WATCH_CHECKS,
} from './options.js'
import { type FoundEntry, findMapEntry, hasMapEntry, readPage } from './reads.js'
import { MapService } from './service.js'
import type { KeyedValue, MapTracking } from './watchers.js'

const MAPS = new FeatureKey<MapService>()

export type { ReadOptions }
export { MapService }

export interface EntryInfo<Value> {
  readonly value: Value
  /** The revision of the entry's last write. Transaction conditions compare against it. */
  readonly version: number
  /** The remaining time to live; undefined without an expiry. */
  readonly ttlMs: number | undefined
  readonly ephemeral: boolean
}

export interface MapPage<Value> {
  /** The entries of the page, in key order. */
  readonly entries: ReadonlyMap<string, Value>
  /** Pass this as `after` to get the next page. Undefined on the last page. */
  readonly next: string | undefined
}

export interface TransactionResult {
  /** False if a condition did not hold. Then nothing was written. */
  readonly succeeded: boolean
  /** The resulting version of each key that the transaction names; 0 if there is no entry. */
  readonly versions: ReadonlyMap<string, number>
}

export function mapServiceOf(cluster: ClusterHandle): MapService {
  return cluster.context.feature(MAPS, () => new MapService(cluster, 'maps'))
}

export function openMap<Value>(cluster: ClusterHandle, name: string, options?: ValueOptions): SharedMap<Value> {
  return new SharedMap(mapServiceOf(cluster), name, valueFormatOf<Value>(name, options, 'map', cluster.context))
}

export class SharedMap<Value> {
  readonly name: string
  readonly #maps: MapService
  readonly #format: ValueFormat<Value>

  /** Use `cluster.map()` to create an instance. */
  constructor(maps: MapService, name: string, format: ValueFormat<Value>) {
    this.name = name
    this.#maps = maps
    this.#format = format
  }

  /** Resolves with the value of a key, or with undefined if there is no such entry. */
  async get(key: string, options: ReadOptions = {}): Promise<Value | undefined> {
    checkSurplusArguments('map.get', arguments, ['key', 'options'], this.#maps.strictness)
    return this.#valueOf(key, await this.#find('map.get', key, options))
  }

  async has(key: string, options: ReadOptions = {}): Promise<boolean> {
    checkSurplusArguments('map.has', arguments, ['key', 'options'], this.#maps.strictness)
    checkName('key', key)
    this.#check('map.has', options, READ_CHECKS)
    return hasMapEntry(this.#maps, this.name, key, options.local === true)
  }

  /** The value with its version and its remaining time to live. Undefined if there is no such entry. */
  async getEntry(key: string, options: ReadOptions = {}): Promise<EntryInfo<Value> | undefined> {
    checkSurplusArguments('map.getEntry', arguments, ['key', 'options'], STRICT)
    const entry = await this.#find('map.getEntry', key, options)
    this.#maps.checkLevel('getEntry')
    if (entry === undefined) return undefined
    const { value, version, ttlMs, ephemeral } = entry
    return { value: this.#decode(key, value), version, ttlMs, ephemeral }
  }

  /** All entries with that key prefix, in the order in which they were first set. */
  async entries(prefix = '', options: ReadOptions = {}): Promise<ReadonlyMap<string, Value>> {
    checkSurplusArguments('map.entries', arguments, ['prefix', 'options'], this.#maps.strictness)
    checkName('prefix', prefix)
    this.#check('map.entries', options, READ_CHECKS)
    return this.#valuesOf(await this.#maps.entries(this.name, prefix, options.local === true))
  }

  /** The next entries with a key prefix, in key order. Each page is a separate read. */
  async page(options: PageOptions = {}): Promise<MapPage<Value>> {
    checkSurplusArguments('map.page', arguments, ['options'], STRICT)
    this.#check('map.page', options, PAGE_CHECKS)
    const { entries, next } = await readPage(this.#maps, this.name, options)
    return { entries: this.#valuesOf(entries), next }
  }

  /** Creates or replaces an entry, including its expiry. Resolves when the change is committed. */
  async set(key: string, value: Value, options: EntryOptions = {}): Promise<void> {
    checkSurplusArguments('map.set', arguments, ['key', 'value', 'options'], this.#maps.strictness)
    checkName('key', key)
    this.#check('map.set', options, ENTRY_CHECKS)
    await this.#maps.set(this.name, key, this.#format.encode(value), options)
  }

  /** Deletes an entry. Resolves with true if it existed. */
  async delete(key: string): Promise<boolean> {
    checkSurplusArguments(
      'map.delete',
      arguments,
      ['key'],
      this.#maps.strictness,
      'For a conditional delete, use transaction or compareAndSet.',
    )
    checkName('key', key)
    return this.#maps.change(this.name, key, undefined, 'any')
  }

  /** Deletes all entries. */
  async clear(): Promise<void> {
    checkSurplusArguments(
      'map.clear',
      arguments,
      [],
      this.#maps.strictness,
      'It deletes all entries, whatever their prefix.',
    )
    return this.#maps.clear(this.name)
  }

  /**
   * Adds an integer to the value in one step, and resolves with the sum. A missing entry counts as 0. Rejects without a
   * change if the value or the sum is not a safe integer.
   */
  async increment(key: string, by = 1, options: IncrementOptions = {}): Promise<number> {
    checkSurplusArguments('map.increment', arguments, ['key', 'by', 'options'], STRICT)
    checkName('key', key)
    checkWhole('by', by, Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER)
    this.#check('map.increment', options, INCREMENT_CHECKS)
    return this.#maps.increment(this.name, key, by, options.ttlMs)
  }

  /** Applies all writes in one step if all conditions hold, and otherwise none. */
  async transaction(transaction: MapTransaction<Value>): Promise<TransactionResult> {
    checkSurplusArguments('map.transaction', arguments, ['transaction'], STRICT)
    const { conditions, writes } = checkedTransaction(transaction, this.#format)
    const answer = await this.#maps.submitTimed('transaction', transactCommand(this.name, conditions, writes))
    return { succeeded: answer.isDone, versions: answer.versions! }
  }

  /**
   * Atomically sets the entry to `value` if its current value equals `expected`, and resolves with true if it did. In
   * both arguments, undefined means no entry. The entry keeps its expiry unless an option changes it.
   */
  async compareAndSet(
    key: string,
    expected: Value | undefined,
    value: Value | undefined,
    options: EntryOptions = {},
  ): Promise<boolean> {
    checkSurplusArguments(
      'map.compareAndSet',
      arguments,
      ['key', 'expected', 'value', 'options'],
      this.#maps.strictness,
    )
    checkName('key', key)
    this.#check('map.compareAndSet', options, ENTRY_CHECKS)
    // Round-trip the expected value through the value format, so that it compares equal to a stored one.
    const seen = expected === undefined ? undefined : this.#format.decode(this.#format.encode(expected))
    const decision = { value: this.#bytesOf(value) }
    const isExpected = (entry: VersionedValue | undefined): boolean =>
      isDeepStrictEqual(this.#valueOf(key, entry), seen)
    return this.#maps.modify(this.name, key, entry => (isExpected(entry) ? decision : undefined), options)
  }

  /**
   * Atomically replaces a value with the result of `next`, and resolves with the new value. `next` gets undefined if
   * there is no entry, and deletes the entry by returning undefined. It is called again after a concurrent write. The
   * entry keeps its expiry unless an option changes it.
   */
  async update(
    key: string,
    next: (value: Value | undefined) => Value | undefined,
    options: EntryOptions = {},
  ): Promise<Value | undefined> {
    checkSurplusArguments('map.update', arguments, ['key', 'next', 'options'], this.#maps.strictness)
    checkName('key', key)
    checkFunction('next', next)
    this.#check('map.update', options, ENTRY_CHECKS)
    let value: Value | undefined
    const decide = (entry: VersionedValue | undefined): { value: Uint8Array | undefined } => {
      value = next(this.#valueOf(key, entry))
      return { value: this.#bytesOf(value) }
    }
    await this.#maps.modify(this.name, key, decide, options)
    return value
  }

  /**
   * Watches a key prefix: returns the current entries, then every change in order. If changes are missing, a watch with
   * `afterRevision` fails with a RevisionUnavailableError; one without it marks the following changes as a resync.
   */
  async watch(prefix = '', options: MapWatchOptions = {}): Promise<MapTracking<Value>> {
    checkSurplusArguments('map.watch', arguments, ['prefix', 'options'], this.#maps.strictness)
    checkName('prefix', prefix)
    this.#check('map.watch', options, WATCH_CHECKS)
    const afterRevision = options.afterRevision ?? undefined
    const signal = options.signal ?? undefined
    const requireQuorum = options.requireQuorum === true
    signal?.throwIfAborted()
    const opening = this.#maps.watch({
      map: this.name,
      prefix,
      afterRevision,
      format: this.#format,
      onUnreadable: this.#maps.warnOfUnreadable,
      requireQuorum,
      signal,
    })
    return signal === undefined ? opening : unlessAborted(signal, opening)
  }

  #find(call: string, key: string, options: ReadOptions): Promise<FoundEntry | undefined> {
    checkName('key', key)
    this.#check(call, options, READ_CHECKS)
    return findMapEntry(this.#maps, this.name, key, options.local === true)
  }

  #check<Options extends object>(call: string, options: Options, checks: OptionChecks<NoInfer<Options>>): void {
    checkOptions(options, checks, call, this.#maps.strictness)
  }

  #valuesOf(entries: readonly KeyedValue[]): ReadonlyMap<string, Value> {
    const values = new Map<string, Value>()
    for (const { key, value } of entries) values.set(key, this.#decode(key, value))
    return values
  }

  #bytesOf(value: Value | undefined): Uint8Array | undefined {
    return value === undefined ? undefined : this.#format.encode(value)
  }

  #valueOf(key: string, entry: VersionedValue | undefined): Value | undefined {
    return entry === undefined ? undefined : this.#decode(key, entry.value)
  }

  #decode(key: string, bytes: Uint8Array): Value {
    return decodeMapValue(this.#format, this.name, key, bytes)
  }
}
