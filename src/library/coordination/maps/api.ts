// The API of replicated maps. It checks arguments and converts values. store.ts lists the reads that it makes, and
// writes.ts the writes.

// biome-ignore-all lint/complexity/noArguments: a rest parameter would make surplus arguments valid in TypeScript.

import { ArgumentError, checkFunction, checkWhole } from '../../core/validation/arguments.js'
import { CALL_CHECKS, type CallOptions, trailingSignal } from '../../core/validation/call-options.js'
import { STRICT } from '../../core/validation/ignored-input.js'
import { checkOptions, type OptionChecks } from '../../core/validation/options.js'
import { isSameValue } from '../../core/validation/same-value.js'
import { checkSurplusArguments } from '../../core/validation/surplus-arguments.js'
import { checkName, type ValueFormat } from '../../core/validation/values.js'
import { unlessAborted } from '../../core/validation/wait-options.js'
import { decodeMapValue } from './decoding.js'
import { visitEntries } from './entry-steps.js'
import type { VersionedValue } from './history.js'
import {
  checkedTransaction,
  ENTRY_CHECKS,
  type EntryOptions,
  finiteTtlOf,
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
import type { MapService } from './service.js'
import type { FoundEntry, MapCalls } from './store.js'
import type { DisposableMapTracking, KeyedValue } from './watchers.js'

export type { ReadOptions }

const CHECKS = {
  read: { ...READ_CHECKS, ...CALL_CHECKS },
  page: { ...PAGE_CHECKS, ...CALL_CHECKS },
  entry: { ...ENTRY_CHECKS, ...CALL_CHECKS },
  increment: { ...INCREMENT_CHECKS, ...CALL_CHECKS },
}
/** A version in the JSON of a transaction's stored result, with its punctuation. */
const VERSION_BYTES = 20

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

export class SharedMap<Value> {
  readonly name: string
  readonly #maps: MapService
  readonly #access: MapCalls
  readonly #format: ValueFormat<Value>

  /** Use `cluster.map()` to create an instance. */
  constructor(maps: MapService, name: string, format: ValueFormat<Value>, access: MapCalls = maps.access) {
    this.name = name
    this.#maps = maps
    this.#access = access
    this.#format = format
  }

  /** Resolves with the value of a key, or with undefined if there is no such entry. */
  async get(key: string, options: ReadOptions & CallOptions = {}): Promise<Value | undefined> {
    checkSurplusArguments('map.get', arguments, ['key', 'options'], this.#maps.strictness)
    return this.#valueOf(key, await this.#find('map.get', key, options))
  }

  async has(key: string, options: ReadOptions & CallOptions = {}): Promise<boolean> {
    checkSurplusArguments('map.has', arguments, ['key', 'options'], this.#maps.strictness)
    checkName('key', key)
    const signal = this.#check('map.has', options, CHECKS.read)
    const mayBeStale = this.#mayBeStale(options)
    return this.#access.read(store => store.has(this.name, key, mayBeStale), signal)
  }

  /** The value with its version and its remaining time to live. Undefined if there is no such entry. */
  async getEntry(key: string, options: ReadOptions & CallOptions = {}): Promise<EntryInfo<Value> | undefined> {
    checkSurplusArguments('map.getEntry', arguments, ['key', 'options'], STRICT)
    const entry = await this.#find('map.getEntry', key, options)
    this.#maps.access.checkSupport('mapRevisions', 'getEntry')
    if (entry === undefined) return undefined
    const { value, version, ttlMs, ephemeral } = entry
    return { value: this.#decode(key, value), version, ttlMs, ephemeral }
  }

  /** All entries with that key prefix, in the order in which they were first set. */
  async entries(prefix = '', options: ReadOptions & CallOptions = {}): Promise<ReadonlyMap<string, Value>> {
    checkSurplusArguments('map.entries', arguments, ['prefix', 'options'], this.#maps.strictness)
    checkName('prefix', prefix)
    const signal = this.#check('map.entries', options, CHECKS.read)
    const mayBeStale = this.#mayBeStale(options)
    return this.#valuesOf(await this.#access.read(store => store.entries(this.name, prefix, mayBeStale), signal))
  }

  /** The next entries with a key prefix, in key order. Each page is a separate read. */
  async page(options: PageOptions & CallOptions = {}): Promise<MapPage<Value>> {
    checkSurplusArguments('map.page', arguments, ['options'], STRICT)
    const signal = this.#check('map.page', options, CHECKS.page)
    const { prefix, after, limit } = options
    const local = this.#mayBeStale(options)
    const { entries, next } = await this.#access.read(
      store => store.page(this.name, { prefix, after, limit, local }),
      signal,
    )
    return { entries: await this.#valuesOf(entries), next }
  }

  /** Creates or replaces an entry, including its expiry. Resolves when the change is committed. */
  async set(key: string, value: Value, options: EntryOptions & CallOptions = {}): Promise<void> {
    checkSurplusArguments('map.set', arguments, ['key', 'value', 'options'], this.#maps.strictness)
    checkName('key', key)
    const signal = this.#check('map.set', options, CHECKS.entry)
    await this.#access.write(
      'map.set',
      {
        map: this.name,
        key,
        value: this.#format.encode(value),
        ttlMs: finiteTtlOf(options.ttlMs),
        ephemeral: options.ephemeral ?? undefined,
      },
      { signal },
    )
  }

  /** Deletes an entry. Resolves with true if it existed. */
  delete(key: string, options?: CallOptions): Promise<boolean>
  delete(key: string): Promise<boolean>
  async delete(key: string): Promise<boolean> {
    const signal = trailingSignal(
      'map.delete',
      arguments,
      ['key'],
      this.#maps.strictness,
      'For a conditional delete, use transaction or compareAndSet.',
    )
    checkName('key', key)
    return (await this.#access.write('map.delete', { map: this.name, key }, { signal })).existed
  }

  /** Deletes all entries. */
  clear(options?: CallOptions): Promise<void>
  clear(): Promise<void>
  async clear(): Promise<void> {
    const signal = trailingSignal(
      'map.clear',
      arguments,
      [],
      this.#maps.strictness,
      'It deletes all entries, whatever their prefix.',
    )
    await this.#access.write('map.clear', { map: this.name }, { signal })
  }

  /**
   * Adds an integer to the value in one step, and resolves with the sum. A missing entry counts as 0. Rejects without a
   * change if the value or the sum is not a safe integer.
   */
  async increment(key: string, by = 1, options: IncrementOptions & CallOptions = {}): Promise<number> {
    checkSurplusArguments('map.increment', arguments, ['key', 'by', 'options'], STRICT)
    checkName('key', key)
    checkWhole('by', by, Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER)
    const signal = this.#check('map.increment', options, CHECKS.increment)
    const ttlMs = finiteTtlOf(options.ttlMs)
    return (await this.#access.write('map.increment', { map: this.name, key, by, ttlMs }, { signal })).count
  }

  /** Applies all writes in one step if all conditions hold, and otherwise none. */
  transaction(transaction: MapTransaction<Value>, options?: CallOptions): Promise<TransactionResult>
  transaction(transaction: MapTransaction<Value>): Promise<TransactionResult>
  async transaction(transaction: MapTransaction<Value>): Promise<TransactionResult> {
    const signal = trailingSignal('map.transaction', arguments, ['transaction'], STRICT)
    const { conditions, writes } = checkedTransaction(transaction, this.#format)
    const resultBytes = (): number =>
      [...conditions, ...writes].reduce((sum, { key }) => sum + JSON.stringify(key).length + VERSION_BYTES, 0)
    const { succeeded, versions } = await this.#access.write(
      'map.transaction',
      { map: this.name, conditions, writes },
      { signal, resultBytes },
    )
    return { succeeded, versions: new Map(versions.map(({ key, version }) => [key, version])) }
  }

  /**
   * Atomically sets the entry to `value` if its current value equals `expected`, and resolves with true if it did. In
   * both arguments, undefined means no entry. The entry keeps its expiry unless an option changes it.
   */
  async compareAndSet(
    key: string,
    expected: Value | undefined,
    value: Value | undefined,
    options: EntryOptions & CallOptions = {},
  ): Promise<boolean> {
    checkSurplusArguments(
      'map.compareAndSet',
      arguments,
      ['key', 'expected', 'value', 'options'],
      this.#maps.strictness,
    )
    checkName('key', key)
    this.#check('map.compareAndSet', options, CHECKS.entry)
    // Round-trip the expected value through the value format, so that it compares equal to a stored one.
    const seen = expected === undefined ? undefined : this.#format.decode(this.#format.encode(expected))
    const decision = { value: this.#bytesOf(value) }
    const isExpected = (entry: VersionedValue | undefined): boolean => isSameValue(this.#valueOf(key, entry), seen)
    return this.#maps.modify(this.name, key, entry => (isExpected(entry) ? decision : undefined), options, this.#access)
  }

  /**
   * Atomically replaces a value with the result of `next`, and resolves with the new value. `next` gets undefined if
   * there is no entry, and deletes the entry by returning undefined. It is called again after a concurrent write. The
   * entry keeps its expiry unless an option changes it.
   */
  async update(
    key: string,
    next: (value: Value | undefined) => Value | undefined,
    options: EntryOptions & CallOptions = {},
  ): Promise<Value | undefined> {
    checkSurplusArguments('map.update', arguments, ['key', 'next', 'options'], this.#maps.strictness)
    checkName('key', key)
    checkFunction('next', next)
    this.#check('map.update', options, CHECKS.entry)
    let value: Value | undefined
    const decide = (entry: VersionedValue | undefined): { value: Uint8Array | undefined } => {
      value = next(this.#valueOf(key, entry))
      return { value: this.#bytesOf(value) }
    }
    await this.#maps.modify(this.name, key, decide, options, this.#access)
    return value
  }

  /**
   * Watches a key prefix: returns the current entries, then every change in order. If changes are missing, a watch with
   * `afterRevision` fails with a RevisionUnavailableError; one without it marks the following changes as a resync.
   */
  async watch(prefix = '', options: MapWatchOptions = {}): Promise<DisposableMapTracking<Value>> {
    checkSurplusArguments('map.watch', arguments, ['prefix', 'options'], this.#maps.strictness)
    checkName('prefix', prefix)
    this.#check('map.watch', options, WATCH_CHECKS)
    const afterRevision = options.afterRevision ?? undefined
    const signal = options.signal ?? undefined
    const requireQuorum = options.requireQuorum === true
    signal?.throwIfAborted()
    const opening = this.#maps.watch(
      {
        map: this.name,
        prefix,
        afterRevision,
        format: this.#format,
        onUnreadable: this.#maps.warnOfUnreadable,
        requireQuorum,
        signal,
      },
      this.#access,
    )
    return signal === undefined ? opening : unlessAborted(signal, opening)
  }

  #find(call: string, key: string, options: ReadOptions & CallOptions): Promise<FoundEntry | undefined> {
    checkName('key', key)
    const signal = this.#check(call, options, CHECKS.read)
    const mayBeStale = this.#mayBeStale(options)
    return this.#access.read(store => store.get(this.name, key, mayBeStale), signal)
  }

  /** Returns the signal. */
  #check<Options extends CallOptions>(
    call: string,
    options: Options,
    checks: OptionChecks<NoInfer<Options>>,
  ): AbortSignal | undefined {
    checkOptions(options, checks, call, this.#maps.strictness)
    return options.signal ?? undefined
  }

  #mayBeStale({ local }: ReadOptions): boolean {
    if (local !== true || this.#access === this.#maps.access) return local === true
    throw new ArgumentError('a holder cannot read with local: true, which may miss the writes of the previous holder')
  }

  async #valuesOf(entries: readonly KeyedValue[]): Promise<ReadonlyMap<string, Value>> {
    const values = new Map<string, Value>()
    await visitEntries(entries, ({ key, value }) => values.set(key, this.#decode(key, value)))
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
