// Finds weak keys, such as a placeholder that was never replaced. In: a key of at least 32 bytes. Out: its weakness,
// for a warning. Each rule needs enough evidence that it matches about one random key in a billion at most, whether the
// key is binary or written as text (decimal, hexadecimal, base64, printable characters).

const FALSE_WARNING_CHANCE = 1e-9
/** Keys that repeat a shorter pattern are weak: the pattern is shorter than the key of the strongest cipher. */
const PATTERN_BYTES_MIN = 32
/** The bytes that must follow the first occurrence of a pattern. Each one matches by chance in 1 of 10 decimal keys. */
const REPEATED_BYTES_MIN = 10
/** The minimum number of distinct bytes. 128 random decimal digits have 10, and 128 random bytes have about 100. */
const DIFFERENT_BYTES_MIN = 10
/** Whitespace is 1 character in 6 in prose, 1 in 95 in random text, 1 in 65 in base64. */
const CHARACTERS_PER_BLANK_MIN = 16
/**
 * How many times more often a character occurs in prose than in random printable text, as a power of 2. Prose has 16 %
 * whitespace, 75 % letters of its usual case, and 9 % other characters.
 */
const PROSE_BITS = { blank: 3.9, letter: 1.45, other: -3 }

/** The weakness of the key, as the end of a sentence; undefined if none is found. */
export function weaknessOfKey(key: Uint8Array): string | undefined {
  if (hasPeriod(key, 1)) return 'all its bytes are equal'
  if (countsInSteps(key)) return 'its bytes form a simple sequence'
  for (let bytes = 2; bytes < PATTERN_BYTES_MIN && bytes + REPEATED_BYTES_MIN <= key.length; bytes++) {
    if (hasPeriod(key, bytes)) return `it repeats a pattern of ${bytes} bytes`
  }
  const text = new TextDecoder().decode(key)
  const symbols = text.replace(/[\t-\r ]/g, '')
  const isNumber = /^([\da-f]+|[\dA-F]+)$/.test(symbols)
  const different = new Set(key).size
  if (different < DIFFERENT_BYTES_MIN && (!isNumber || hasTooFewDigits(symbols)))
    return `it has only ${different} different bytes`
  if (!isNumber && isProse(key, text)) return 'it is plain text'
  return undefined
}

function hasPeriod(key: Uint8Array, bytes: number): boolean {
  return key.every((byte, i) => i < bytes || byte === key[i - bytes])
}

function countsInSteps(key: Uint8Array): boolean {
  const step = (key[1]! - key[0]!) & 0xff
  return key.every((byte, i) => i === 0 || ((byte - key[i - 1]!) & 0xff) === step)
}

/** A short random number often lacks some digits: 3 in 10 numbers of 32 decimal digits do. */
function hasTooFewDigits(digits: string): boolean {
  const base = /^\d+$/.test(digits) ? 10 : 16
  const used = new Set(digits).size
  // The chance that all digits come from one set of this size, times the number of such sets.
  let chance = (used / base) ** digits.length
  for (let i = 0; i < used; i++) chance *= (base - i) / (i + 1)
  return chance < FALSE_WARNING_CHANCE
}

function isProse(key: Uint8Array, text: string): boolean {
  const isBlank = (byte: number): boolean => byte === 0x20 || (byte >= 0x09 && byte <= 0x0d)
  const blanks = key.filter(isBlank).length
  const isText = key.every(byte => isBlank(byte) || (byte > 0x20 && byte !== 0x7f))
  if (!isText || blanks * CHARACTERS_PER_BLANK_MIN < key.length) return false
  // Random bytes are not valid UTF-8, and random text is ASCII.
  if (text.length < key.length && !text.includes('\ufffd')) return true
  const letters = Math.max(text.replace(/[^a-z]/g, '').length, text.replace(/[^A-Z]/g, '').length)
  const bits =
    blanks * PROSE_BITS.blank + letters * PROSE_BITS.letter + (key.length - blanks - letters) * PROSE_BITS.other
  return 2 ** -bits < FALSE_WARNING_CHANCE
}
