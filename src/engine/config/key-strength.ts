// Finds weak keys, such as a placeholder that was never replaced. In: a key of valid length. Out: its weakness, for a
// warning. Random keys that are written as text (hexadecimal, base64) are not weak.

/** Keys that repeat a shorter pattern are weak: the pattern is shorter than the key of the strongest cipher. */
const PATTERN_BYTES_MIN = 32
/** The minimum number of distinct bytes. 128 random decimal digits have 10, and 128 random bytes have about 100. */
const DIFFERENT_BYTES_MIN = 10
/**
 * The threshold for detecting prose. Whitespace is 1 character in 6 in prose, 1 in 95 in random text, 1 in 65 in
 * base64.
 */
const CHARACTERS_PER_BLANK_MIN = 16

/** The weakness of the key, as the end of a sentence; undefined if none is found. */
export function weaknessOfKey(key: Uint8Array): string | undefined {
  if (hasPeriod(key, 1)) return 'all its bytes are equal'
  if (countsInSteps(key)) return 'its bytes form a simple sequence'
  for (let bytes = 2; bytes < PATTERN_BYTES_MIN; bytes++) {
    if (hasPeriod(key, bytes)) return `it repeats a pattern of ${bytes} bytes`
  }
  const different = new Set(key).size
  if (different < DIFFERENT_BYTES_MIN) return `it has only ${different} different bytes`
  if (isProse(key)) return 'it is plain text'
  return undefined
}

function hasPeriod(key: Uint8Array, bytes: number): boolean {
  return key.every((byte, i) => i < bytes || byte === key[i - bytes])
}

function countsInSteps(key: Uint8Array): boolean {
  const step = (key[1]! - key[0]!) & 0xff
  return key.every((byte, i) => i === 0 || ((byte - key[i - 1]!) & 0xff) === step)
}

function isProse(key: Uint8Array): boolean {
  const isBlank = (byte: number) => byte === 0x20 || (byte >= 0x09 && byte <= 0x0d)
  const isText = key.every(byte => isBlank(byte) || (byte > 0x20 && byte !== 0x7f))
  return isText && key.filter(isBlank).length * CHARACTERS_PER_BLANK_MIN >= key.length
}
