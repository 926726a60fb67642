// Which generation of the engine sent a datagram that this ring cannot read, judged by its first bytes (spec: legacy
// 18.1). Rings of several generations on one network ignore each other, and the log can then name both.

/** The shortest encrypted packet of 1.x, which has no magic bytes: hash, salt, one byte of data and the type byte. */
export const SEALED_MIN = 37
/** The knet packet types: data, host info, ping, pong, MTU probe and probe reply. */
const KNET_TYPES: readonly number[] = [0x00, 0x01, 0x81, 0x82, 0x83, 0x84]
/** The length of knet's header: version, type, source, highest version and a zero. */
const KNET_HEADER = 6
const KNET_HIGHEST_VERSION_MAX = 15
/** Openais 0.80 leaves the second byte of this message type uninitialised. */
const HOLD_CANCEL = 5

/**
 * Guesses the generation for the log, named as in `totem.wire` where there is such a value. Undefined for a datagram
 * that no generation sends. All packets that are encrypted from the first byte look alike, including this ring's own
 * with another key.
 */
export function guessGeneration(buf: Uint8Array, off: number, len: number): string | undefined {
  if (len < 4) return undefined
  const first = buf[off]!
  const second = buf[off + 1]!
  const third = buf[off + 2]!
  const fourth = buf[off + 3]!
  // Check the byte order detector first, because the other bytes are small numbers in several generations.
  const isDetector = (third === 0x22 && fourth === 0xff) || (third === 0xff && fourth === 0x22)
  if (isDetector && first <= 7 && (second <= 2 || first === HOLD_CANCEL)) return '1.4'
  if (third === 0 && fourth === 0) {
    if (first === 0xfe && second === 0xfe) return '2.4'
    if (first === 0xff && second === 0xff) return '2.2'
    if (first <= 4 && second <= 5) return '2.0'
  }
  if (third === 3 && ((first === 0x70 && second === 0xc0) || (first === 0xc0 && second === 0x70))) return '3'
  if (isKnet(buf, off, len)) return '3 (knet)'
  return len >= SEALED_MIN ? '1.4 with secauth, or 3 (knet) with encryption' : undefined
}

/** Checks the whole header, because one in 10 000 encrypted packets starts with a valid version and type by chance. */
function isKnet(buf: Uint8Array, off: number, len: number): boolean {
  if (len < KNET_HEADER || buf[off] !== 1 || !KNET_TYPES.includes(buf[off + 1]!)) return false
  return buf[off + 4]! <= KNET_HIGHEST_VERSION_MAX && buf[off + 5] === 0
}

/** The offset of the sender's address family in a multicast, merge detect or join of 1.4. In 2.4, it is one more. */
const FAMILY_AT = 12
const AF_INET = 2

/** The same for transport iba, where 2.4 has no prefix. A message that does not name its sender counts as `own`. */
export function guessBareGeneration(buf: Uint8Array, off: number, len: number, own: string): string | undefined {
  if (guessGeneration(buf, off, len) !== '1.4') return undefined
  if (buf[off]! < 1 || buf[off]! > 3 || len < FAMILY_AT + 3) return own
  const low = buf[off + 2] === 0x22 ? 0 : 1
  const isFamilyAt = (at: number): boolean => buf[off + at + low] === AF_INET && buf[off + at + 1 - low] === 0
  return isFamilyAt(FAMILY_AT) ? '1.4' : isFamilyAt(FAMILY_AT + 1) ? '2.4' : own
}
