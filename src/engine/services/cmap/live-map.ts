// The configuration map of a running node: the store, plus write permissions, change tracking and computed values
// (spec: services 7.2, 7.3, 7.5). In: reads and writes from services and clients. Out: error codes and tracker
// callbacks. It knows neither the client protocol nor the meaning of any key.

import { CsError, type CsErrorCode } from '../../../base/cs-errors.js'
import { isReadOnly } from '../../config/keys.js'
import { ConfigMap, INTEGER_RANGE, isKeyName, type MapValue, sameValue } from '../../config/map.js'

/** Kinds of changes, as bits of a tracker's mask and in its events. */
export const MapEvent = { DELETE: 1, MODIFY: 2, ADD: 4 } as const
export type MapEventCode = (typeof MapEvent)[keyof typeof MapEvent]
export const MAP_EVENTS_ALL = MapEvent.DELETE | MapEvent.MODIFY | MapEvent.ADD

export interface LiveMapChange {
  readonly key: string
  readonly event: MapEventCode
  /** The old value. Absent for a new key, and for a change in a computed value. */
  readonly before: MapValue | undefined
  /** The new value. Absent for a deleted key. */
  readonly after: MapValue | undefined
}

export type MapListener = (change: LiveMapChange) => void

/** A change subscription. Pass it to `untrack` to cancel it. */
export interface MapTracker {
  readonly key: string
  readonly mask: number
  readonly prefix: boolean
  readonly listener: MapListener
  readonly serial: number
  /** True once the tracker is removed. It then gets no more notifications, even for the current change. */
  gone: boolean
}

export interface TrackerOptions {
  /** The kinds of changes to report, as a mask of MapEvent bits. */
  readonly mask?: number
  /** If true, tracks all keys that start with the given key; an empty prefix matches every key. */
  readonly prefix?: boolean
}

interface Computed {
  readonly read: () => MapValue
  /** The last value that trackers received; undefined without trackers. */
  told: MapValue | undefined
}

export class LiveMap {
  readonly #values = new ConfigMap()
  readonly #computed = new Map<string, Computed>()
  readonly #readOnly = new Set<string>()
  /** The trackers, oldest first. A notification works on a copy, because listeners may track and untrack. */
  #trackers: MapTracker[] = []
  #serial = 0
  /** Caches `computedTracked`; undefined if it must be recomputed. */
  #computedTracked: boolean | undefined

  /** Copies the initial entries from a configuration, without notifying trackers. */
  constructor(entries?: ConfigMap) {
    if (entries === undefined) return
    for (const key of entries.keys()) {
      const value = entries.get(key)
      if (value !== undefined) this.#values.set(key, value)
    }
  }

  get(key: string): MapValue | undefined {
    const stored = this.#values.get(key)
    if (stored === undefined || this.#computed.size === 0) return stored
    return this.#computed.get(key)?.read() ?? stored
  }

  /** The number of keys. */
  get size(): number {
    return this.#values.size
  }

  has(key: string): boolean {
    return this.#values.has(key)
  }

  /** The text of a `str`; undefined for a missing key or any other type. */
  getString(key: string): string | undefined {
    const found = this.get(key)
    return found?.type === 'str' ? found.value : undefined
  }

  /** The number under `key` if it has exactly this type: a wrong type counts as missing. */
  getNumber(key: string, type: Exclude<MapValue['type'], 'str' | 'bin' | 'i64' | 'u64'>): number | undefined {
    const found = this.get(key)
    return found?.type === type ? (found.value as number) : undefined
  }

  getBigInt(key: string, type: 'i64' | 'u64'): bigint | undefined {
    const found = this.get(key)
    return found?.type === type ? (found.value as bigint) : undefined
  }

  /**
   * Returns the first key with this prefix that sorts after `after` in byte order, or the first one if `after` is
   * omitted.
   */
  nextKey(prefix = '', after?: string): string | undefined {
    return this.#values.nextKey(prefix, after)
  }

  /** A copy of the keys that start with `prefix`, in order. */
  keys(prefix = ''): string[] {
    return this.#values.keys(prefix)
  }

  /** Whether clients may not write this key. `set` does not enforce this, because services may write all keys. */
  isReadOnly(key: string): boolean {
    return this.#readOnly.has(key) || isReadOnly(key)
  }

  /** Makes a key read-only for clients. */
  setReadOnly(key: string): void {
    this.#readOnly.add(key)
  }

  /**
   * Sets a key, and notifies trackers if the value changed. Returns NAME_TOO_LONG for an invalid key name, or
   * INVALID_PARAM for an invalid value.
   */
  set(key: string, value: MapValue): CsErrorCode {
    const before = this.get(key)
    if (before !== undefined && sameValue(before, value)) return CsError.OK
    switch (this.#values.set(key, value)) {
      case 'bad name':
        return CsError.NAME_TOO_LONG
      case 'bad value':
        return CsError.INVALID_PARAM
      case 'unchanged':
      case 'changed':
      case 'created':
    }
    this.#computed.delete(key)
    const event = before === undefined ? MapEvent.ADD : MapEvent.MODIFY
    this.#tell({ key, event, before, after: value })
    return CsError.OK
  }

  /** Deletes a key. Returns NOT_EXIST if there is no such key. */
  delete(key: string): CsErrorCode {
    const before = this.get(key)
    if (before === undefined) return CsError.NOT_EXIST
    this.#values.delete(key)
    this.#computed.delete(key)
    this.#tell({ key, event: MapEvent.DELETE, before, after: undefined })
    return CsError.OK
  }

  /** Adds `step` to an integer; it wraps at the width of its type. */
  adjust(key: string, step: number): CsErrorCode {
    const before = this.get(key)
    if (before === undefined) return CsError.NOT_EXIST
    switch (before.type) {
      case 'str':
      case 'bin':
      case 'flt':
      case 'dbl':
        return CsError.INVALID_PARAM
      case 'u64':
        return this.set(key, { type: 'u64', value: BigInt.asUintN(64, before.value + BigInt(step)) })
      case 'i64':
        return this.set(key, { type: 'i64', value: BigInt.asIntN(64, before.value + BigInt(step)) })
      default: {
        const [min, max] = INTEGER_RANGE[before.type]
        const width = max - min + 1
        const value = ((((before.value + step - min) % width) + width) % width) + min
        return this.set(key, { type: before.type, value })
      }
    }
  }

  /**
   * Defines a key whose value is computed on each read, for counters that change too often to store. `tellComputed`
   * notifies its trackers. Writing or deleting the key removes the definition.
   */
  compute(key: string, read: () => MapValue): CsErrorCode {
    if (!isKeyName(key)) return CsError.NAME_TOO_LONG
    const result = this.set(key, read())
    if (result === CsError.OK) {
      this.#computed.set(key, { read, told: undefined })
      this.#computedTracked = undefined
    }
    return result
  }

  /** Whether any computed value is tracked, so that `tellComputed` needs to be called. */
  get computedTracked(): boolean {
    this.#computedTracked ??= [...this.#computed.keys()].some(key => this.#isTracked(key))
    return this.#computedTracked
  }

  /** Notifies trackers of computed values that changed since the last call. The first call only records the values. */
  tellComputed(): void {
    for (const [key, computed] of this.#computed) {
      if (!this.#isTracked(key)) {
        computed.told = undefined
        continue
      }
      const after = computed.read()
      const before = computed.told
      computed.told = after
      if (before !== undefined && !sameValue(before, after))
        this.#tell({ key, event: MapEvent.MODIFY, before: undefined, after })
    }
  }

  /** `listener` is called for every change from now on. The key need not exist. */
  track(key: string, listener: MapListener, options: TrackerOptions = {}): MapTracker {
    const { mask = MAP_EVENTS_ALL, prefix = false } = options
    const tracker: MapTracker = { key, mask, prefix, listener, serial: ++this.#serial, gone: false }
    this.#trackers.push(tracker)
    this.#computedTracked = undefined
    return tracker
  }

  untrack(...trackers: readonly MapTracker[]): void {
    for (const tracker of trackers) tracker.gone = true
    this.#trackers = this.#trackers.filter(tracker => !tracker.gone)
    this.#computedTracked = undefined
  }

  #isTracked(key: string): boolean {
    return this.#trackers.some(tracker => (tracker.mask & MapEvent.MODIFY) !== 0 && covers(tracker, key))
  }

  /**
   * Notifies the trackers of a change: first those of the full key, then those of ever shorter prefixes, and last those
   * of all keys. For one name, trackers of the exact key come first, newest first, then those of the prefix, oldest
   * first; trackers of all keys are notified newest first (spec: services 7.3). If a listener writes keys, those
   * changes are reported before the remaining trackers are notified of this one.
   */
  #tell(change: LiveMapChange): void {
    if (this.#trackers.length === 0) return
    const told = this.#trackers.filter(tracker => (tracker.mask & change.event) !== 0 && covers(tracker, change.key))
    if (told.length > 1) told.sort(orderOfTelling)
    for (const tracker of told) if (!tracker.gone) tracker.listener(change)
  }
}

function covers(tracker: MapTracker, key: string): boolean {
  return tracker.prefix ? key.startsWith(tracker.key) : tracker.key === key
}

function orderOfTelling(a: MapTracker, b: MapTracker): number {
  if (a.key.length !== b.key.length) return b.key.length - a.key.length
  if (a.prefix !== b.prefix) return a.prefix ? 1 : -1
  return a.prefix && a.key !== '' ? a.serial - b.serial : b.serial - a.serial
}
