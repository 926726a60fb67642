// Measures how much faster than real time the simulator runs, including its checkers: five full nodes with the
// executive's short timers, idle and at 100 messages of 1 KiB per second, and an average campaign seed. Needs no
// privileges.
// --write records the table in docs/reference/measurements.md.

import { performance } from 'node:perf_hooks'
import { QUIET_NETWORK } from '../src/sim/network.js'
import { runScenario } from '../src/sim/run.js'
import { generateScenario, type Scenario, SHORT_TIMERS } from '../src/sim/scenario.js'
import { readOptions } from './options.js'
import { markdownTable } from './page.js'
import { recordTable } from './record.js'

const NODES = 5

const options = readOptions({ seeds: { type: 'string', default: '100' }, write: { type: 'boolean', default: false } })
const seeds = Number(options.seeds)

function scenario(virtualMs: number, gapMs: number): Scenario {
  return {
    ...generateScenario(1, { nodes: NODES, faults: [], engine: 'node', mixedByteOrder: false }),
    totem: SHORT_TIMERS,
    conditions: QUIET_NETWORK,
    faultEndMs: virtualMs,
    workload: {
      groups: 1,
      programsPerNode: 1,
      gapMs,
      burst: 0,
      burstLength: 1,
      churn: 0,
      bigMessages: 0,
      length: 1024,
    },
  }
}

interface Took {
  readonly virtualMs: number
  readonly realMs: number
}

function run(prepared: Scenario): Took {
  const began = performance.now()
  const result = runScenario(prepared)
  const realMs = performance.now() - began
  if (result.violations.length > 0) throw new Error(result.violations[0]!.text)
  return { virtualMs: result.virtualMs, realMs }
}

function row(name: string, { virtualMs, realMs }: Took): string[] {
  return [name, (virtualMs / realMs).toFixed(0), (realMs / 1000).toFixed(3)]
}

/** Runs the scenario twice and reports the second run, after V8 has warmed up. */
function measure(name: string, virtualMs: number, gapMs: number): string[] {
  const prepared = scenario(virtualMs, gapMs)
  run(prepared)
  return row(name, run(prepared))
}

function meanSeed(): Took {
  const all = Array.from({ length: seeds }, (_, i) => run(generateScenario(i + 1, { nodes: NODES })))
  const mean = (of: keyof Took) => all.reduce((sum, each) => sum + each[of], 0) / all.length
  return { virtualMs: mean('virtualMs'), realMs: mean('realMs') }
}

const table = markdownTable(
  ['scenario', 'times as fast as real time', 'takes, s'],
  [
    measure('an idle ring for 10 minutes', 600_000, 1e12),
    measure('100 messages of 1 KiB a second for 1 minute', 60_000, (NODES * 1000) / 100),
    row('a seed of a campaign, on average', meanSeed()),
  ],
)
console.log(table)
if (options.write) recordTable('simulator', `${NODES} nodes, checks included, mean of ${seeds} seeds`, table)
