// Encodes, decodes and validates the five packet types of knet wire protocol version 1 (spec: knet 2). It has no state.
// Encrypted packets are decrypted first (security-slots.ts).
//
//   0       1     2         4     5     6
//   version type  source    0     0     ...
//
//   data    6 number u16   8 model   9 -   10 to all   11 fragments   12 fragment   13 channel   14 payload
//   ping    6 link   7 time (16 bytes, opaque to the receiver)   23 number u16   25 timed
//   probe   6 link   7 size u16, in the sender's byte order   9 zeros
//
// A pong echoes its ping, and a probe reply echoes the probe's first nine bytes, each with a new type and source.
//
// The time in a ping is two 64-bit numbers: seconds and nanoseconds. In libknet the upper half of the nanoseconds is
// always 0 and is echoed unread; corosync-ts uses it to announce zstd support. Libknet also ignores `timed` in a pong;
// corosync-ts sets its two highest bits to identify itself (link-up-pace.ts).

import { readU16, readU32, readU64, writeU16, writeU32, writeU64 } from '../../base/wire/cursor.js'

/** The only supported version of the knet wire protocol. */
export const KNET_VERSION = 1

export const KnetType = { data: 0x00, ping: 0x81, pong: 0x82, probe: 0x83, probeReply: 0x84 } as const
const TYPES: readonly number[] = Object.values(KnetType)

const TYPE = 1
const SOURCE = 2
/** The offset of two reserved bytes: the sender's highest supported version (in later libknet releases), and a zero. */
const RESERVED = 4
const HIGHEST_VERSION_MAX = 15
export const DATA_HEADER = 14
export const PING_LENGTH = 26
export const PROBE_HEADER = 9
/** The minimum packet length: a header and one byte. */
const LENGTH_MIN = 7
/** The maximum fragment count. The field has eight bits, and one value is reserved for errors. */
export const FRAGMENTS_MAX = 254
/** The channel for Totem traffic. Other channels belong to virtual network devices, which are not supported. */
const TOTEM_CHANNEL = 0

const LINK = 6
const NUMBER = 6
const MODEL = 8
const TO_ALL = 10
const FRAGMENTS = 11
const FRAGMENT = 12
const CHANNEL = 13
const PROBE_SIZE = 7
const SECONDS = 7
const NANOSECONDS = 15
const READS_ZSTD = 19
/** The ASCII bytes 'zstd', which are not a valid nanosecond value in either byte order. */
const READS_ZSTD_MARK = 0x6474737a
const PING_NUMBER = 23
const TIMED = 25
const OURS = 0xc0

const BIG = false
/** The byte order (little-endian) of fields that only their sender interprets. */
const OWN = true
const MICROSECONDS_PER_SECOND = 1_000_000

export type PacketReject = 'short' | 'version'

/** Returns the reason why a datagram is not a knet packet, or undefined if its header is readable. */
export function rejectPacket(buf: Uint8Array, off: number, len: number): PacketReject | undefined {
  if (len < LENGTH_MIN) return 'short'
  return buf[off] === KNET_VERSION ? undefined : 'version'
}

/**
 * Whether the header looks like a valid knet packet. Data decrypted with the wrong cipher passes one time in ten
 * million.
 */
export function isPacket(buf: Uint8Array, off: number, len: number): boolean {
  if (rejectPacket(buf, off, len) !== undefined || !TYPES.includes(packetType(buf, off))) return false
  return buf[off + RESERVED]! <= HIGHEST_VERSION_MAX && buf[off + RESERVED + 1] === 0
}

/**
 * Whether this is a ping or pong without encryption or authentication. Only these have a fixed length; an authenticated
 * but unencrypted one has the same header and is longer.
 */
export function isClearPing(buf: Uint8Array, off: number, len: number): boolean {
  if (len !== PING_LENGTH || !isPacket(buf, off, len)) return false
  const type = packetType(buf, off)
  return type === KnetType.ping || type === KnetType.pong
}

export function packetType(buf: Uint8Array, off: number): number {
  return buf[off + TYPE]!
}

export function sourceOf(buf: Uint8Array, off: number): number {
  return readU16(buf, off + SOURCE, BIG)
}

/** Returns the link number of a ping, pong, probe or probe reply. */
export function linkOf(buf: Uint8Array, off: number): number {
  return buf[off + LINK]!
}

function writeHeader(buf: Uint8Array, off: number, type: number, source: number): void {
  buf[off] = KNET_VERSION
  buf[off + TYPE] = type
  writeU16(buf, off + SOURCE, source, BIG)
  buf[off + RESERVED] = 0
  buf[off + RESERVED + 1] = 0
}

/** The header of the datagram last read by `readData`. */
export interface DataHeader {
  number: number
  model: number
  toAll: boolean
  fragments: number
  /** The fragment number, from 1 to `fragments`; 0 for an unfragmented packet. */
  fragment: number
}

/** Reads a data header into `into`. Returns false if it is malformed. */
export function readData(buf: Uint8Array, off: number, len: number, into: DataHeader): boolean {
  if (len <= DATA_HEADER || buf[off + CHANNEL] !== TOTEM_CHANNEL) return false
  into.number = readU16(buf, off + NUMBER, BIG)
  into.model = buf[off + MODEL]!
  into.toAll = buf[off + TO_ALL] !== 0
  into.fragments = buf[off + FRAGMENTS]!
  into.fragment = buf[off + FRAGMENT]!
  if (into.number === 0 || into.fragments === 0 || into.fragments > FRAGMENTS_MAX) return false
  return into.fragments === 1 || (into.fragment >= 1 && into.fragment <= into.fragments)
}

/** Writes a data header. `fragment` counts from 1, but an unfragmented packet has number 0 on the wire. */
export function writeDataHeader(
  buf: Uint8Array,
  off: number,
  source: number,
  number: number,
  model: number,
  toAll: boolean,
  fragments: number,
  fragment: number,
): void {
  writeHeader(buf, off, KnetType.data, source)
  writeU16(buf, off + NUMBER, number, BIG)
  buf[off + MODEL] = model
  buf[off + MODEL + 1] = 0
  buf[off + TO_ALL] = toAll ? 1 : 0
  buf[off + FRAGMENTS] = fragments
  buf[off + FRAGMENT] = fragments === 1 ? 0 : fragment
  buf[off + CHANNEL] = TOTEM_CHANNEL
}

/** Writes a ping. `stamp` is a time in whole microseconds, which the pong echoes. */
export function writePing(
  buf: Uint8Array,
  off: number,
  source: number,
  link: number,
  stamp: number,
  number: number,
  timed: boolean,
  readsZstd: boolean,
): void {
  writeHeader(buf, off, KnetType.ping, source)
  buf[off + LINK] = link
  writeU64(buf, off + SECONDS, Math.floor(stamp / MICROSECONDS_PER_SECOND), OWN)
  writeU64(buf, off + NANOSECONDS, (stamp % MICROSECONDS_PER_SECOND) * 1000, OWN)
  if (readsZstd) writeU32(buf, off + READS_ZSTD, READS_ZSTD_MARK, OWN)
  writeU16(buf, off + PING_NUMBER, number, BIG)
  buf[off + TIMED] = timed ? 1 : 0
}

/** When a ping was sent, in microseconds of its sender's clock. */
export function pingSent(buf: Uint8Array, off: number): number {
  return readU64(buf, off + SECONDS, OWN) * MICROSECONDS_PER_SECOND + readU32(buf, off + NANOSECONDS, OWN) / 1000
}

export function pingNumber(buf: Uint8Array, off: number): number {
  return readU16(buf, off + PING_NUMBER, BIG)
}

export function pingIsTimed(buf: Uint8Array, off: number): boolean {
  return buf[off + TIMED] !== 0
}

/** Whether the sender of this ping can decompress zstd. */
export function pingReadsZstd(buf: Uint8Array, off: number): boolean {
  return readU32(buf, off + READS_ZSTD, OWN) === READS_ZSTD_MARK
}

export function markPong(buf: Uint8Array, off: number): void {
  buf[off + TIMED] = buf[off + TIMED]! | OURS
}

export function isLibknetPong(buf: Uint8Array, off: number): boolean {
  return (buf[off + TIMED]! & OURS) !== OURS
}

/** Returns the `stamp` that a pong echoes, or NaN if this node cannot have sent it. */
export function pongStamp(buf: Uint8Array, off: number): number {
  const seconds = readU64(buf, off + SECONDS, OWN)
  const nanoseconds = readU32(buf, off + NANOSECONDS, OWN)
  return nanoseconds % 1000 === 0 ? seconds * MICROSECONDS_PER_SECOND + nanoseconds / 1000 : Number.NaN
}

/** Writes an MTU probe. The receiver echoes the size field without interpreting it. */
export function writeProbe(
  buf: Uint8Array,
  off: number,
  length: number,
  source: number,
  link: number,
  size: number,
): void {
  buf.fill(0, off + PROBE_HEADER, off + length)
  writeHeader(buf, off, KnetType.probe, source)
  buf[off + LINK] = link
  writeU16(buf, off + PROBE_SIZE, size, OWN)
}

export function probeSize(buf: Uint8Array, off: number): number {
  return readU16(buf, off + PROBE_SIZE, OWN)
}

/** Writes the reply to the ping or probe at `off`, and returns its length. */
export function writeAnswer(into: Uint8Array, at: number, buf: Uint8Array, off: number, source: number): number {
  const ping = packetType(buf, off) === KnetType.ping
  const length = ping ? PING_LENGTH : PROBE_HEADER
  for (let i = LINK; i < length; i++) into[at + i] = buf[off + i]!
  writeHeader(into, at, ping ? KnetType.pong : KnetType.probeReply, source)
  return length
}
