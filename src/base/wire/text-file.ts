// Normalizes text files as editors save them: with a byte-order mark, in UTF-16, with classic Mac line endings, or with
// no-break spaces pasted from a web page. In: the bytes of a file. Out: UTF-8 with line feeds. All hand-written text
// files are read through this module.

import { readText } from './text.js'

const NUL = 0
const LINE_FEED = 10
const CARRIAGE_RETURN = 13
const UTF8_MARK = [0xef, 0xbb, 0xbf]
/**
 * The sample size for detecting UTF-16 without a byte-order mark. It is enough to rule out UTF-8 with a stray NUL byte.
 */
const UTF16_SAMPLE = 16

type Utf16 = 'utf-16le' | 'utf-16be'

/** Converts a text file to UTF-8 with line feeds and no byte-order mark. Bytes that are not valid UTF-8 are kept. */
export function textFileBytes(bytes: Uint8Array): Uint8Array {
  const utf16 = utf16Of(bytes)
  if (utf16 !== undefined) return unixLines(new TextEncoder().encode(new TextDecoder(utf16).decode(bytes)))
  return unixLines(UTF8_MARK.every((byte, i) => bytes[i] === byte) ? bytes.subarray(UTF8_MARK.length) : bytes)
}

/** Decodes a text file. See base/wire/text.ts for how the string represents bytes that are not valid UTF-8. */
export function textFileText(bytes: Uint8Array): string {
  const plain = textFileBytes(bytes)
  return readText(plain, 0, plain.length)
}

function utf16Of(bytes: Uint8Array): Utf16 | undefined {
  if (bytes[0] === 0xff && bytes[1] === 0xfe) return 'utf-16le'
  if (bytes[0] === 0xfe && bytes[1] === 0xff) return 'utf-16be'
  const sample = bytes.subarray(0, Math.min(UTF16_SAMPLE, bytes.length & ~1))
  if (sample.length < 4) return undefined
  const zeros = (parity: number) => sample.every((byte, i) => (byte === NUL) === (i % 2 === parity))
  return zeros(1) ? 'utf-16le' : zeros(0) ? 'utf-16be' : undefined
}

/** Converts classic Mac line endings: in a file without any line feed, each carriage return becomes one. */
function unixLines(bytes: Uint8Array): Uint8Array {
  if (bytes.includes(LINE_FEED) || !bytes.includes(CARRIAGE_RETURN)) return bytes
  return bytes.map(byte => (byte === CARRIAGE_RETURN ? LINE_FEED : byte))
}

/** Blanks that are neither space nor tab. A lone byte 0xA0 is the no-break space of Latin 1. */
const ODD_BLANK =
  /[\f\v\u00a0\u1680\u2000-\u200a\u202f\u205f\u3000]|(?<![\udc80-\udc9f\udca1-\udcff])\udca0(?![\udc80-\udc9f\udca1-\udcff])/g
/** Matches invisible, zero-width characters. */
const NO_WIDTH = /[\u00ad\u200b\u200e\u200f\u2060\ufeff]/g
const ODD_LINE_END = /\r\r+\n|[\u0085\u2028\u2029]/g
/** The Ctrl-Z characters with which DOS editors end a file. */
const END_OF_FILE = new RegExp(`${String.fromCharCode(26)}+\\s*$`)
const ODD = [ODD_BLANK, NO_WIDTH, ODD_LINE_END, END_OF_FILE, /\r$/]

const NAMES: ReadonlyMap<string, string> = new Map([
  ['\u00a0', 'a no-break space'],
  ['\udca0', 'a no-break space'],
  ['\u200b', 'a zero-width space'],
  ['\ufeff', 'a byte-order mark'],
  ['\u00ad', 'a soft hyphen'],
  ['\r', 'a carriage return'],
])

/** Replaces unusual whitespace and line endings with plain spaces and line feeds, and removes invisible characters. */
export function withPlainBlanks(text: string): string {
  return text.replace(ODD_BLANK, ' ').replace(NO_WIDTH, '').replace(ODD_LINE_END, '\n').replace(END_OF_FILE, '')
}

/**
 * Names the first unusual whitespace or invisible character in a text, such as `a no-break space (U+00A0)`. Returns
 * undefined if there is none.
 */
export function nameOfOddBlank(text: string): string | undefined {
  const at = Math.min(...ODD.map(each => text.search(each)).filter(found => found >= 0))
  const character = text[at]
  if (character === undefined) return undefined
  const code = character.charCodeAt(0) & (character === '\udca0' ? 0xff : 0xffff)
  const number = `U+${code.toString(16).toUpperCase().padStart(4, '0')}`
  const name = NAMES.get(character)
  return name === undefined ? number : `${name} (${number})`
}
