// The packet fields that the redundant ring protocol reads, and its own two messages (spec: legacy 13.3, 13.6):
//
//   0       1   2        4             8               12
//   | type  | 0 | 0xff22 | ring number | activator     |     type 6: ring test, 7: ring activate
//   | 0     | 0 | 0xff22 | node id     | seq           | token_seq ...     the start of a token
//
// Numbers are in the sender's byte order, which the 0xff22 marker indicates.

const TOKEN = 0
const RING_TEST = 6
const RING_ACTIVATE = 7
const DETECTOR_AT = 2
const RING_NUMBER_AT = 4
const ACTIVATOR_AT = 8
const TOKEN_SEQ_AT = 12
export const RING_TEST_LENGTH = 12

export type RingPacketKind = 'token' | 'test' | 'activate' | 'other'

/** Classifies a packet. Truncated packets and unknown types are 'other', and the node rejects them later. */
export function ringPacketKind(buf: Uint8Array, off: number, len: number): RingPacketKind {
  if (len < RING_TEST_LENGTH) return 'other'
  const type = buf[off]
  if (type === RING_TEST) return 'test'
  if (type === RING_ACTIVATE) return 'activate'
  return type === TOKEN && len >= TOKEN_SEQ_AT + 4 ? 'token' : 'other'
}

export function tokenSeqOf(buf: Uint8Array, off: number): number {
  return readNumber(buf, off, TOKEN_SEQ_AT)
}

export function activatorOf(buf: Uint8Array, off: number): number {
  return readNumber(buf, off, ACTIVATOR_AT)
}

export function writeRingTest(buf: Uint8Array, ring: number, activator: number): void {
  buf[0] = RING_TEST
  buf[1] = 0
  buf[DETECTOR_AT] = 0x22
  buf[DETECTOR_AT + 1] = 0xff
  writeNumber(buf, RING_NUMBER_AT, ring)
  writeNumber(buf, ACTIVATOR_AT, activator)
}

/** Turns the ring test in `buf` into an activate message. */
export function toActivate(buf: Uint8Array): void {
  buf[0] = RING_ACTIVATE
}

function readNumber(buf: Uint8Array, off: number, at: number): number {
  const a = buf[off + at]!
  const b = buf[off + at + 1]!
  const c = buf[off + at + 2]!
  const d = buf[off + at + 3]!
  const littleEndian = buf[off + DETECTOR_AT] === 0x22
  return (littleEndian ? (d << 24) | (c << 16) | (b << 8) | a : (a << 24) | (b << 16) | (c << 8) | d) >>> 0
}

function writeNumber(buf: Uint8Array, at: number, value: number): void {
  for (let i = 0; i < 4; i++) buf[at + i] = value >>> (8 * i)
}
