// Normalizes text files as editors save them: with a byte-order mark, in UTF-16, with classic Mac line endings, or with
// no-break spaces pasted from a web page. In: the bytes of a file. Out: UTF-8 with line feeds. All hand-written text
// files are read through this module.

import { readText } from './text.js'
import { textFileBytes } from './text-file-bytes.js'

/** Decodes a text file. See base/wire/text.ts for how the string represents bytes that are not valid UTF-8. */
export function textFileText(bytes: Uint8Array): string {
  const plain = textFileBytes(bytes)
  return readText(plain, 0, plain.length)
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
