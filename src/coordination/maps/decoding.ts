// Decodes the values of a map. Any client can store bytes that are not JSON, so one such value must not hide the other
// keys from a watch. In: keys and bytes. Out: values, or errors that name the map and the key.

import { CsError } from '../../base/cs-errors.js'
import { escapeControls } from '../../base/printable.js'
import { ClusterError } from '../../connection/core/errors.js'
import type { ValueFormat } from '../../connection/core/validation/values.js'

/** Throws a ClusterError for a value of another format. */
export function decodeMapValue<Value>(format: ValueFormat<Value>, map: string, key: string, bytes: Uint8Array): Value {
  try {
    return format.decode(bytes)
  } catch (error) {
    const { message, cause } = error as Error
    const text = `the entry '${key}' of the map '${map}' cannot be read: ${message}`
    throw new ClusterError(CsError.MESSAGE_ERROR, escapeControls(text), { cause })
  }
}

export interface WatchDecoding<Value> {
  readonly map: string
  readonly format: ValueFormat<Value>
  /** Called for each value that cannot be decoded. */
  readonly onUnreadable?: ((error: Error) => void) | undefined
}

interface KeyedBytes {
  readonly key: string
  readonly value: Uint8Array
}

/** The decoder of one watch. */
export class WatchDecoder<Value> {
  /** The keys whose latest value cannot be decoded. */
  readonly unreadable = new Map<string, Error>()
  readonly #options: WatchDecoding<Value>
  /** The keys that have changed during `load`. */
  #changed: Set<string> | undefined

  constructor(options: WatchDecoding<Value>) {
    this.#options = options
  }

  /** The entries that can be decoded. */
  entries(stored: readonly KeyedBytes[]): ReadonlyMap<string, Value> {
    const entries = new Map<string, Value>()
    for (const entry of stored) this.#addTo(entries, entry)
    return entries
  }

  /** Like `entries`, for a scan during which changes may arrive. */
  load(scan: (visit: (entry: KeyedBytes) => void) => Promise<void>): {
    entries: ReadonlyMap<string, Value>
    loaded: Promise<void>
  } {
    const entries = new Map<string, Value>()
    this.#changed = new Set()
    const loaded = scan(entry => this.#addTo(entries, entry)).finally(() => {
      this.#changed = undefined
    })
    return { entries, loaded }
  }

  #addTo(entries: Map<string, Value>, { key, value }: KeyedBytes): void {
    const decoded = this.#changed?.has(key) ? this.previous(value) : this.#decode(key, value)
    if (decoded !== undefined) entries.set(key, decoded)
  }

  /** The new value of a key; undefined if it was deleted, or cannot be decoded. Updates `unreadable`. */
  latest(key: string, bytes: Uint8Array | undefined): Value | undefined {
    this.#changed?.add(key)
    return this.#decode(key, bytes)
  }

  #decode(key: string, bytes: Uint8Array | undefined): Value | undefined {
    const { format, map, onUnreadable } = this.#options
    this.unreadable.delete(key)
    try {
      return bytes && decodeMapValue(format, map, key, bytes)
    } catch (error) {
      this.unreadable.set(key, error as Error)
      onUnreadable?.(error as Error)
      return undefined
    }
  }

  /** A replaced value; undefined if it cannot be decoded, which `latest` has reported. */
  previous(bytes: Uint8Array | undefined): Value | undefined {
    try {
      return bytes && this.#options.format.decode(bytes)
    } catch {
      return undefined
    }
  }
}
