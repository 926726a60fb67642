// The client of the cmap service: the configuration map and the statistics map, with typed values (spec: services 7).
// In: calls. Out: promises of values, iterators, and change events.

import { CsError } from '../../base/cs-errors.js'
import {
  CMAP_KEY_LENGTH_MAX,
  CMAP_TRACK_PREFIX,
  type CmapEntry,
  CmapMapId,
  type CmapRawValue,
  CmapRequest,
  CmapType,
  cmapAdjustRequest,
  cmapDeleteRequest,
  cmapGetRequest,
  cmapHandleRequest,
  cmapIterationRequest,
  cmapMapRequest,
  cmapSetRequest,
  cmapTrackRequest,
  readCmapGetAnswer,
  readCmapHandleAnswer,
  readCmapIterNextAnswer,
  readCmapNotify,
} from '../../base/wire/cmap-ipc.js'
import { textLength } from '../../base/wire/text.js'
import {
  isKeyName,
  isMapValue,
  KEY_LENGTH_MAX,
  KEY_LENGTH_MIN,
  type MapValue,
  VALUE_LENGTH_MAX,
} from '../../engine/config/map.js'
import { CMAP_HANDLES_MAX, PROGRAM_KEYS_MAX } from '../../engine/services/cmap/limits.js'
import { readValue, typeNumber, valueLength, writeValue } from '../../engine/services/cmap/value-bytes.js'
import { ClusterError, callError } from './errors.js'
import { type DisposableTracking, EventStream } from './event-stream.js'
import { callOn, type ServiceAccess, ServiceClient } from './service-client.js'
import {
  argumentBytes,
  type Bytes,
  checkObject,
  checkText,
  checkWhole,
  checkWord,
  wrongArgument,
} from './validation/arguments.js'
import { LENIENT, type Strictness } from './validation/ignored-input.js'
import { checkOptions, unchecked } from './validation/options.js'

/** A change of a key, as `track` of `cluster.cmap` or `cluster.stats` reports it. */
export interface MapChange {
  readonly key: string
  readonly event: 'add' | 'modify' | 'delete'
  /** The old value. Undefined for a new key, and in the stats map, which does not report old values. */
  readonly before: MapValue | undefined
  /** The new value. Undefined for a deleted key. */
  readonly after: MapValue | undefined
}

/** A value to write. It has the form that `get` returns, except that a binary value may be any `Bytes`. */
export type MapInput = MapValue | { readonly type: 'bin'; readonly value: Bytes }

/** Selects the changes that `track` of `cluster.cmap` or `cluster.stats` reports. */
export interface TrackOptions {
  /** Follow all keys that start with the given key; with an empty key, all keys. */
  readonly prefix?: boolean
  /** The kinds of changes to report; all by default. */
  readonly events?: readonly MapChange['event'][]
}

const EVENT_BITS: Readonly<Record<MapChange['event'], number>> = { delete: 1, modify: 2, add: 4 }
const EVENTS = Object.keys(EVENT_BITS) as MapChange['event'][]

/** Values of up to this number of bytes are fetched with one request. Most values are shorter. */
const ROOM = 512
const INSTANCE_BYTES = 8
const MAP_TYPES = Object.keys(CmapType).filter(type => type !== 'none')
/** Descriptions of the daemon's limits, for error messages. The daemon's responses contain only an error code. */
const KEYS_LIMIT = { [CsError.NO_MEMORY]: `the map has reached its limit of ${PROGRAM_KEYS_MAX} keys` }
const TRACKERS_LIMIT = { [CsError.NO_RESOURCES]: `this client has reached its limit of ${CMAP_HANDLES_MAX} trackers` }
const ITERATORS_LIMIT = { [CsError.NO_RESOURCES]: `this client has reached its limit of ${CMAP_HANDLES_MAX} iterators` }
/** The step of `adjust` is a signed 32-bit integer. */
const STEP_MAX = 0x7fffffff

/**
 * `cluster.cmap` and `cluster.stats`: the typed configuration keys and statistics of one node, as in libcmap. They are
 * not replicated; use `cluster.map()` for application data.
 *
 * @example
 * ```ts
 * await cluster.cmap.set('my.limit', { type: 'u32', value: 10 })
 * for await (const [key, { value }] of cluster.cmap.entries('my.')) console.log(key, value)
 * ```
 */
export class ConfigurationMap {
  readonly #client: ServiceClient
  readonly #trackings = new Map<number, EventStream<MapChange>>()
  readonly #strictness: Strictness
  readonly #kind: 'cmap' | 'stats'
  readonly #access: ServiceAccess
  #serial = 0

  /** Created by `connect`. */
  constructor(map: keyof typeof CmapMapId, access: ServiceAccess, strictness = LENIENT) {
    this.#strictness = strictness
    this.#access = access
    this.#kind = map === 'stats' ? 'stats' : 'cmap'
    this.#client = new ServiceClient(
      'cmap',
      access,
      {
        event: (buf, off, len) => this.#changed(buf, off, len),
        lost: error => {
          for (const stream of this.#trackings.values()) stream.end(error)
        },
      },
      async connection => {
        await callOn(connection, 'selecting a map', cmapMapRequest(CmapMapId[map]), access)
      },
    )
  }

  /**
   * Changes with every outage, after which the keys that clients have written may be gone.
   * @internal
   */
  get generation(): number {
    return this.#access.reconnector?.losses ?? 0
  }

  /** Connects now instead of at the first call. Rejects with ConnectionError. */
  connect(): Promise<void> {
    return this.#client.open()
  }

  /** The value of a key; undefined if the key does not exist. */
  async get(key: string): Promise<MapValue | undefined> {
    checkKey(key)
    for (let room = ROOM; ; ) {
      try {
        const answer = readCmapGetAnswer(await this.#client.call(`get ${key}`, cmapGetRequest(key, room)))
        if (answer === undefined) throw callError(CsError.MESSAGE_ERROR, `get ${key}`)
        if (room > 0) return received(key, answer)
        room = answer.length
        // The value may have changed size since the first request. If it is now empty, no further request is needed.
        if (room === 0) return received(key, answer)
      } catch (error) {
        if (isCode(error, CsError.NOT_EXIST)) return undefined
        // INVALID_PARAM means that the buffer was too small. A request with size 0 returns the length of the value.
        if (!isCode(error, CsError.INVALID_PARAM) || room === 0) throw error
        room = 0
      }
    }
  }

  /**
   * Writes a value; the type of an existing key may change. Rejects with ACCESS if the key is read-only for clients,
   * NAME_TOO_LONG for an invalid key, INVALID_PARAM for a value that does not match its type.
   */
  async set(key: string, value: MapInput): Promise<void> {
    checkKey(key)
    const stored = typedValue(value)
    if (!isMapValue(stored)) throw callError(CsError.INVALID_PARAM, `set ${key}`, valueLimit(stored))
    await this.#client.call(`set ${key}`, cmapSetRequest(key, typeNumber(stored), storable(stored)), KEYS_LIMIT)
  }

  /** Deletes a key. Rejects with NOT_EXIST if it does not exist, ACCESS if clients may not delete it. */
  async delete(key: string): Promise<void> {
    checkKey(key)
    await this.#client.call(`delete ${key}`, cmapDeleteRequest(key))
  }

  /** Adds one to an integer; it wraps at the width of its type. */
  inc(key: string): Promise<void> {
    return this.adjust(key, 1)
  }

  /** Subtracts one from an integer; it wraps at the width of its type. */
  dec(key: string): Promise<void> {
    return this.adjust(key, -1)
  }

  /** Adds to an integer. Rejects with NOT_EXIST, ACCESS, or INVALID_PARAM if the value is not an integer. */
  async adjust(key: string, step: number): Promise<void> {
    checkKey(key)
    checkWhole('step', step, -STEP_MAX - 1, STEP_MAX)
    await this.#client.call(`adjust ${key}`, cmapAdjustRequest(key, step))
  }

  /** Keys that start with `prefix`, in byte order. Keys that are added or deleted meanwhile may or may not appear. */
  async *keys(prefix = ''): AsyncGenerator<string, void, undefined> {
    for await (const { key } of this.#iterate(prefix)) yield key
  }

  /** Like `keys`, but yields each key with its value. */
  async *entries(prefix = ''): AsyncGenerator<readonly [string, MapValue], void, undefined> {
    for await (const { key } of this.#iterate(prefix)) {
      const value = await this.get(key)
      if (value !== undefined) yield [key, value]
    }
  }

  /** Yields all keys with their values, like `entries()`. */
  [Symbol.asyncIterator](): AsyncGenerator<readonly [string, MapValue], void, undefined> {
    return this.entries()
  }

  /**
   * Follows the changes of a key, or of all keys with a prefix. Resolves when the tracking has started; the key need
   * not exist. The stats map reports changed values for single keys only. For a prefix it reports only added and
   * deleted keys: ask for the events add and delete there.
   */
  track(key: string, options: TrackOptions = {}): Promise<DisposableTracking<MapChange>> {
    return this.#track(key, options, false)
  }

  /**
   * Like `track`, for the library's own use.
   * @internal
   */
  trackInternally(key: string, options: TrackOptions = {}): Promise<DisposableTracking<MapChange>> {
    return this.#track(key, options, true)
  }

  async #track(key: string, options: TrackOptions, isInternal: boolean): Promise<DisposableTracking<MapChange>> {
    if (key !== '') checkKey(key)
    checkOptions(options, { prefix: unchecked, events: checkEvents }, 'cmap.track', this.#strictness)
    const { prefix = false, events = EVENTS } = options
    const mask = events.reduce((bits, event) => bits | EVENT_BITS[event], prefix ? CMAP_TRACK_PREFIX : 0)
    const serial = ++this.#serial
    const instance = new Uint8Array(INSTANCE_BYTES)
    new DataView(instance.buffer).setUint32(0, serial, true)
    const what = `tracking ${key === '' ? 'all keys' : key}`
    let handle: Uint8Array | undefined
    let unsubscribe = async (): Promise<void> => {}
    const stream = new EventStream<MapChange>(what, async () => {
      await unsubscribe()
      this.#trackings.delete(serial)
    })
    this.#trackings.set(serial, stream)
    try {
      unsubscribe = await this.#client.subscribe({
        kind: this.#kind,
        name: key,
        isInternal,
        start: async call => {
          handle = readCmapHandleAnswer(await call(what, cmapTrackRequest(key, mask, instance), TRACKERS_LIMIT))
        },
        stop: async call => handle && call(`stopping ${what}`, cmapHandleRequest(CmapRequest.trackDelete, handle)),
        failed: error => stream.end(error),
      })
    } catch (error) {
      this.#trackings.delete(serial)
      throw error
    }
    return stream
  }

  /**
   * Closes this client for all users of the cluster handle.
   * @internal
   */
  close(error?: ClusterError): void {
    for (const stream of this.#trackings.values()) stream.end(error)
    this.#trackings.clear()
    this.#client.close(error)
  }

  async *#iterate(prefix: string): AsyncGenerator<CmapEntry, void, undefined> {
    checkText('prefix', prefix)
    if (prefix.length > CMAP_KEY_LENGTH_MAX)
      throw callError(CsError.NAME_TOO_LONG, `iterating over ${prefix}`, keyLimit(prefix))
    const what = `iterating over '${prefix}'`
    const call = this.#client.pinned()
    const handle = readCmapHandleAnswer(await call(what, cmapIterationRequest(prefix), ITERATORS_LIMIT))
    if (handle === undefined) throw callError(CsError.MESSAGE_ERROR, what)
    try {
      const next = cmapHandleRequest(CmapRequest.iterNext, handle)
      for (;;) {
        const entry = readCmapIterNextAnswer(await call(what, next))
        if (entry === undefined) throw callError(CsError.MESSAGE_ERROR, what)
        yield entry
      }
    } catch (error) {
      if (!isCode(error, CsError.NO_SECTIONS)) throw error
    } finally {
      await call(what, cmapHandleRequest(CmapRequest.iterFinalize, handle)).catch(() => {})
    }
  }

  #changed(buf: Uint8Array, off: number, len: number): void {
    const change = readCmapNotify(buf, off, len)
    if (change === undefined) return
    const { instance, key, before, after } = change
    const stream = this.#trackings.get(new DataView(instance.buffer).getUint32(0, true))
    const event = EVENTS.find(name => EVENT_BITS[name] === change.event)
    if (stream === undefined || event === undefined) return
    stream.push({
      key,
      event,
      before: typed(before),
      after: typed(after),
    })
  }
}

/**
 * Validates a key name in the client, because the daemon checks only new keys and a long name would not fit the
 * request.
 */
function checkKey(key: string): void {
  checkText('key', key)
  if (key.length > CMAP_KEY_LENGTH_MAX || !isKeyName(key))
    throw callError(CsError.NAME_TOO_LONG, `'${key}' is not a valid key`, keyLimit(key))
}

function keyLimit(key: string): string {
  const length = textLength(key)
  return length < KEY_LENGTH_MIN || length > KEY_LENGTH_MAX
    ? `a key name must have ${KEY_LENGTH_MIN} to ${KEY_LENGTH_MAX} bytes, not ${length}`
    : 'a key name may contain only letters, digits and . _ - / :'
}

/** Explains why a value of the right type is rejected. */
function valueLimit(value: MapValue): string {
  const { type } = value
  if (type !== 'str' && type !== 'bin') return `${value.value} is out of range for the type '${type}'`
  const length = type === 'str' ? textLength(value.value) : value.value.length
  return length > VALUE_LENGTH_MAX
    ? `a value may have at most ${VALUE_LENGTH_MAX} bytes, not ${length}`
    : 'a string must not contain NUL'
}

/** Checks that a value matches its declared type, and converts binary values. Ranges are checked elsewhere. */
function typedValue(value: MapInput): MapValue {
  checkObject('value', value)
  checkWord('value.type', value.type, MAP_TYPES)
  const { type } = value
  if (type === 'bin') return { type, value: argumentBytes('value.value', value.value) }
  const wanted = type === 'str' ? 'string' : type === 'i64' || type === 'u64' ? 'bigint' : 'number'
  if (typeof value.value !== wanted)
    throw wrongArgument('value.value', `a ${wanted} for the type '${type}'`, value.value)
  return value
}

function checkEvents(name: string, events: unknown): void {
  if (!Array.isArray(events)) throw wrongArgument(name, 'an array', events)
  for (const event of events) checkWord(`${name}[]`, event, EVENTS)
}

/** The bytes that the daemon expects: a text without its terminating NUL. */
function storable(value: MapValue): Uint8Array {
  const bytes = new Uint8Array(valueLength(value))
  writeValue(value, bytes, 0)
  return value.type === 'str' ? bytes.subarray(0, -1) : bytes
}

/** Decodes a value from the daemon. Type 0 means that the key has no value. */
function received(key: string, { type, bytes }: CmapRawValue): MapValue {
  if (type === CmapType.none) return { type: 'bin', value: new Uint8Array(0) }
  const value = typed({ type, bytes })
  if (value === undefined) throw callError(CsError.MESSAGE_ERROR, `get ${key}`)
  return value
}

function typed({ type, bytes }: CmapRawValue): MapValue | undefined {
  return readValue(type, bytes, 0, bytes.length)
}

function isCode(error: unknown, code: number): boolean {
  return error instanceof ClusterError && error.number === code
}
