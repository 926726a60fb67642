// Which generation of the engine sent a datagram that this ring cannot read, judged by its first bytes (spec: legacy
// 18.1). Rings of several generations on one network ignore each other, and the log can then name both.

/** Hash, salt and type byte of a packet of 1.x with security, around one byte: the shortest of those without a mark. */
export const SEALED_MIN = 37
/** Data, news of a host, ping, pong, probe and the answer to it. */
const KNET_TYPES: readonly number[] = [0x00, 0x01, 0x81, 0x82, 0x83, 0x84]
/** Version, type, source, highest version and a zero. */
const KNET_HEADER = 6
const KNET_HIGHEST_VERSION_MAX = 15

/**
 * The generation for the log, named as in `totem.wire` where there is such a value. Undefined for a datagram that no
 * generation sends. Packets that are encrypted from the first byte on look alike: those of this ring with another key,
 * too.
 */
export function guessGeneration(buf: Uint8Array, off: number, len: number): string | undefined {
  if (len < 4) return undefined
  const first = buf[off]!
  const second = buf[off + 1]!
  const third = buf[off + 2]!
  const fourth = buf[off + 3]!
  // These two bytes come first: the others are small numbers in several generations.
  const isDetector = (third === 0x22 && fourth === 0xff) || (third === 0xff && fourth === 0x22)
  if (isDetector && first <= 7 && second <= 2) return '1.4'
  if (third === 0 && fourth === 0) {
    if (first === 0xfe && second === 0xfe) return '2.4'
    if (first === 0xff && second === 0xff) return '2.2'
    if (first <= 4 && second <= 5) return '2.0'
  }
  if (third === 3 && ((first === 0x70 && second === 0xc0) || (first === 0xc0 && second === 0x70))) return '3'
  if (isKnet(buf, off, len)) return '3 (knet)'
  return len >= SEALED_MIN ? '1.4 with secauth, or 3 (knet) with encryption' : undefined
}

/** All six bytes count: version and type alone are also how one in 10 000 encrypted packets begins. */
function isKnet(buf: Uint8Array, off: number, len: number): boolean {
  if (len < KNET_HEADER || buf[off] !== 1 || !KNET_TYPES.includes(buf[off + 1]!)) return false
  return buf[off + 4]! <= KNET_HIGHEST_VERSION_MAX && buf[off + 5] === 0
}
