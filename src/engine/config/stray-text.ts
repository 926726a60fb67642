// What people write around a value although the file has no such syntax: comments behind it, quotes, a semicolon,
// invisible characters. All of it is part of the value, as in the C daemon. In: a value. Out: what is wrong with it and
// what to do. Must not know: keys.

import { nameOfOddBlank } from '../../base/wire/text-file.js'

/** `5000 # ms`, `knet // one link`, `knet ; one link` */
const COMMENT = /(?:^|[ \t])(?:#|(?:\/\/|;)(?:[ \t]|$))/
const QUOTED = /^["'\u2018-\u201f\u00ab].*["'\u2018-\u201f\u00bb]$/su

/** What in the value does not belong to it, and the correction; undefined if there is nothing. */
export function strayText(value: string): string | undefined {
  const odd = nameOfOddBlank(value)
  if (odd !== undefined) return `the value contains ${odd}, which is invisible: type the value again`
  if (COMMENT.test(value)) return 'the comment is part of the value: put it on a line of its own'
  if (QUOTED.test(value)) return 'the quotes are part of the value: remove them'
  if (value.length > 1 && value.endsWith(';')) return 'the semicolon is part of the value: remove it'
  return undefined
}

/** The correction of a refused value: what does not belong to it comes first. */
export function helpFor(value: string | undefined, help: string): string {
  const stray = value === undefined ? undefined : strayText(value)
  return stray === undefined ? help : `${stray}; ${help}`
}
