// Finds the option that a caller probably meant. In: an unknown name, and the valid ones. Out: the nearest valid name.

import { editDistance } from '../../../base/edit-distance.js'

/** For each valid option, a pattern of the names that other libraries use for it, as normalized by `plain`. */
const SYNONYMS: Readonly<Record<string, RegExp>> = {
  waitMs: /timeout|deadline|^(max)?wait|^block/,
  ttlMs: /^(ex|px|maxage|duration)$|expir|lease|ttl|visibility|lifetime/,
  retainMs: /ttl|expir|retention/,
  signal: /abort|cancel/,
  stateDir: /^(state|data|storage)?(dir|directory|path)$/,
  directory: /dir$|path$/,
  bytes: /^(binary|raw|buffer)$/,
  address: /^(host|hostname|ip|addr|ring0addr)$/,
  nodeId: /^id$/,
  nodes: /^(peers|members|servers|nodelist)$/,
  servers: /^(host|endpoint|url|node)s?$|^address/,
  maxAttempts: /attempts|retries|tries/,
  id: /^(job|dedup|idempotency)(id|key)$/,
}

/** Only this many leading characters of an option name are compared. */
const COMPARED_MAX = 64

function plain(name: string): string {
  return name.slice(0, COMPARED_MAX).toLowerCase().replace(/[_-]/g, '')
}

function withoutUnit(name: string): string {
  return name.replace(/(?<=.)(ms|millis|milliseconds|secs?|seconds)$/, '')
}

export interface NearestOption {
  readonly name: string
  /** False if the name is merely the closest valid option, and probably not what the caller meant. */
  readonly isLikely: boolean
}

/** Returns the valid option that is closest to an unknown name, or undefined if there are no valid options. */
export function nearestOption(unknown: string, valid: readonly string[]): NearestOption | undefined {
  const given = plain(unknown)
  const stem = withoutUnit(given)
  const differences = valid
    .map(plain)
    .map(name => Math.min(difference(given, name), difference(stem, withoutUnit(name))))
  const least = Math.min(...differences)
  const closest = valid[differences.indexOf(least)]
  if (closest === undefined) return undefined
  if (least <= 1 / 3) return { name: closest, isLikely: true }
  const overlaps = (name: string): boolean =>
    Math.min(stem.length, name.length) > 2 &&
    (name.includes(stem) || stem.startsWith(name) || (name.length > 4 && stem.includes(name)))
  const related =
    valid.find(name => SYNONYMS[name]?.test(stem)) ?? valid.find(name => overlaps(withoutUnit(plain(name))))
  return { name: related ?? closest, isLikely: related !== undefined }
}

/** True if `name` is `word` with a few typos. The first letters must match, which excludes different words. */
export function isMisspelling(name: string, word: string): boolean {
  return plain(name)[0] === word[0] && difference(plain(name), plain(word)) <= 1 / 3
}

/** The edit distance as a share of the longer word. */
function difference(a: string, b: string): number {
  return editDistance(a, b) / Math.max(a.length, b.length, 1)
}
