// The acknowledged calls of the deploy campaign, as lines of one file. A line is written synchronously, so it survives
// a kill. In: that file, and the final state of a node. Out: the violated promises.

import { readFileSync } from 'node:fs'

/** `took` is written before the job is acknowledged. Times are microseconds on the monotonic clock of the machine. */
export type JournalLine =
  | readonly [kind: 'set', key: string]
  | readonly [kind: 'put' | 'took' | 'done', jobId: number]
  | readonly [kind: 'lock', token: number, requestedAt: number, grantedAt: number]

export interface FinalState {
  /** The keys whose values are right. */
  readonly keys: readonly string[]
  readonly jobIds: readonly number[]
  /** The number of intact entries among those that give the state its size. */
  readonly ballast: number
}

const SHOWN = 3

export function readJournal(path: string): JournalLine[] {
  const lines = readFileSync(path, 'utf8').split('\n').slice(0, -1)
  return lines.map(line => JSON.parse(line) as JournalLine)
}

export function violationsOf(journal: readonly JournalLine[], state: FinalState, ballast: number): string[] {
  const valuesOf = (wanted: JournalLine[0]) => journal.flatMap(([kind, value]) => (kind === wanted ? [value] : []))
  const keys = new Set<unknown>(state.keys)
  const jobs = new Set<unknown>(state.jobIds)
  const taken = new Set(valuesOf('took'))
  const found: Record<string, readonly unknown[]> = {
    'acknowledged map writes are lost': valuesOf('set').filter(key => !keys.has(key)),
    'acknowledged jobs are lost': valuesOf('put').filter(id => !jobs.has(id) && !taken.has(id)),
    'finished jobs are back': valuesOf('done').filter(id => jobs.has(id)),
    'fencing tokens are not above an earlier one': staleTokens(journal),
  }
  const violations = Object.entries(found).flatMap(([what, all]) =>
    all.length === 0 ? [] : [`${all.length} ${what}, such as ${all.slice(0, SHOWN).join(', ')}`],
  )
  if (state.ballast !== ballast) violations.push(`${ballast - state.ballast} of ${ballast} initial entries are lost`)
  return violations
}

/** A token must be unique, and above every token that was granted before it was requested. */
function staleTokens(journal: readonly JournalLine[]): number[] {
  const locks = journal.filter(line => line[0] === 'lock').toSorted((a, b) => b[1] - a[1])
  const stale: number[] = []
  let firstHigherGrant = Number.POSITIVE_INFINITY
  for (const [i, [, token, requestedAt, grantedAt]] of locks.entries()) {
    if (firstHigherGrant < requestedAt || locks[i - 1]?.[1] === token) stale.push(token)
    firstHigherGrant = Math.min(firstHigherGrant, grantedAt)
  }
  return stale
}
