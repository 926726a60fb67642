// The client's view of a map, including write permissions. It has two implementations: the configuration map and the
// statistics map (stats-map.ts).

import { CsError, type CsErrorCode } from '../../../base/cs-errors.js'
import type { LogSink } from '../../../base/log-types.js'
import { whyOnlyEmbedded } from '../../config/keys.js'
import type { MapValue } from '../../config/map.js'
import { PROGRAM_KEYS_MAX } from './limits.js'
import type { LiveMap, MapListener, MapTracker } from './live-map.js'

export interface ProgramMap {
  get(key: string): MapValue | undefined
  /**
   * Returns the first key with this prefix that sorts after `after` in byte order, or the first one if `after` is
   * undefined.
   */
  nextKey(prefix: string, after: string | undefined): string | undefined
  /** Sets a key. `value` is undefined if the client sent an invalid one; a permission error takes precedence. */
  set(key: string, value: MapValue | undefined): CsErrorCode
  delete(key: string): CsErrorCode
  adjust(key: string, step: number): CsErrorCode
  /** Returns OK if such a tracker is allowed, or else an error code. `mask` consists of MapEvent bits. */
  mayTrack(mask: number, prefix: boolean): CsErrorCode
  track(key: string, listener: MapListener, options: { readonly mask: number; readonly prefix: boolean }): MapTracker
  /** Removes trackers. Pass all of a client's trackers in one call, because each call scans every tracker. */
  untrack(...trackers: readonly MapTracker[]): void
}

/** The configuration map with its read-only keys. */
export class ProgramLiveMap implements ProgramMap {
  readonly #map: LiveMap
  readonly #log: LogSink
  #fullLogged = false

  constructor(map: LiveMap, log: LogSink = () => {}) {
    this.#map = map
    this.#log = log
  }

  get(key: string): MapValue | undefined {
    return this.#map.get(key)
  }

  nextKey(prefix: string, after: string | undefined): string | undefined {
    return this.#map.nextKey(prefix, after)
  }

  isReadOnly(key: string): boolean {
    return this.#map.isReadOnly(key)
  }

  set(key: string, value: MapValue | undefined): CsErrorCode {
    if (this.#map.isReadOnly(key)) return CsError.ACCESS
    if (value === undefined) return CsError.INVALID_PARAM
    const refusal = whyOnlyEmbedded(key, value)
    if (refusal !== undefined) {
      this.#log('warning', 'CMAP', `Cannot set ${refusal}`)
      return CsError.INVALID_PARAM
    }
    if (this.#map.size >= PROGRAM_KEYS_MAX && !this.#map.has(key)) {
      this.#logFull(key)
      return CsError.NO_MEMORY
    }
    return this.#map.set(key, value)
  }

  delete(key: string): CsErrorCode {
    return this.#map.isReadOnly(key) ? CsError.ACCESS : this.#map.delete(key)
  }

  /** Logs only once that the map is full, because a client may keep retrying. */
  #logFull(key: string): void {
    if (this.#fullLogged) return
    this.#fullLogged = true
    this.#log(
      'warning',
      'CMAP',
      `Cannot add ${key}: the configuration map has reached its limit of ${PROGRAM_KEYS_MAX} keys`,
    )
  }

  adjust(key: string, step: number): CsErrorCode {
    return this.#map.isReadOnly(key) ? CsError.ACCESS : this.#map.adjust(key, step)
  }

  mayTrack(): CsErrorCode {
    return CsError.OK
  }

  track(key: string, listener: MapListener, options: { readonly mask: number; readonly prefix: boolean }): MapTracker {
    return this.#map.track(key, listener, options)
  }

  untrack(...trackers: readonly MapTracker[]): void {
    this.#map.untrack(...trackers)
  }
}
