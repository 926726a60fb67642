// The cmap service's statistics map, whose values are computed when a client reads them (spec: services 7.6). In: keys
// with a getter for each value, and the time. Out: values and notifications. It does not know what the keys count.

import { CsError, type CsErrorCode } from '../../../base/cs-errors.js'
import { type MapValue, SortedKeys, sameValue } from '../../config/map.js'
import { MapEvent, type MapEventCode, type MapListener, type MapTracker } from './live-map.js'
import type { ProgramMap } from './program-map.js'

/** The interval at which trackers of single keys are notified of changes. */
export const STATS_TELL_INTERVAL_MS = 1500

const CLEAR_PREFIX = 'stats.clear.'
const CLEAR_ALL = 'all'
/** The groups that a client can reset by writing any value to a key that starts with `stats.clear.<group>`. */
const CLEARABLE = ['knet', 'ipc', 'totem', 'schedmiss'] as const
export type StatsPart = (typeof CLEARABLE)[number]

interface StatsKey {
  readonly read: () => MapValue
  /** If true, prefix trackers are notified when this key is added or deleted. */
  readonly announced: boolean
  readonly isListed: boolean
}

interface ExactTracker extends MapTracker {
  /** The tracked key's value at the last notification, or when the tracker was added. */
  told: MapValue | undefined
}

export class StatsMap implements ProgramMap {
  readonly #keys = new Map<string, StatsKey>()
  readonly #sorted = new SortedKeys()
  readonly #clear = new Map<StatsPart, () => void>()
  readonly #commands = new Map<string, () => void>()
  /** The trackers of single keys, in notification order: newest first. */
  #exact: readonly ExactTracker[] = []
  /** Trackers of prefixes, longest first, then oldest first. */
  #prefixes: readonly MapTracker[] = []
  #serial = 0
  /** The time of the next poll of tracked keys. -Infinity means that the next `expire` starts the interval. */
  #tellAt = Number.POSITIVE_INFINITY

  /** Defines a key. If `announced` is true, prefix trackers are notified when it is added and removed. */
  define(key: string, read: () => MapValue, announced = false): void {
    if (!this.#keys.has(key)) this.#sorted.add(key)
    this.#keys.set(key, { read, announced, isListed: true })
    if (announced) this.#announce(key, MapEvent.ADD, read)
  }

  /** Defines a key that can be read by name but is hidden from iteration, so that listings match the C engine's. */
  defineUnlisted(key: string, read: () => MapValue): void {
    this.#keys.set(key, { read, announced: false, isListed: false })
  }

  /** Removes a key, if it exists. */
  remove(key: string): void {
    const known = this.#keys.get(key)
    if (known === undefined) return
    this.#keys.delete(key)
    if (known.isListed) this.#sorted.remove(key)
    if (known.announced) this.#announce(key, MapEvent.DELETE, known.read)
  }

  /** Registers the function that is called when a client resets this group of statistics. */
  onClear(part: StatsPart, clear: () => void): void {
    this.#clear.set(part, clear)
  }

  /** Registers the function that is called when a client writes any value to this key. */
  onWrite(key: string, command: () => void): void {
    this.#commands.set(key, command)
  }

  get(key: string): MapValue | undefined {
    return this.#keys.get(key)?.read()
  }

  nextKey(prefix: string, after: string | undefined): string | undefined {
    return this.#sorted.next(prefix, after)
  }

  set(key: string): CsErrorCode {
    const command = this.#commands.get(key)
    command?.()
    if (command !== undefined) return CsError.OK
    if (!key.startsWith(CLEAR_PREFIX)) return CsError.ACCESS
    const what = key.slice(CLEAR_PREFIX.length)
    const part = CLEARABLE.find(name => what.startsWith(name))
    if (part === undefined && !what.startsWith(CLEAR_ALL)) return CsError.NOT_SUPPORTED
    for (const name of CLEARABLE) if (part === undefined || name === part) this.#clear.get(name)?.()
    return CsError.OK
  }

  delete(key: string): CsErrorCode {
    return key.startsWith(CLEAR_PREFIX) ? CsError.NOT_SUPPORTED : CsError.ACCESS
  }

  adjust(key: string): CsErrorCode {
    return this.delete(key)
  }

  mayTrack(mask: number, prefix: boolean): CsErrorCode {
    const both = MapEvent.ADD | MapEvent.DELETE
    return prefix && (mask & both) !== both ? CsError.NOT_SUPPORTED : CsError.OK
  }

  /** Adds a tracker. A single-key tracker is notified of value changes regardless of `mask`. The key need not exist. */
  track(key: string, listener: MapListener, options: { readonly mask: number; readonly prefix: boolean }): MapTracker {
    const { mask, prefix } = options
    const serial = ++this.#serial
    if (prefix) {
      const tracker: MapTracker = { key, mask, prefix, listener, serial, gone: false }
      this.#prefixes = [...this.#prefixes, tracker].sort((a, b) => b.key.length - a.key.length || a.serial - b.serial)
      return tracker
    }
    const tracker: ExactTracker = { key, mask, prefix, listener, serial, gone: false, told: this.get(key) }
    this.#exact = [tracker, ...this.#exact]
    if (this.#tellAt === Number.POSITIVE_INFINITY) this.#tellAt = Number.NEGATIVE_INFINITY
    return tracker
  }

  untrack(...trackers: readonly MapTracker[]): void {
    for (const tracker of trackers) tracker.gone = true
    this.#exact = this.#exact.filter(tracker => !tracker.gone)
    this.#prefixes = this.#prefixes.filter(tracker => !tracker.gone)
    if (this.#exact.length === 0) this.#tellAt = Number.POSITIVE_INFINITY
  }

  nextDeadline(): number {
    return this.#tellAt
  }

  expire(now: number): void {
    if (now < this.#tellAt) return
    const begins = this.#tellAt === Number.NEGATIVE_INFINITY
    this.#tellAt = now + STATS_TELL_INTERVAL_MS
    if (begins) return
    for (const tracker of this.#exact) {
      const value = this.get(tracker.key)
      if (value === undefined) continue
      const same = tracker.told !== undefined && sameValue(tracker.told, value)
      tracker.told = value
      if (same || tracker.gone) continue
      tracker.listener({ key: tracker.key, event: MapEvent.MODIFY, before: value, after: value })
    }
  }

  /** Notifies prefix trackers of an added or deleted key. The event's old and new values are both the current value. */
  #announce(key: string, event: MapEventCode, read: () => MapValue): void {
    if (this.#prefixes.length === 0) return
    const value = read()
    for (const tracker of this.#prefixes) {
      if (tracker.gone || !key.startsWith(tracker.key)) continue
      tracker.listener({ key, event, before: value, after: value })
    }
  }
}
