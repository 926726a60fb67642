// Measures what a writer on a healthy node sees while another node is sick, beside the C daemon and etcd. Real nodes
// run in namespaces, so it needs root. sick/ has the faults, the systems and the limits.
// --write records the tables in docs/reference/performance.md.

import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { interopSkipReason } from '../test/support/testbed/testbed.js'
import { byName, choices, itemsOf, parsed, refuse, usingOption, wholeNumber } from './command-line.js'
import { missingCommand } from './etcd.js'
import { methodLine } from './provenance.js'
import { expectQuiet } from './quiet.js'
import { clockMs, median } from './readings.js'
import { recordTable } from './record.js'
import { SICK_FAULTS } from './sick/faults.js'
import { parseResults, type Result, trialName } from './sick/results.js'
import { SYSTEMS } from './sick/systems.js'
import { misses, sickTables, summary } from './sick/table.js'
import { idOf, planPasses, runTrials } from './sick/trials.js'
import { NODES_MIN } from './watched-ring.js'

const SYSTEM_NAMES = SYSTEMS.map(({ name }) => name)
/** A batch of larger clusters would overflow the kernel's ARP table. */
const NODES_MAX = 9

const DEFAULT_FAULTS = 'loss-10,freeze,broken-pair,stutter,flapping'

const USAGE = `Usage: npm run bench sick -- [options]

Measures the writes on a healthy node while another node is sick. Needs root.

  --systems LIST  ${SYSTEM_NAMES.join(', ')} (all)
                  +key: with remove_slow_nodes
  --faults LIST   names of faults, or their first words (${DEFAULT_FAULTS})
  --nodes LIST    sizes of the clusters (3)
  --victims LIST  the nodes that become sick, each in its own trial; a cell shows the worst (2)
  --passes N      at most N victims for each fault; they vary from fault to fault (all)
  --jobs N        concurrent load, in busy clusters of three nodes (3)
  --minutes N     stop after about this time; 0 only prints the stored results
  --results FILE  append each result to this file, and skip the trials that it already has
  --logs DIR      keep the stalls and the logs of each trial in this folder
  --write         record the tables in docs/reference/performance.md
  --help          print this text

The exit status is 1 if a trial failed or, without --write, exceeded a limit of bench/sick/table.ts.

The victim of each fault:
${SICK_FAULTS.map(({ name, title }) => `  ${name.padEnd(14)}${title}`).join('\n')}`

const { values: options } = parsed(() =>
  parseArgs({
    options: {
      systems: { type: 'string', default: SYSTEM_NAMES.join() },
      faults: { type: 'string', default: DEFAULT_FAULTS },
      nodes: { type: 'string', default: '3' },
      victims: { type: 'string', default: '2' },
      passes: { type: 'string', default: String(NODES_MAX) },
      jobs: { type: 'string', default: '3' },
      minutes: { type: 'string' },
      results: { type: 'string' },
      logs: { type: 'string' },
      write: { type: 'boolean', default: false },
      help: { type: 'boolean', default: false },
    },
  }),
)
if (options.help) {
  console.log(USAGE)
  process.exit()
}
const systemNames = choices('systems', options.systems, SYSTEM_NAMES)
const systems = SYSTEMS.filter(({ name }) => systemNames.includes(name))
const faults = byName('faults', options.faults, SICK_FAULTS)
const sizes = itemsOf(options.nodes).map(text => wholeNumber('nodes', text, NODES_MIN, NODES_MAX))
const largest = Math.max(...sizes)
const victims = itemsOf(options.victims).map(text => wholeNumber('victims', text, 1, largest))
const passes = wholeNumber('passes', options.passes, 1)
const jobs = wholeNumber('jobs', options.jobs, 1)
const minutes = options.minutes === undefined ? Infinity : wholeNumber('minutes', options.minutes, 0)
if (options.write && options.results !== undefined) refuse('--write cannot record --results, whose version is unknown')
usingOption('logs', options.logs, folder => mkdirSync(folder, { recursive: true }))
const results =
  usingOption('results', options.results, file => parseResults(readFileSync(file, { encoding: 'utf8', flag: 'a+' }))) ??
  []

const percent = (share: number): string => `${(100 * share).toFixed(0)} %`

function report(result: Result, logs: string): void {
  results.push(result)
  if (options.results !== undefined) appendFileSync(options.results, `${JSON.stringify(result)}\n`)
  if (options.logs !== undefined) writeFileSync(join(options.logs, `${trialName(result)}.log`), logs)
  const load = typeof result.outcome === 'string' ? `: ${result.outcome}` : `; CPU ${percent(result.outcome.busyShare)}`
  console.error(`${process.uptime().toFixed(0)} s: ${trialName(result)}: ${summary([result])}${load}`)
}

const stored = new Set(results.map(trialName))
const trials = planPasses(systems, faults, sizes, victims)
  .slice(0, passes)
  .flat()
  .filter(trial => !stored.has(trialName(idOf(trial))))
if (minutes > 0 && trials.length > 0) {
  const missing = trials.some(({ system }) => system.isEtcd) && missingCommand()
  const blocker = missing ? `${missing} is not in PATH; --systems selects the others` : interopSkipReason()
  if (blocker) refuse(blocker)
  await expectQuiet(options.write)
  console.error(`${trials.length} trials to run`)
  await runTrials(trials, { jobs, deadlineMs: clockMs() + minutes * 60_000, report })
}
if (results.length === 0) refuse('there are no results: no trial is stored, and none fits into --minutes')

const busyShare = median(results.flatMap(({ outcome }) => (typeof outcome === 'string' ? [] : outcome.busyShare)))
const how = `${results.length} trials with a sick node ${victims.join(' or ')}, at a median CPU utilisation of ${percent(busyShare)}`
console.log(`${methodLine(how, ['corosync', 'etcd'])}\n\n${sickTables(results)}`)
if (options.write) recordTable('sick', how, sickTables(results))
for (const result of results) {
  const missed = misses(result, results)
  if (missed.length === 0 || (options.write && typeof result.outcome !== 'string')) continue
  console.error(`${trialName(result)}: ${missed.join('; ')}`)
  process.exitCode = 1
}
