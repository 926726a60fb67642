// The API of replicated maps. It checks arguments and converts values. store.ts lists the reads that it makes, and
// writes.ts the writes.

// biome-ignore-all lint/complexity/noArguments: a rest parameter would make surplus arguments valid in TypeScript.

import { CsError } from '../../base/cs-errors.js'
import { ClusterError, conditionOf, withFate } from '../../connection/core/errors.js'
import {
  ArgumentError,
  checkFunction,
  checkWhole,
  describeValue,
  isPromise,
} from '../../connection/core/validation/arguments.js'
import { CALL_CHECKS, type CallOptions, trailingSignal } from '../../connection/core/validation/call-options.js'
import { STRICT } from '../../connection/core/validation/ignored-input.js'
import { checkOptions, type OptionChecks } from '../../connection/core/validation/options.js'
import { isSameValue } from '../../connection/core/validation/same-value.js'
import { checkSurplusArguments } from '../../connection/core/validation/surplus-arguments.js'
import { checkName, DELETE, type ValueFormat } from '../../connection/core/validation/values.js'
import { unlessAborted } from '../../connection/core/validation/wait-options.js'
import { decodeMapValue } from './decoding.js'
import { visitEntries } from './entry-steps.js'
import type { VersionedValue } from './history.js'
import {
  type ClearOptions,
  checkedTransaction,
  clearOptionsOf,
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
const IMPORT_DELETE = "import { DELETE } from 'corosync-ts' or 'corosync-ts/client'"

/** The server's own message would suggest `map.clear`, which deletes all entries. */
function explainOldServer(error: unknown): never {
  if (conditionOf(error) !== 'unknown_call') throw error
  const message = 'the server runs an older release, which cannot count a map or clear a prefix; upgrade all nodes'
  throw withFate(new ClusterError(CsError.NOT_SUPPORTED, message), 'no')
}

/** An entry with its metadata, from `map.getEntry`. */
export interface EntryInfo<Value> {
  /** The stored value. */
  readonly value: Value
  /** The revision of the entry's last write. Transaction conditions compare against it. */
  readonly version: number
  /** The remaining time to live; undefined without an expiry. */
  readonly ttlMs: number | undefined
  /** True if the entry is deleted when its owner is gone. */
  readonly ephemeral: boolean
}

/** One page of entries, from `map.page`. */
export interface MapPage<Value> {
  /** The entries of the page, in key order. */
  readonly entries: ReadonlyMap<string, Value>
  /** Pass this as `after` to get the next page. Undefined on the last page. */
  readonly next: string | undefined
}

/** The result of `map.transaction`. A failed condition is no error, so check `succeeded`. */
export interface TransactionResult {
  /** False if a condition did not hold. Then nothing was written. */
  readonly succeeded: boolean
  /** The resulting version of each key that the transaction names; 0 if there is no entry. */
  readonly versions: ReadonlyMap<string, number>
}

/**
 * A replicated key-value map, from `client.map()`, `cluster.map()` or `lock.map()`. Values are JSON, so a `Date` is
 * read back as a string.
 *
 * Reads, writes and transactions are linearizable: a read sees every acknowledged write, unless it has `local: true`. A
 * write that fails may have been applied, unless its error has `applied: 'no'`; see {@link ResultUnknownError}. The
 * calls of a map from a lock, leadership or job reject with {@link OwnershipLostError} once that is lost.
 */
export class SharedMap<Value> {
  /** The name of the map. */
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

  /**
   * Resolves with the value of a key, or with undefined if there is no such entry. It sees every acknowledged write,
   * unless `local` is set.
   *
   * @throws {@link NoQuorumError} if no majority was available in time.
   * @throws {@link ClusterError} with the code `CS_ERR_MESSAGE_ERROR` if the stored value is not JSON.
   * @example
   * ```ts
   * const stock = (await client.map<number>('stock').get('nails')) ?? 0
   * ```
   */
  async get(key: string, options: ReadOptions & CallOptions = {}): Promise<Value | undefined> {
    checkSurplusArguments('map.get', arguments, ['key', 'options'], this.#maps.strictness)
    return this.#valueOf(key, await this.#find('map.get', key, options))
  }

  /** Resolves with true if the key has an entry. It has the guarantee of `get`, and does not decode the value. */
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
    if (entry === undefined) return undefined
    const { value, version, ttlMs, ephemeral } = entry
    return { value: this.#decode(key, value), version, ttlMs, ephemeral }
  }

  /**
   * The number of entries with that key prefix. It has the guarantee of `get`, and reads no values.
   *
   * Without a prefix, its time does not depend on the size of the map, unless many entries have just expired.
   *
   * @throws {@link NoQuorumError} if no majority was available in time.
   * @example
   * ```ts
   * const webServers = await client.map('services').size('web/')
   * ```
   */
  async size(prefix = '', options: ReadOptions & CallOptions = {}): Promise<number> {
    checkSurplusArguments('map.size', arguments, ['prefix', 'options'], STRICT)
    checkName('prefix', prefix)
    const signal = this.#check('map.size', options, CHECKS.read)
    const mayBeStale = this.#mayBeStale(options)
    return this.#access.read(store => store.size(this.name, prefix, mayBeStale), signal).catch(explainOldServer)
  }

  /**
   * All entries with that key prefix, in the order in which they were first set. It has the guarantee of `get`. It
   * copies them all to the heap, so read a large map with `page`.
   *
   * @throws {@link NoQuorumError} if no majority was available in time.
   * @example
   * ```ts
   * for (const [key, url] of await client.map<string>('services').entries('web/')) console.log(key, url)
   * ```
   */
  async entries(prefix = '', options: ReadOptions & CallOptions = {}): Promise<ReadonlyMap<string, Value>> {
    checkSurplusArguments('map.entries', arguments, ['prefix', 'options'], this.#maps.strictness)
    checkName('prefix', prefix)
    const signal = this.#check('map.entries', options, CHECKS.read)
    const mayBeStale = this.#mayBeStale(options)
    return this.#valuesOf(await this.#access.read(store => store.entries(this.name, prefix, mayBeStale), signal))
  }

  /**
   * The next entries with a key prefix, in key order. Each page is a separate read: an entry that exists throughout
   * appears exactly once, and others may be missing.
   *
   * Keys are ordered as by JavaScript's `<`.
   *
   * @throws {@link NoQuorumError} if no majority was available in time.
   * @example
   * ```ts
   * let after: string | undefined
   * do {
   *   const page = await client.map<number>('stock').page({ limit: 500, after })
   *   for (const [key, count] of page.entries) console.log(key, count)
   *   after = page.next
   * } while (after !== undefined)
   * ```
   */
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

  /**
   * Creates or replaces an entry, including its expiry. Resolves when a majority has committed the change.
   *
   * @throws {@link NoQuorumError} if no majority was available in time. Nothing was written.
   * @throws {@link ResultUnknownError} if the write was interrupted, and may have been applied. Repeating it is safe,
   * unless that could overwrite another client's later write.
   * @throws TypeError if JSON would change the value, as it would a `Set` or `NaN`. Nothing was written.
   * @example
   * ```ts
   * await client.map<string>('sessions').set('f3a9', 'ada', { ttlMs: 60_000 })
   * ```
   */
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

  /**
   * Deletes an entry. Resolves with true if it existed. For a conditional delete, use `compareAndSet` or `transaction`.
   *
   * @throws {@link NoQuorumError} if no majority was available in time. Nothing was written.
   * @throws {@link ResultUnknownError} if the write was interrupted, and may have been applied.
   * @example
   * ```ts
   * const existed = await client.map('sessions').delete('f3a9')
   * ```
   */
  delete(key: string, options?: CallOptions): Promise<boolean>
  /** The same without options, so that the method can be passed as a callback. */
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

  /**
   * Deletes all entries, or those with a key `prefix`, in one atomic write. Watches get one delete for each entry,
   * perhaps after the call has resolved.
   *
   * @throws TypeError if `prefix` is present but empty or undefined, or an option is unknown. Nothing was written.
   * @throws {@link NoQuorumError} if no majority was available in time. Nothing was written.
   * @throws {@link ResultUnknownError} if the write was interrupted, and may have been applied.
   * @example
   * ```ts
   * await client.map('carts').clear({ prefix: 'ada/' })
   * ```
   */
  clear(options?: ClearOptions): Promise<void>
  /** The same without options, so that the method can be passed as a callback. */
  clear(): Promise<void>
  async clear(): Promise<void> {
    const { prefix, signal } = clearOptionsOf(arguments)
    if (prefix === undefined) await this.#access.write('map.clear', { map: this.name }, { signal })
    else await this.#access.write('map.clearPrefix', { map: this.name, prefix }, { signal }).catch(explainOldServer)
  }

  // Figures: untested: the default is not a named constant
  /**
   * Adds an integer, by default 1, to the value in one step, and resolves with the sum. A missing entry counts as 0. In
   * a map of bytes, the value is decimal text.
   *
   * @throws {@link NoQuorumError} if no majority was available in time. Nothing was written.
   * @throws {@link ResultUnknownError} if the write was interrupted, and may have been applied. Repeating it may count
   * twice.
   * @throws {@link ClusterError} with the code `CS_ERR_INVALID_PARAM` if the value or the sum is not a safe integer.
   * @example
   * ```ts
   * const requestsThisMinute = await client.map<number>('limits').increment('10.0.0.7', 1, { ttlMs: 60_000 })
   * ```
   */
  async increment(key: string, by = 1, options: IncrementOptions & CallOptions = {}): Promise<number> {
    checkSurplusArguments('map.increment', arguments, ['key', 'by', 'options'], STRICT)
    checkName('key', key)
    checkWhole('by', by, Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER)
    const signal = this.#check('map.increment', options, CHECKS.increment)
    const ttlMs = finiteTtlOf(options.ttlMs)
    return (await this.#access.write('map.increment', { map: this.name, key, by, ttlMs }, { signal })).count
  }

  /**
   * Applies all writes atomically if all conditions hold. Otherwise it applies none, and resolves with
   * `succeeded: false`: read again, and retry.
   *
   * @throws {@link NoQuorumError} if no majority was available in time. Nothing was written.
   * @throws {@link ResultUnknownError} if the write was interrupted, and may have been applied. Repeating it is safe if
   * its writes make one of its conditions false.
   * @example
   * ```ts
   * const orders = client.map<string>('orders')
   * const draft = await orders.getEntry('draft')
   * if (draft === undefined) throw new Error('no draft')
   * const { succeeded } = await orders.transaction({
   *   conditions: [{ key: 'draft', version: draft.version }, { key: '4712', version: 0 }],
   *   writes: [{ key: 'draft', delete: true }, { key: '4712', value: draft.value }],
   * })
   * ```
   */
  transaction(transaction: MapTransaction<Value>, options?: CallOptions): Promise<TransactionResult>
  /** The same without options, so that the method can be passed as a callback. */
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
   * both arguments, undefined means no entry, so a `value` of undefined or {@link DELETE} deletes it. The entry keeps
   * its expiry unless an option changes it.
   *
   * @throws TypeError if `value` is omitted, or JSON would change it. Nothing was written.
   * @throws {@link NoQuorumError} if no majority was available in time. Nothing was written.
   * @throws {@link ResultUnknownError} if the write was interrupted, and may have been applied. A repetition that
   * resolves with false may have seen the first call's write.
   * @example
   * ```ts
   * const isMine = await client.map<string>('usernames').compareAndSet('ada', undefined, 'user-17')
   * ```
   */
  async compareAndSet(
    key: string,
    expected: Value | undefined,
    value: Value | typeof DELETE | undefined,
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
    if (arguments.length < 3) {
      throw new ArgumentError(
        `${this.#placeOf(key)}, compareAndSet got no new value. To delete the entry, pass DELETE: ${IMPORT_DELETE}.`,
      )
    }
    // Round-trip the expected value through the value format, so that it compares equal to a stored one.
    const seen = expected === undefined ? undefined : this.#format.decode(this.#format.encode(expected))
    const stored = value === DELETE ? undefined : value
    const decision = { value: this.#bytesOf(stored) }
    const decide = (entry: VersionedValue | undefined): typeof decision | undefined => {
      if (!isSameValue(this.#valueOf(key, entry), seen)) return undefined
      // A rounded integer equals its neighbours too.
      this.#checkRewrite(entry, seen)
      this.#checkRewrite(entry, stored)
      return decision
    }
    return this.#maps.modify(this.name, key, decide, options, this.#access)
  }

  /**
   * Atomically replaces a value with the result of `next`, and resolves with the new value. `next` gets undefined if
   * there is no entry, and may then return nothing. To delete the entry, it returns {@link DELETE}. It is called again
   * after a concurrent write, so it must have no side effects. The entry keeps its expiry unless an option changes it.
   *
   * @throws TypeError if `next` returns nothing for an existing entry, a value that JSON would change, or an integer
   * that was rounded when it was read. Nothing was written.
   * @throws {@link NoQuorumError} if no majority was available in time. Nothing was written.
   * @throws {@link ResultUnknownError} if the write was interrupted, and may have been applied. Repeating it may apply
   * `next` twice.
   * @example
   * ```ts
   * await client.map<string[]>('teams').update('red', (names = []) => [...new Set([...names, 'ada'])])
   * ```
   */
  async update(
    key: string,
    next: (value: Value | undefined) => Value | typeof DELETE | undefined,
    options: EntryOptions & CallOptions = {},
  ): Promise<Value | undefined> {
    checkSurplusArguments('map.update', arguments, ['key', 'next', 'options'], this.#maps.strictness)
    checkName('key', key)
    checkFunction('next', next)
    this.#check('map.update', options, CHECKS.entry)
    let value: Value | undefined
    const decide = (entry: VersionedValue | undefined): { value: Uint8Array | undefined } => {
      const result = next(this.#valueOf(key, entry))
      if (result === undefined && entry !== undefined) {
        throw new ArgumentError(
          `${this.#placeOf(key)}, the function of update returned nothing. Return the new value or, to delete the entry, return DELETE: ${IMPORT_DELETE}.`,
        )
      }
      if (isPromise(result))
        throw new ArgumentError(`${this.#placeOf(key)}, the function of update must be synchronous.`)
      value = result === DELETE ? undefined : result
      const bytes = this.#bytesOf(value)
      this.#checkRewrite(entry, value)
      return { value: bytes }
    }
    await this.#maps.modify(this.name, key, decide, options, this.#access)
    return value
  }

  /**
   * Watches a key prefix: resolves with the current `entries`, and then yields every change in order. With
   * `entries: false`, it reads none, so it starts as fast in a large map. If changes are missing, a watch without that
   * option or `afterRevision` catches up with changes that have `isResync`. A value that is not JSON is reported like a
   * delete, with an `error`.
   *
   * Without a majority, a watch is silent and may be stale, unless it has `requireQuorum`. Leaving the loop does not
   * stop it: call `stop()`, or declare it with `await using`.
   *
   * @throws {@link RevisionUnavailableError} from the call or the loop, if changes are missing and it cannot catch up.
   * @throws {@link NoQuorumError} if no majority was available in time; with `requireQuorum`, also from the loop.
   * @example
   * ```ts
   * await using watch = await client.map<string>('settings').watch('', { requireQuorum: true })
   * const cache = new Map(watch.entries)
   * for await (const { key, value } of watch) {
   *   if (value === undefined) cache.delete(key)
   *   else cache.set(key, value)
   * }
   * ```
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
        entries: options.entries ?? undefined,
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

  #checkRewrite(entry: VersionedValue | undefined, value: Value | undefined): void {
    if (entry !== undefined && value !== undefined) this.#format.checkRewrite?.(entry.value, value)
  }

  #placeOf(key: string): string {
    return `For the key ${describeValue(key)} of the map ${describeValue(this.name)}`
  }

  #valueOf(key: string, entry: VersionedValue | undefined): Value | undefined {
    return entry === undefined ? undefined : this.#decode(key, entry.value)
  }

  #decode(key: string, bytes: Uint8Array): Value {
    return decodeMapValue(this.#format, this.name, key, bytes)
  }
}
