// The part `reports`: both builds get the same made-up status reports. For half of the time it samples all fields,
// and continues past the election. It then enumerates what three voters vouch for, in each way to commit.

import type { OpenMessage } from '../../../../src/replication/consensus/messages.js'
import { Prng } from '../../../../src/sim/prng.js'
import type { ReplicaCode } from '../search/code.js'
import { cpuSeconds } from '../search/plan.js'
import { DAMAGED, Flag, IN_SYNC } from './made-up.js'
import { playCase, type ReportCase } from './report-case.js'
import type { Way } from './staged-core.js'
import { type Comparison, decisionsIn, differenceOf, note, takeTrace, textOf } from './trace.js'

const WAYS: readonly Way[] = [
  { hasDisk: false },
  { hasDisk: true },
  { hasDisk: false, service: {} },
  { hasDisk: true, service: {} },
  { hasDisk: true, service: { commitsInMemory: true } },
  { hasDisk: true, service: { followsQuorum: true } },
  { hasDisk: true, service: { followsQuorum: true, commitsInMemory: true } },
  { hasDisk: true, service: {}, hasPrimary: true },
]
const VOUCHING = [Flag.REMEMBERS, Flag.RESTARTED, Flag.BEGINNING, DAMAGED, Flag.SURE, IN_SYNC]
const REQUESTS = [0, Flag.FORCE | Flag.TAKEOVER, Flag.FORCE]
/** The elections of one replica, which saves the time to create it. */
const ROUNDS = 16
const COUNTED = /^ {2}(blocked|halted|lost|storage\.keepReplaced) \[(?:\{ (?:entries:\d+ )?kind:)?([a-z]+(?: cluster)?)/

/**
 * The voters have equal logs, so one order of each three reports suffices. Those that remember come first: the observed
 * replica then wins, and its OPEN shows the whole choice.
 */
function* enumerated(request: number): Generator<ReportCase> {
  const sets = VOUCHING.reduce((all, flag) => all.flatMap(set => [set | flag, set]), [0])
  const triples = sets.flatMap((a, i) =>
    sets.slice(i).flatMap((b, j) => sets.slice(i + j).map(c => [a | request, b, c])),
  )
  // A short run gets an even sample.
  const shuffled = new Prng(1, 'order').shuffled(triples)
  for (let at = 0; at < shuffled.length; at += ROUNDS)
    for (const way of WAYS) yield { way, seed: 0, rounds: shuffled.slice(at, at + ROUNDS) }
}

function* sampled(): Generator<ReportCase> {
  for (let seed = 1; ; seed++) yield { way: WAYS[seed % WAYS.length]!, seed }
}

function kindOf({ isNew, mayHaveLost, voters }: OpenMessage): string {
  return isNew ? 'new' : mayHaveLost ? 'lossy' : voters.length > 0 ? 'renamed' : 'continued'
}

function play(code: ReplicaCode, each: ReportCase): { trace: readonly string[]; opens: readonly OpenMessage[] } {
  let opens: readonly OpenMessage[] = []
  try {
    opens = playCase(code, each)
  } catch (error) {
    // The text of a TypeError names internals.
    note('halted', 'throws', error instanceof TypeError ? error.name : error)
  }
  return { trace: takeTrace(), opens }
}

export function compareReports(ours: ReplicaCode, theirs: ReplicaCode, seconds: number): Comparison {
  const began = cpuSeconds()
  const counts: Record<string, number> = {}
  const progress: string[] = []
  let decisions = 0
  let difference: string | undefined

  function compare(name: string, cases: Iterable<ReportCase>, deadline: number): void {
    let count = 0
    let isComplete = true
    for (const each of cases) {
      isComplete = difference === undefined && cpuSeconds() < deadline
      if (!isComplete) break
      const { trace, opens } = play(ours, each)
      const found = differenceOf(trace, play(theirs, each).trace)
      if (found !== undefined) difference = `the case ${textOf(each)}\n${found}`
      count += each.rounds?.length ?? 1
      decisions += decisionsIn(trace)
      if (each.rounds !== undefined) continue
      const results = trace.flatMap(line => COUNTED.exec(line)?.slice(1).join(' ') ?? [])
      for (const kind of new Set([...results, ...opens.map(open => `OPEN ${kindOf(open)}`)]))
        counts[kind] = (counts[kind] ?? 0) + 1
    }
    progress.push(`${count} ${name}${isComplete ? ' (all)' : ''}`)
  }

  compare('sampled', sampled(), began + seconds / 2)
  for (const [i, name] of ['enumerated', 'starting with a takeover', 'with a forced recovery'].entries())
    compare(name, enumerated(REQUESTS[i]!), began + seconds)
  const kinds = Object.entries(counts).map(([kind, count]) => `${kind} ${count}`)
  return {
    decisions,
    summary: `cases: ${progress.join(', ')}\n  sampled cases with: ${kinds.sort().join(', ')}`,
    difference,
  }
}
