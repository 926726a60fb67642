// Spends a budget of CPU time on one mode: on the systematic search with growing bounds, or on random schedules of
// three and five nodes.

import { Setup } from './cluster.js'
import type { ReplicaCode } from './code.js'
import { type Mode, onFiveNodes } from './modes.js'
import { STARTS, type Start, startsOf } from './moves.js'
import { runRandom } from './random.js'
import { type Bounds, replay, search } from './systematic.js'

export interface Finding {
  readonly text: string
  /** The argument of `--replay`. */
  readonly history: string
}

const SEEDS_AT_A_TIME = 20

/** Roughly in the order of their cost. Nothing happens in a running cluster without a fault or a call. */
const LADDER: readonly (readonly [starts: readonly Start[], Bounds])[] = [
  [['running'], { faults: 1, calls: 1 }],
  [['new', 'restarted'], { stalls: 1, timeouts: 1 }],
  [['running'], { faults: 1, delays: 1 }],
  [['new', 'restarted'], { delays: 1 }],
  [['running'], { faults: 1, stalls: 1, waits: 1 }],
  [['running'], { faults: 1, calls: 2 }],
  [['running'], { faults: 2 }],
  [['restarted', 'new'], { stalls: 2, timeouts: 2 }],
  [['running'], { idleFaults: 2, calls: 2 }],
  [['new', 'restarted'], { faults: 1 }],
  [['running'], { faults: 1, calls: 1, stalls: 1, timeouts: 1 }],
  [['new', 'restarted'], { delays: 1, timeouts: 1, calls: 1 }],
  [['running'], { faults: 2, calls: 2 }],
]

export function cpuSeconds(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1e6
}

function countsText(counts: Readonly<Record<string, number | undefined>>): string {
  return Object.entries(counts)
    .map(([name, count]) => `${name} ${count ?? 0}`)
    .join(', ')
}

export function searchBounds(
  mode: Mode,
  releases: readonly ReplicaCode[],
  start: Start,
  bounds: Bounds,
  deadline = Number.POSITIVE_INFINITY,
  report: (line: string) => void = () => {},
): Finding | undefined {
  const outcome = search(new Setup(mode, releases, true), start, bounds, () => cpuSeconds() > deadline)
  const { states, isComplete, violation, messages } = outcome
  const { OPEN, MARKER = 0, CATCH_UP = 0 } = messages
  const reached = countsText({ openings: OPEN, transfers: MARKER + CATCH_UP, commits: outcome.commits })
  report(`${start}, ${countsText(bounds)}: ${isComplete ? 'complete' : 'INCOMPLETE'}, ${states} states; ${reached}`)
  return violation && { text: violation.text, history: `${start}: ${violation.history}` }
}

/** Without a scenario, every fourth seed runs on five nodes, which takes about three times as long. */
export function searchSeeds(
  mode: Mode,
  releases: readonly ReplicaCode[],
  first: number,
  count: number,
): Finding | undefined {
  for (let seed = first; seed < first + count; seed++) {
    const text = runSeed(mode, releases, seed)
    if (text !== undefined) return { text, history: String(seed) }
  }
  return undefined
}

export function runSeed(
  mode: Mode,
  releases: readonly ReplicaCode[],
  seed: number,
  trace?: (line: string) => void,
): string | undefined {
  return runRandom(
    new Setup(seed % 4 === 0 && mode.scenario === undefined ? onFiveNodes(mode) : mode, releases, false),
    seed,
    trace,
  )
}

/** Runs the history of a finding, and returns its violation, if any. Throws a RangeError if it is malformed. */
export function replayHistory(
  mode: Mode,
  releases: readonly ReplicaCode[],
  history: string,
  trace?: (line: string) => void,
): string | undefined {
  const start = STARTS.find(each => history.startsWith(`${each}:`))
  if (start !== undefined) return replay(mode, releases, start, history.slice(start.length + 1), trace)
  if (!/^\d+$/.test(history)) throw new RangeError(`'${history}' is no seed, and names no start`)
  return runSeed(mode, releases, Number(history), trace)
}

export function searchSystematically(
  mode: Mode,
  releases: readonly ReplicaCode[],
  deadline: number,
  report: (line: string) => void,
): Finding | undefined {
  for (const [starts, bounds] of LADDER) {
    for (const start of starts.filter(each => startsOf(mode).includes(each))) {
      const found = cpuSeconds() < deadline ? searchBounds(mode, releases, start, bounds, deadline, report) : undefined
      if (found !== undefined) return found
    }
  }
  return undefined
}

export function searchRandomly(
  mode: Mode,
  releases: readonly ReplicaCode[],
  deadline: number,
  report: (line: string) => void = () => {},
  firstSeed = 1,
): Finding | undefined {
  let seed = firstSeed
  for (; cpuSeconds() < deadline; seed += SEEDS_AT_A_TIME) {
    const found = searchSeeds(mode, releases, seed, SEEDS_AT_A_TIME)
    if (found !== undefined) return found
  }
  report(`${seed - firstSeed} random schedules`)
  return undefined
}
