// Detects text around a value for which corosync.conf has no syntax: trailing comments, quotes, a semicolon, or
// invisible characters. As in the C daemon, such text becomes part of the value. In: a value, without its key. Out: the
// problem and its fix.

import { nameOfOddBlank } from '../../base/wire/text-file.js'

/** Matches trailing comments, as in `5000 # ms`, `knet // one link` and `knet ; one link`. */
const COMMENT = /(?:^|[ \t])(?:#|(?:\/\/|;)(?:[ \t]|$))/
const QUOTED = /^["'\u2018-\u201f\u00ab].*["'\u2018-\u201f\u00bb]$/su

/** Describes stray text in a value and how to fix it. Returns undefined if there is none. */
export function strayText(value: string): string | undefined {
  const odd = nameOfOddBlank(value)
  if (odd !== undefined) return `the value contains ${odd}, which is invisible: type the value again`
  if (COMMENT.test(value)) return 'the comment is part of the value: put it on a line of its own'
  if (QUOTED.test(value)) return 'the quotes are part of the value: remove them'
  if (value.length > 1 && value.endsWith(';')) return 'the semicolon is part of the value: remove it'
  return undefined
}

/** Returns the help text for a rejected value, prefixed with advice about any stray text in it. */
export function helpFor(value: string | undefined, help: string): string {
  const stray = value === undefined ? undefined : strayText(value)
  return stray === undefined ? help : `${stray}; ${help}`
}
