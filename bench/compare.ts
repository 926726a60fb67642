// Checks whether everyday disturbances affect a corosync-ts or mixed ring more than a C ring. Real daemons with default
// settings run in namespaces, so it needs root. comparison/ has the disturbances, the measurement and the margins.

import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { interopSkipReason } from '../test/support/testbed/testbed.js'
import { byName, parsed, refuse, usingOption, wholeNumber } from './command-line.js'
import { DISTURBANCES } from './comparison/disturbances.js'
import { comparisonTable, objections, type Row, rowText } from './comparison/table.js'
import { RING_KINDS, runTrials } from './comparison/trials.js'
import { methodLine } from './provenance.js'
import { expectQuiet } from './quiet.js'

const USAGE = `Usage: npm run bench compare -- [options]

Runs everyday disturbances on a ring of C daemons, a ring of this program and two mixed rings. Needs root.

  --only LIST  names of disturbances, or their first words: crash,flood-100 (all)
  --jobs N     disturbances at a time, each with four rings; floods run alone (5)
  --rounds N   total rounds of a disturbance whose first round was worse than C, or failed (3)
  --logs DIR   keep the logs of the daemons and their clients in this folder
  --help       print this text

The exit status is 1 if a ring is worse than the C ring, or a measurement failed.

Disturbances:
${DISTURBANCES.map(({ name, title }) => `  ${name.padEnd(28)}${title}`).join('\n')}`

/** Runs one round of each row; a row may be listed more than once. */
async function runRounds(rows: readonly Row[], jobs: number, logs: string | undefined): Promise<void> {
  const idle = rows.filter(({ disturbance }) => !disturbance.floodSeconds && !disturbance.isSick)
  // Neighbours in the list go to different batches: restarts at the same time would delay each other.
  const count = Math.ceil(idle.length / jobs)
  const batches = Array.from({ length: count }, (_, batch) => idle.filter((_, i) => i % count === batch))
  const sick = rows.filter(({ disturbance }) => disturbance.isSick)
  while (sick.length > 0) batches.push(sick.splice(0, jobs))
  batches.push(...rows.filter(({ disturbance }) => disturbance.floodSeconds).map(row => [row]))
  for (const batch of batches) {
    const trials = batch.flatMap(({ disturbance }) =>
      RING_KINDS.map(kind => ({ disturbance, kind, hasWriter: !disturbance.floodSeconds })),
    )
    for (const result of await runTrials(trials)) {
      const { disturbance, kind } = result.trial
      const { results } = batch.find(row => row.disturbance === disturbance)!
      const round = Math.floor(results.length / RING_KINDS.length) + 1
      if (logs !== undefined) writeFileSync(join(logs, `${disturbance.name}.${kind.name}.${round}.log`), result.logs)
      results.push(result)
    }
    for (const row of new Set(batch)) console.error(rowText(row))
  }
}

const { values: options } = parsed(() =>
  parseArgs({
    options: {
      only: { type: 'string' },
      jobs: { type: 'string', default: '5' },
      rounds: { type: 'string', default: '3' },
      logs: { type: 'string' },
      help: { type: 'boolean', default: false },
    },
  }),
)
if (options.help) {
  console.log(USAGE)
  process.exit()
}
const disturbances = byName('only', options.only, DISTURBANCES)
const jobs = wholeNumber('jobs', options.jobs, 1)
const rounds = wholeNumber('rounds', options.rounds, 1)
const blocker = interopSkipReason()
if (blocker) refuse(blocker)
usingOption('logs', options.logs, folder => mkdirSync(folder, { recursive: true }))
await expectQuiet(false)

const rows = disturbances.map((disturbance): Row => ({ disturbance, results: [] }))
const objected = (): Row[] => rows.filter(row => objections(row).length > 0)
const how = `default settings, ${jobs} disturbances at a time and floods alone`

await runRounds(rows, jobs, options.logs)
const repeats = objected().flatMap(row => Array<Row>(rounds - 1).fill(row))
await runRounds(repeats, jobs, options.logs)

console.log(`${methodLine(how, ['corosync'])}\n\n${comparisonTable(rows)}`)
if (objected().length > 0) process.exitCode = 1
