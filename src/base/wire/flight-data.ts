// The flight recorder's data format: log records in a ring buffer, as libqb keeps them in memory and writes them to a
// file (spec: config 17). In: records, or the bytes of a possibly damaged file. Out: ring chunks, or the readable
// records and a description of the damage. Everything is little endian. The ring buffer itself is in
// runtime/log/flight-recorder.ts.

import { CHUNK_HEADER_WORDS, ChunkMagic } from './ipc-transport.js'
import { storedText } from './stored-format.js'
import { readText } from './text.js'

export interface FlightRecord {
  /** The time of the record, in ms since 1970. */
  readonly timeMs: number
  /** The syslog priority: 0 is emerg, 7 is debug, and 8 or more is trace. */
  readonly priority: number
  /** The number of the subsystem that logged the record. */
  readonly tag: number
  /** The function that logged the record, and its source line. */
  readonly source: string
  readonly line: number
  readonly message: string
}

/**
 * +0 u32 0 | +4 u32, +8 u32 marks | +12 u32 layout | +16 u32 0 | +20 u32 words in the ring | +24 u32 write position
 * +28 u32 read position | +32 u32 version | +36 u32 sum of the four before | then the ring. Positions count words.
 */
export const FlightHeader = { words: 20, write: 24, read: 28, version: 32, sum: 36, bytes: 40 } as const
const MARKS = [0, 0xccbbccbb, 0xbbccbbcc, 2, 0] as const
const VERSION = 1

/**
 * The flight recorder's ring size must be a multiple of this many words, because qb-blackbox rounds it up to whole
 * pages.
 */
export const RING_STEP_WORDS = 1024

// A record: +0 u32 line | +4 u32 tag | +8 u8 priority | +9 u32 length of the function's name | the name, NUL | i64
// seconds | i64 nanoseconds | u32 length of the message | the message: a format of printf, NUL, the values it asks for.
const RECORD_FIXED_BYTES = 4 + 4 + 1 + 4 + 16 + 4
/** The maximum size of a record's message. qb-blackbox stops reading at a longer one. */
const MESSAGE_BYTES_MAX = 512
const PLAIN_FORMAT = '%s\0'
/** Longest text of a record, in bytes. */
export const FLIGHT_TEXT_MAX = MESSAGE_BYTES_MAX - PLAIN_FORMAT.length - 1
const SOURCE_BYTES_MAX = 64
export const FLIGHT_RECORD_BYTES_MAX = RECORD_FIXED_BYTES + SOURCE_BYTES_MAX + MESSAGE_BYTES_MAX

const encoder = new TextEncoder()

export function encodeFlightHeader(out: Uint8Array, words: number, write: number, read: number): void {
  const view = new DataView(out.buffer, out.byteOffset, FlightHeader.bytes)
  for (const [i, mark] of MARKS.entries()) view.setUint32(i * 4, mark, true)
  view.setUint32(FlightHeader.words, words, true)
  view.setUint32(FlightHeader.write, write, true)
  view.setUint32(FlightHeader.read, read, true)
  view.setUint32(FlightHeader.version, VERSION, true)
  view.setUint32(FlightHeader.sum, words + write + read + VERSION, true)
}

/**
 * Encodes a record into `out`, which holds FLIGHT_RECORD_BYTES_MAX bytes, and truncates long texts. Returns the length.
 */
export function encodeFlightRecord(out: Uint8Array, record: FlightRecord): number {
  const view = new DataView(out.buffer, out.byteOffset, out.length)
  view.setUint32(0, record.line, true)
  view.setUint32(4, record.tag, true)
  view.setUint8(8, record.priority)
  let at = 13
  at += encoder.encodeInto(record.source, out.subarray(at, at + SOURCE_BYTES_MAX - 1)).written
  out[at++] = 0
  view.setUint32(9, at - 13, true)
  const seconds = Math.floor(record.timeMs / 1000)
  view.setBigInt64(at, BigInt(seconds), true)
  view.setBigInt64(at + 8, BigInt(Math.floor((record.timeMs - seconds * 1000) * 1e6)), true)
  const message = at + 20
  at = message + encoder.encodeInto(PLAIN_FORMAT, out.subarray(message)).written
  at += encoder.encodeInto(record.message, out.subarray(at, at + FLIGHT_TEXT_MAX)).written
  out[at++] = 0
  view.setUint32(message - 4, at - message, true)
  return at
}

/** The decoded contents of a flight data file. */
export interface FlightData {
  readonly words: number
  readonly write: number
  readonly read: number
  /** The readable records, oldest first. */
  readonly records: readonly FlightRecord[]
  /** Describes the damage that prevented reading further records, if any. */
  readonly damage: string | undefined
}

/** The input is not flight data, or its header is too damaged to read anything. */
export class FlightDataError extends Error {}

/** Decodes a flight data file. Throws FlightDataError if its header is unusable. */
export function readFlightData(bytes: Uint8Array): FlightData {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  const { words, write, read } = readHeader(view)
  const ring = new RingView(bytes, words)
  const records: FlightRecord[] = []
  const used = (write - read + words) % words
  let passed = 0
  let damage: string | undefined
  // Like qb-blackbox, read up to the first chunk without a valid magic number, regardless of the write position. A
  // daemon that was killed may have written a record without updating the position.
  while (passed + CHUNK_HEADER_WORDS <= words && damage === undefined) {
    const at = (read + passed) % words
    if ((ring.word(at + 1) ?? 0) !== ChunkMagic.VALID >>> 0) {
      if (passed < used)
        damage = ring.word(at + 1) === undefined ? 'the file is truncated' : 'a record has no valid marker'
      break
    }
    const length = ring.word(at) ?? 0
    const chunk = CHUNK_HEADER_WORDS + Math.ceil(length / 4)
    if (passed + chunk > words) damage = 'a record is longer than the ring buffer'
    else {
      const record = readRecord(ring.bytes((at + CHUNK_HEADER_WORDS) % words, length))
      if (typeof record === 'string') damage = record
      else records.push(record)
    }
    if (damage === undefined) passed += chunk
  }
  if (damage !== undefined) damage += ` (${passed * 4} of ${used * 4} bytes are readable)`
  return { words, write, read, records, damage }
}

function readHeader(view: DataView): { words: number; write: number; read: number } {
  const markBytes = MARKS.length * 4
  if (view.byteLength < markBytes || MARKS.some((mark, i) => view.getUint32(i * 4, true) !== mark)) {
    throw new FlightDataError('not a corosync flight data file')
  }
  if (view.byteLength === markBytes) {
    throw new FlightDataError('the flight recorder was not running when this was written')
  }
  if (view.byteLength < FlightHeader.bytes) throw new FlightDataError('the file ends in its header')
  const words = view.getUint32(FlightHeader.words, true)
  const write = view.getUint32(FlightHeader.write, true)
  const read = view.getUint32(FlightHeader.read, true)
  const version = view.getUint32(FlightHeader.version, true)
  const sum = view.getUint32(FlightHeader.sum, true)
  if ((words + write + read + version) >>> 0 !== sum || write >= words || read >= words) {
    throw new FlightDataError('the header of the file is damaged')
  }
  if (version !== VERSION) throw new FlightDataError(`flight data of an unknown version, ${version}`)
  return { words, write, read }
}

/** A view of the ring buffer in a file that may be truncated. Positions wrap around at the end of the ring. */
class RingView {
  readonly #bytes: Uint8Array
  readonly #view: DataView
  readonly #ringBytes: number

  constructor(file: Uint8Array, words: number) {
    this.#bytes = file.subarray(FlightHeader.bytes)
    this.#view = new DataView(this.#bytes.buffer, this.#bytes.byteOffset, this.#bytes.length)
    this.#ringBytes = words * 4
  }

  /** Reads the 32-bit word at a ring position. Returns undefined if it lies past the end of the file. */
  word(place: number): number | undefined {
    const at = (place * 4) % this.#ringBytes
    return at + 4 <= this.#bytes.length ? this.#view.getUint32(at, true) : undefined
  }

  /** Reads `length` bytes from a ring position. Returns undefined if they extend past the end of the file. */
  bytes(place: number, length: number): Uint8Array | undefined {
    const at = place * 4
    const first = this.#bytes.subarray(at, Math.min(at + length, this.#ringBytes))
    const rest = this.#bytes.subarray(0, Math.max(0, at + length - this.#ringBytes))
    if (first.length + rest.length < length) return undefined
    if (rest.length === 0) return first
    const joined = new Uint8Array(length)
    joined.set(first)
    joined.set(rest, first.length)
    return joined
  }
}

/** Decodes one flight record, or returns a description of its damage. */
function readRecord(bytes: Uint8Array | undefined): FlightRecord | string {
  if (bytes === undefined) return 'the file is truncated'
  if (bytes.length < RECORD_FIXED_BYTES) return 'a record is too short'
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  const sourceBytes = view.getUint32(9, true)
  const time = 13 + sourceBytes
  const message = time + 20
  if (message > bytes.length) return 'a name extends beyond the end of its record'
  const messageBytes = view.getUint32(message - 4, true)
  if (messageBytes > bytes.length - message) return 'a string extends beyond the end of its record'
  if (messageBytes > MESSAGE_BYTES_MAX) return 'a string is too long'
  return {
    line: view.getUint32(0, true),
    tag: view.getUint32(4, true),
    priority: view.getUint8(8),
    source: readText(bytes, 13, Math.max(0, sourceBytes - 1)),
    timeMs: Number(view.getBigInt64(time, true)) * 1000 + Number(view.getBigInt64(time + 8, true)) / 1e6,
    message: storedText(bytes.subarray(message, message + messageBytes)),
  }
}
