// The acknowledged calls of node.ts, as lines of one file. A line is written synchronously, so it survives
// a kill. In: that file, and the final state of a node. Out: the violated promises.

import { readFileSync } from 'node:fs'

/**
 * `took` is written before the job is acknowledged, and `counting` before an increment is sent. Times are microseconds
 * on the monotonic clock of the machine.
 */
export type JournalLine =
  | readonly [kind: 'set', key: string]
  | readonly [kind: 'put' | 'took' | 'done', jobId: number]
  | readonly [kind: 'counting', process: string]
  | readonly [kind: 'counted', sum: number]
  | readonly [kind: 'lock', token: number, requestedAt: number, grantedAt: number]

export interface FinalState {
  /** The keys whose values are right. */
  readonly keys: readonly string[]
  readonly jobIds: readonly number[]
  readonly counter: number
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
  const sums = valuesOf('counted')
    .map(Number)
    .sort((a, b) => a - b)
  const found: Record<string, readonly unknown[]> = {
    'acknowledged map writes are lost': valuesOf('set').filter(key => !keys.has(key)),
    'acknowledged jobs are lost': valuesOf('put').filter(id => !jobs.has(id) && !taken.has(id)),
    'finished jobs are back': valuesOf('done').filter(id => jobs.has(id)),
    'acknowledged increments are lost': sums.filter((sum, i) => sum > state.counter || sum === sums[i - 1]),
    'fencing tokens are not above an earlier one': staleTokens(journal),
  }
  const violations = Object.entries(found).flatMap(([what, all]) =>
    all.length === 0 ? [] : [`${all.length} ${what}, such as ${all.slice(0, SHOWN).join(', ')}`],
  )
  if (state.ballast !== ballast) violations.push(`${ballast - state.ballast} of ${ballast} initial entries are lost`)
  const sent = valuesOf('counting').length
  if (state.counter > sent) violations.push(`the counter is ${state.counter} after ${sent} increments`)
  return violations
}

/** The numbers of acknowledged calls, as text. */
export function summaryOf(journal: readonly JournalLine[]): string {
  const names = { set: 'map writes', counted: 'increments', put: 'jobs', done: 'finished jobs', lock: 'fencing tokens' }
  return Object.entries(names)
    .map(([wanted, name]) => `${journal.filter(([kind]) => kind === wanted).length} ${name}`)
    .join(', ')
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
