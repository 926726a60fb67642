// The options of the calls of a map, and their checks. In: what the application passes. Out: arguments of writes, or
// a TypeError that names the argument.

import {
  ArgumentError,
  checkBoolean,
  checkObject,
  checkWhole,
  wrongArgument,
} from '../../connection/core/validation/arguments.js'
import { CALL_CHECKS, type CallOptions, trailingSignal } from '../../connection/core/validation/call-options.js'
import { STRICT } from '../../connection/core/validation/ignored-input.js'
import { checkOptions, type OptionChecks, unchecked } from '../../connection/core/validation/options.js'
import { checkSurplusArguments } from '../../connection/core/validation/surplus-arguments.js'
import { checkName, type ValueFormat } from '../../connection/core/validation/values.js'
import { checkTime, WAIT_CHECKS } from '../../connection/core/validation/wait-options.js'
import type { VersionCondition } from './commands.js'

/** The lifetime of an entry, for `set`, `update`, `compareAndSet` and the writes of a transaction. */
export interface EntryOptions {
  /**
   * The entry expires after this time. `Infinity` means no expiry, and is the default of `set` and of transactions.
   * `'keep'` leaves the expiry as it is, and is the default of `update` and `compareAndSet`.
   */
  readonly ttlMs?: number | 'keep'
  /**
   * Deletes the entry when its owner is gone: this process exits or its node is partitioned, or a network client's
   * session ends. It does not return with its owner, so set it again. If omitted, `update` and `compareAndSet` keep an
   * ephemeral entry with its current owner. A `set` without the option makes the entry permanent.
   */
  readonly ephemeral?: boolean
}

/** The options of `map.increment`. */
export interface IncrementOptions {
  /** The entry expires after this time, unless it has an expiry already. */
  readonly ttlMs?: number
}

/** The options of a map's reads, which are linearizable by default. */
export interface ReadOptions {
  /**
   * Reads one node's copy without contacting the others. The result may be stale. Over TCP it still needs a majority,
   * and the map of a lock, leadership or job refuses it.
   */
  readonly local?: boolean
}

/** The options of `map.page`. */
export interface PageOptions extends ReadOptions {
  /** Returns only keys that start with this text. */
  readonly prefix?: string
  /** Returns only keys greater than this one. Pass `next` of the previous page. */
  readonly after?: string | undefined
  // Figures: maps/local.ts: PAGE_ENTRIES_DEFAULT
  /** The maximum number of entries; the default is 100. */
  readonly limit?: number
}

/** The options of `map.clear`. */
export interface ClearOptions extends CallOptions {
  /** Deletes only the keys that start with this text. If the option is present, it must not be empty or undefined. */
  readonly prefix?: string
}

/** The options of `map.watch`. */
export interface MapWatchOptions {
  /** Resumes after the change with this revision. `entries` then shows the map at that revision. */
  readonly afterRevision?: number | undefined
  /** With false, the watch reads no entries, and yields only changes. A gap then ends it, as with `afterRevision`. */
  readonly entries?: boolean
  /**
   * The loop throws a NoQuorumError when this node loses the majority. By default it waits until the node is back. With
   * the option, it also throws after a lease without a reply, and the process makes one read each second.
   */
  readonly requireQuorum?: boolean
  /** Stops the watch when it aborts. The call or the loop then throws its reason. */
  readonly signal?: AbortSignal
}

/** One write of a transaction: it sets `key` to `value`, with the options of `set`, or deletes `key`. */
export type TransactionWrite<Value> =
  | ({
      /** The key of the entry to set. */
      readonly key: string
      /** Its new value. */
      readonly value: Value
    } & EntryOptions)
  | {
      /** The key of the entry to delete. */
      readonly key: string
      /** Marks the write as a delete. */
      readonly delete: true
    }

// Figures: TRANSACTION_ITEMS_MAX
/** The argument of `map.transaction`: at most 1000 conditions and 1000 writes, all in one map. */
export interface MapTransaction<Value> {
  /** The versions that entries must have. Without conditions, the writes are always applied. */
  readonly conditions?: readonly VersionCondition[]
  /** The writes, applied in this order. No two may have the same key. */
  readonly writes?: readonly TransactionWrite<Value>[]
}

/** A write in the form of the call protocol. It has either `value` or `delete`. */
export interface CheckedWrite {
  readonly key: string
  readonly value?: Uint8Array
  readonly delete?: true
  readonly ttlMs?: number | 'keep' | undefined
  readonly ephemeral?: boolean | undefined
}

export interface CheckedTransaction {
  readonly conditions: readonly VersionCondition[]
  readonly writes: readonly CheckedWrite[]
}

/** The maximum number of conditions, and of writes. A replica applies a transaction in one turn of its event loop. */
export const TRANSACTION_ITEMS_MAX = 1000

export const ENTRY_CHECKS: OptionChecks<EntryOptions> = {
  ttlMs: (name, value) => value === 'keep' || checkTtl(name, value),
  ephemeral: checkBoolean,
}
export const INCREMENT_CHECKS: OptionChecks<IncrementOptions> = { ttlMs: checkTtl }
export const READ_CHECKS: OptionChecks<ReadOptions> = { local: checkBoolean }
export const PAGE_CHECKS: OptionChecks<PageOptions> = {
  ...READ_CHECKS,
  prefix: checkName,
  after: checkName,
  limit: (name, value) => checkWhole(name, value, 1, Number.MAX_SAFE_INTEGER),
}
export const WATCH_CHECKS: OptionChecks<MapWatchOptions> = {
  afterRevision: checkRevision,
  entries: checkBoolean,
  requireQuorum: checkBoolean,
  signal: WAIT_CHECKS.signal,
}

const TRANSACTION_CHECKS = { conditions: checkItems, writes: checkItems }
const CONDITION_CHECKS = { key: unchecked, version: unchecked }
const WRITE_CHECKS = { ...ENTRY_CHECKS, key: unchecked, value: unchecked, delete: checkBoolean }
const DELETE_CHECKS = { key: unchecked, delete: unchecked }

/** An empty prefix usually comes from an unset variable, and would delete every entry. */
export function checkClearedPrefix(name: string, value: unknown): void {
  if (value === undefined || value === null || value === '')
    throw wrongArgument(name, 'text that is not empty (omit it to delete all entries)', value)
  checkName(name, value)
}

/** Checks the arguments of `map.clear`. No mistake may widen the call to all entries, so `strict: false` is ignored. */
export function clearOptionsOf(given: ArrayLike<unknown>): {
  readonly prefix?: string
  readonly signal: AbortSignal | undefined
} {
  const options = given[0] as ClearOptions | null | undefined
  const advice = 'To delete the keys with a prefix, pass { prefix }.'
  // Such as from `prefixes.forEach(map.clear, map)`, whose arguments are not surplus.
  if (typeof options === 'string') throw new ArgumentError(`map.clear takes no text. ${advice}`)
  const isPlain = options?.constructor === Object
  if (!isPlain && !('prefix' in Object(options)))
    return { signal: trailingSignal('map.clear', given, [], STRICT, advice) }
  checkSurplusArguments('map.clear', given, ['options'], STRICT)
  // An unknown option would pass if its value is undefined.
  const fields = Object.fromEntries(Object.entries(options!).map(([name, value]) => [name, value ?? null]))
  checkOptions<ClearOptions>(fields, { ...CALL_CHECKS, prefix: unchecked }, 'map.clear', STRICT)
  const { prefix, signal } = options!
  if (!('prefix' in options!)) return { signal: signal ?? undefined }
  checkClearedPrefix('prefix', prefix)
  return { prefix: prefix!, signal: signal ?? undefined }
}

/** Converts a TTL to its form in writes, where undefined means no expiry. */
export function finiteTtlOf<Ttl extends number | 'keep'>(ttlMs: Ttl | undefined): Ttl | undefined {
  return ttlMs === Number.POSITIVE_INFINITY ? undefined : (ttlMs ?? undefined)
}

/** Copies and encodes everything, so the application may change its objects afterwards. */
export function checkedTransaction<Value>(
  transaction: MapTransaction<Value>,
  format: ValueFormat<Value>,
): CheckedTransaction {
  checkObject('transaction', transaction)
  // A misspelled or misplaced condition must not make the writes unconditional.
  checkOptions(transaction, TRANSACTION_CHECKS, 'map.transaction', STRICT)
  const conditions = Array.from(transaction.conditions ?? [], (condition, index) => {
    checkObject(`conditions[${index}]`, condition)
    checkOptions(condition, CONDITION_CHECKS, 'a condition of map.transaction', STRICT)
    const { key, version } = condition
    checkName(`conditions[${index}].key`, key)
    checkRevision(`conditions[${index}].version`, version)
    return { key, version }
  })
  const keys = new Set<string>()
  const writes = Array.from(transaction.writes ?? [], (write, index) => {
    const request = checkedWrite(`writes[${index}]`, write, format)
    if (keys.has(request.key)) throw wrongArgument(`writes[${index}].key`, 'a key that no other write has', request.key)
    keys.add(request.key)
    return request
  })
  return { conditions, writes }
}

function checkedWrite<Value>(
  name: string,
  write: EntryOptions & { readonly key: string; readonly value?: Value; readonly delete?: boolean },
  format: ValueFormat<Value>,
): CheckedWrite {
  checkObject(name, write)
  const { key, value, ttlMs, ephemeral } = write
  checkName(`${name}.key`, key)
  if ((write as Partial<VersionCondition>).version !== undefined) {
    throw new ArgumentError(`${name}.version is not a field of a write: pass conditions: [{ key, version }]`)
  }
  if (write.delete === true) {
    if (value !== undefined) throw wrongArgument(`${name}.value`, 'absent in a delete', value)
    checkOptions<{ key: string }>(write, DELETE_CHECKS, 'a delete of map.transaction', STRICT)
    return { key, delete: true }
  }
  checkOptions(write, WRITE_CHECKS, 'a write of map.transaction', STRICT)
  if (value === undefined) throw wrongArgument(`${name}.value`, 'given unless the write has delete: true', value)
  return { key, value: format.encode(value), ephemeral: ephemeral ?? undefined, ttlMs: finiteTtlOf(ttlMs) }
}

function checkTtl(name: string, value: unknown): void {
  if (value !== Number.POSITIVE_INFINITY) checkTime(name, value)
}

export function checkRevision(name: string, value: unknown): void {
  checkWhole(name, value, 0, Number.MAX_SAFE_INTEGER)
}

function checkItems(name: string, value: unknown): void {
  if (!Array.isArray(value)) throw wrongArgument(name, 'an array', value)
  checkWhole(`the number of ${name}`, value.length, 0, TRANSACTION_ITEMS_MAX)
}
