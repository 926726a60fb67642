// The messages of simulated clients, built so that a receiver can identify each one and verify every byte. A 16-byte
// header (pid, counter, pattern offset, length) is followed by bytes from one long pattern. Shorter messages have no
// header, and their counter follows from the order.

import { Prng } from '../prng.js'

export const MESSAGE_HEADER_LENGTH = 16
/** The maximum message length, and so the pattern's length after the last offset. */
export const LONGEST_MESSAGE = 1024 * 1024
/** The number of pattern offsets at which a message may start. */
const PATTERN_PLACES = 64 * 1024

let pattern: Buffer | undefined

/** Returns the pattern, which is the same in every run. It is a Buffer for its native range comparison. */
function thePattern(): Buffer {
  if (pattern === undefined) {
    pattern = Buffer.alloc(LONGEST_MESSAGE + PATTERN_PLACES)
    const prng = new Prng(1, 'pattern')
    for (let i = 0; i < pattern.length; i++) pattern[i] = prng.u32() & 0xff
  }
  return pattern
}

export function randomPlace(prng: Prng): number {
  return prng.int(PATTERN_PLACES)
}

export function writeMessage(into: Uint8Array, pid: number, counter: number, place: number, length: number): void {
  into.set(thePattern().subarray(place, place + length))
  if (length < MESSAGE_HEADER_LENGTH) return
  writeU32(into, 0, pid)
  writeU32(into, 4, counter)
  writeU32(into, 8, place)
  writeU32(into, 12, length)
}

/** Reads the counter from a message's header. */
export function readCounter(buf: Uint8Array, off: number): number {
  return readU32(buf, off + 4)
}

/** Reads the pattern offset from a message's header. */
export function readPlace(buf: Uint8Array, off: number): number {
  return readU32(buf, off + 8)
}

/** Are these bytes the message that was written with these arguments? */
export function isMessage(
  buf: Uint8Array,
  off: number,
  len: number,
  pid: number,
  counter: number,
  place: number,
  length: number,
): boolean {
  if (len !== length) return false
  let from = 0
  if (len >= MESSAGE_HEADER_LENGTH) {
    if (readU32(buf, off) !== pid || readU32(buf, off + 4) !== counter) return false
    if (readU32(buf, off + 8) !== place || readU32(buf, off + 12) !== length) return false
    from = MESSAGE_HEADER_LENGTH
  }
  return thePattern().compare(buf, off + from, off + len, place + from, place + len) === 0
}

function writeU32(into: Uint8Array, at: number, value: number): void {
  into[at] = value & 0xff
  into[at + 1] = (value >>> 8) & 0xff
  into[at + 2] = (value >>> 16) & 0xff
  into[at + 3] = value >>> 24
}

function readU32(buf: Uint8Array, at: number): number {
  return (buf[at]! | (buf[at + 1]! << 8) | (buf[at + 2]! << 16) | (buf[at + 3]! << 24)) >>> 0
}
