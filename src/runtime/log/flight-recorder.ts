// The flight recorder: keeps the latest log records, even those that no destination accepts, in a fixed-size ring
// buffer with the layout of libqb's flight data. In: records. Out: the same bytes in a file, updated with every record,
// so that they survive any kind of exit. Does not name or rotate files.

import { closeSync, ftruncateSync, openSync, renameSync, rmSync, writeSync } from 'node:fs'
import type { Subsystem } from '../../base/log-types.js'
import {
  encodeFlightHeader,
  encodeFlightRecord,
  FLIGHT_RECORD_BYTES_MAX,
  FLIGHT_TEXT_MAX,
  type FlightData,
  FlightHeader,
  RING_STEP_WORDS,
  readFlightData,
} from '../../base/wire/flight-data.js'
import { CHUNK_HEADER_WORDS, ChunkMagic } from '../../base/wire/ipc-transport.js'
import { printable, sourceFolder } from './format.js'
import type { LogRecord } from './record.js'
import { levelRank } from './settings.js'
import { subsystemTag } from './subsystem-tags.js'

/**
 * The size of the flight recorder: about 30 000 records, or several hundred membership changes. Memory and disk space
 * are used only as it fills.
 */
export const FLIGHT_RING_BYTES = 4 << 20
/** Old records are evicted in batches, because each eviction must first update the read position in the file. */
const ROOM_WORDS_MIN = 4096
const FILE_MODE = 0o600
/** The retry interval after a failed write, because a full disk may have room again. */
const RETRY_MS = 60_000
const TRACE = levelRank('trace')
const NOTHING = new Uint8Array(4)

/** The path of a flight recorder's file, and callbacks for its state. */
export interface FlightFileOwner {
  readonly path: string
  /**
   * Called when the file holds all records, and again after recovery from a failure. An error thrown here counts as a
   * failure.
   */
  readonly written: () => void
  /** Called once when the file cannot be written. The recorder keeps retrying. */
  readonly failed: (error: Error) => void
}

export class FlightRecorder {
  /** The header followed by the ring, exactly as in the file. */
  readonly #bytes: Uint8Array
  readonly #ring: Int32Array
  readonly #scratch = new Uint8Array(FLIGHT_RECORD_BYTES_MAX + 4)
  readonly #scratchWords = new Int32Array(this.#scratch.buffer, 0, this.#scratch.length >> 2)
  #write = 0
  #read = 0
  #fd: number | undefined
  #owner: FlightFileOwner | undefined
  /** The retry timer, which is set while a write failure has left the file missing or incomplete. */
  #retry: NodeJS.Timeout | undefined

  constructor(ringBytes: number = FLIGHT_RING_BYTES) {
    if (ringBytes % (RING_STEP_WORDS * 4) !== 0) throw new RangeError(`a ring of ${ringBytes} bytes cannot be read`)
    this.#bytes = new Uint8Array(FlightHeader.bytes + ringBytes)
    this.#ring = new Int32Array(this.#bytes.buffer, FlightHeader.bytes)
    encodeFlightHeader(this.#bytes, this.#ring.length, 0, 0)
  }

  record({ timeMs, level, subsystem, message }: LogRecord): void {
    this.#add(timeMs, levelRank(level), subsystem, sourceFolder(subsystem), 0, printable(message))
  }

  /**
   * Stores an object as JSON in as many records as needed. Each has `schema` as its source, and its part number, from
   * 1, as its line.
   */
  recordObject(timeMs: number, subsystem: Subsystem, schema: string, value: object): void {
    // Escape to ASCII, so that the text can be split anywhere.
    const text = JSON.stringify(value).replace(
      /[^ -~]/g,
      unit => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`,
    )
    for (let part = 0; part * FLIGHT_TEXT_MAX < text.length; part++) {
      const piece = text.slice(part * FLIGHT_TEXT_MAX, (part + 1) * FLIGHT_TEXT_MAX)
      this.#add(timeMs, TRACE, subsystem, schema, part + 1, piece)
    }
  }

  read(): FlightData {
    return readFlightData(this.#bytes)
  }

  /** Starts mirroring all current and future records to a file, as soon as it can be written. */
  open(owner: FlightFileOwner): void {
    this.close()
    this.#owner = owner
    this.#renew()
  }

  get isOpen(): boolean {
    return this.#owner !== undefined
  }

  /** The file has all records. */
  get isWritten(): boolean {
    return this.#fd !== undefined && this.#retry === undefined
  }

  close(): void {
    const fd = this.#fd
    this.#fd = undefined
    this.#owner = undefined
    clearTimeout(this.#retry)
    this.#retry = undefined
    try {
      if (fd !== undefined) closeSync(fd)
    } catch {
      // A failed close cannot be remedied.
    }
  }

  /** Writes a snapshot of the records to a file. Throws a system error. */
  save(path: string): void {
    closeSync(this.#create(path))
  }

  #add(timeMs: number, priority: number, subsystem: Subsystem, source: string, line: number, message: string): void {
    const record = { timeMs, priority, tag: subsystemTag(subsystem), source, line, message }
    const length = encodeFlightRecord(this.#scratch, record)
    const payload = Math.ceil(length / 4)
    const chunk = CHUNK_HEADER_WORDS + payload
    // The newest record is always followed by an empty chunk header, which libqb's readers rely on.
    const written = chunk + CHUNK_HEADER_WORDS
    if (this.#free() <= written) this.#makeRoom(written)
    const begin = this.#write
    this.#put(begin, length)
    this.#put(begin + 1, ChunkMagic.VALID)
    for (let i = 0; i < payload; i++) this.#put(begin + CHUNK_HEADER_WORDS + i, this.#scratchWords[i]!)
    for (let i = chunk; i < written; i++) this.#put(begin + i, 0)
    this.#write = (begin + chunk) % this.#ring.length
    this.#updateHeader()
    this.#mirror(fd => {
      try {
        this.#writeRing(fd, begin, written)
      } catch (error) {
        this.#endAt(fd, begin)
        throw error
      }
      this.#writeHeader(fd)
    })
  }

  #put(place: number, word: number): void {
    this.#ring[place % this.#ring.length] = word
  }

  #free(): number {
    const words = this.#ring.length
    return words - ((this.#write - this.#read + words) % words)
  }

  /** Forgets the oldest records. */
  #makeRoom(words: number): void {
    const wanted = Math.min(Math.max(words + 1, ROOM_WORDS_MIN), this.#ring.length >> 1)
    while (this.#free() < wanted) {
      const length = this.#ring[this.#read]!
      this.#read = (this.#read + CHUNK_HEADER_WORDS + Math.ceil(length / 4)) % this.#ring.length
    }
    this.#updateHeader()
    this.#mirror(fd => this.#writeHeader(fd))
  }

  #updateHeader(): void {
    encodeFlightHeader(this.#bytes, this.#ring.length, this.#write, this.#read)
  }

  /** Brings the file up to date, if there is one that can be written. */
  #mirror(write: (fd: number) => void): void {
    if (this.#fd === undefined || this.#retry !== undefined) return
    try {
      write(this.#fd)
    } catch (error) {
      this.#retryLater()
      // Called later, because the owner logs the error, which adds a record.
      setImmediate(() => this.#owner?.failed(error as Error))
    }
  }

  /** Rewrites the whole file. The old one is kept until the new one is complete. */
  #renew(): void {
    const owner = this.#owner
    if (owner === undefined) return
    const isFirst = this.#retry === undefined
    this.#retry = undefined
    try {
      const fd = this.#create(owner.path)
      if (this.#fd !== undefined) closeSync(this.#fd)
      this.#fd = fd
      owner.written()
    } catch (error) {
      this.#retryLater()
      if (isFirst) owner.failed(error as Error)
    }
  }

  #retryLater(): void {
    this.#retry = setTimeout(() => this.#renew(), RETRY_MS).unref()
  }

  #writeHeader(fd: number): void {
    writeWhole(fd, this.#bytes, 0, FlightHeader.bytes, 0)
  }

  #writeRing(fd: number, begin: number, words: number): void {
    const first = Math.min(words, this.#ring.length - begin)
    const at = FlightHeader.bytes + begin * 4
    writeWhole(fd, this.#bytes, at, first * 4, at)
    if (first < words) writeWhole(fd, this.#bytes, FlightHeader.bytes, (words - first) * 4, FlightHeader.bytes)
  }

  /** Restores the empty chunk header after the newest record, which a partial write overwrote. */
  #endAt(fd: number, begin: number): void {
    try {
      for (let i = 0; i < CHUNK_HEADER_WORDS; i++) {
        const place = (begin + i) % this.#ring.length
        writeWhole(fd, NOTHING, 0, NOTHING.length, FlightHeader.bytes + place * 4)
      }
    } catch {
      // Ignore the error: the file's header still records where the valid records end.
    }
  }

  /**
   * Creates a file with all current records, and returns it open. It is sparse, with the full length that readers
   * expect. An older file of this name is replaced only by a complete one.
   */
  #create(path: string): number {
    const unfinished = `${path}.new`
    const fd = openSync(unfinished, 'w', FILE_MODE)
    try {
      const words = this.#ring.length
      ftruncateSync(fd, this.#bytes.length)
      this.#writeRing(fd, this.#read, ((this.#write - this.#read + words) % words) + CHUNK_HEADER_WORDS)
      this.#writeHeader(fd)
      renameSync(unfinished, path)
      return fd
    } catch (error) {
      closeSync(fd)
      rmSync(unfinished, { force: true })
      throw error
    }
  }
}

/** Writes all the bytes. On a nearly full disk a write may be short; the next one then throws the actual error. */
function writeWhole(fd: number, bytes: Uint8Array, from: number, length: number, at: number): void {
  for (let done = 0; done < length; ) done += writeSync(fd, bytes, from + done, length - done, at + done)
}
