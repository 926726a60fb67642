// Finds weak keys, such as a placeholder that was never replaced. In: a key of valid length. Out: its weakness, for a
// warning. Random keys that are written as text (hexadecimal, base64) are not weak.

/** A shorter repeated pattern has fewer bytes than the key of the strongest cipher. */
const PATTERN_BYTES_MIN = 32
/** Of 128 random decimal digits, ten are different; of random bytes, about a hundred. */
const DIFFERENT_BYTES_MIN = 10
/** In prose one character in 6 is a blank; in random printable characters one in 95, in lines of base64 one in 65. */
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
