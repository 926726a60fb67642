// Reads files of lines: corosync.conf, amf.conf and the input of the C tools. In: the bytes of a file. Out: its text.
// Also finds and replaces the invisible characters that come with text pasted from a web page.

import { decodeText, encodingOf } from './decode-text.js'
import { readText } from './text.js'

/** Keeps bytes that are not valid UTF-8, as the C programs do; text.ts says how. Throws an EncodingError. */
export function textFileText(bytes: Uint8Array): string {
  const isUtf8 = encodingOf(bytes) === 'UTF-8'
  const text = decodeText(bytes, { fatal: !isUtf8 })
  return isUtf8 ? readText(bytes, 0, bytes.length).replace(/^\ufeff/, '') : text
}

/** Blanks that are neither space nor tab. The C daemon takes the byte 0xA0 as one too (spec: config 2.1). */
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
