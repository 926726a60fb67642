// Checks whether everyday disturbances affect a corosync-ts or mixed ring more than a C ring. Real daemons with default
// settings run in namespaces, so it needs root. comparison/ has the disturbances, the measurement and the margins.
// --write records the table in docs/reference/measurements.md.

import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { interopObstacle } from '../test/support/testbed/testbed.js'
import { firstLine, itemsOf, methodLine, parsed, refuse, wholeNumber } from './command-line.js'
import { DISTURBANCES, type Disturbance } from './comparison/disturbances.js'
import { comparisonTable, objections, type Row, rowText } from './comparison/table.js'
import { RING_KINDS, runTrials } from './comparison/trials.js'
import { MARGINS } from './comparison/verdict.js'
import { expectQuiet } from './quiet.js'
import { record } from './record.js'

const USAGE = `Usage: npm run bench compare -- [options]

Runs everyday disturbances on a ring of C daemons, a ring of this program and two mixed rings. Needs root.

  --only LIST  names of disturbances, or their first words: crash,flood-100 (all)
  --jobs N     disturbances at a time, each with four rings; floods run alone (5)
  --logs DIR   keep the logs of the daemons and their clients in this folder
  --write      record the table in docs/reference/measurements.md; not with --only
  --help       print this text

The exit status is 1 if a ring is worse than the C ring, or a measurement failed.

Disturbances:
${DISTURBANCES.map(({ name, title }) => `  ${name.padEnd(28)}${title}`).join('\n')}`

/** The total number of rounds, on all rings, for a disturbance whose first round was worse than C or failed. */
const ROUNDS_IN_DOUBT = 3

function select(only: string): Disturbance[] {
  const selected = itemsOf(only).flatMap(item => {
    const matches = DISTURBANCES.filter(({ name }) => name === item || name.startsWith(`${item}-`))
    return matches.length > 0 ? matches : refuse(`--only: no disturbance is named '${item}'; --help lists them`)
  })
  return DISTURBANCES.filter(disturbance => selected.includes(disturbance))
}

/** Runs one round of each row; a row may be listed more than once. */
async function runRounds(rows: readonly Row[], jobs: number, logs: string | undefined): Promise<void> {
  const idle = rows.filter(({ disturbance }) => !disturbance.floodSeconds)
  // Neighbours in the list go to different batches: restarts at the same time would delay each other.
  const count = Math.ceil(idle.length / jobs)
  const batches = Array.from({ length: count }, (_, batch) => idle.filter((_, i) => i % count === batch))
  batches.push(...rows.filter(({ disturbance }) => disturbance.floodSeconds).map(row => [row]))
  for (const batch of batches) {
    const trials = batch.flatMap(({ disturbance }) => RING_KINDS.map(kind => ({ disturbance, kind })))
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
const disturbances = options.only === undefined ? DISTURBANCES : select(options.only)
const jobs = wholeNumber('jobs', options.jobs, 1)
if (options.write && options.only !== undefined)
  refuse('--write records the whole table, and cannot be used with --only')
const obstacle = interopObstacle()
if (obstacle) refuse(obstacle)
try {
  if (options.logs !== undefined) mkdirSync(options.logs, { recursive: true })
} catch (error) {
  refuse(`--logs: ${firstLine(error)}`)
}
await expectQuiet(options.write)

const rows = disturbances.map((disturbance): Row => ({ disturbance, results: [] }))
const objected = (): Row[] => rows.filter(row => objections(row).length > 0)
await runRounds(rows, jobs, options.logs)
const repeats = objected().flatMap(row => Array<Row>(ROUNDS_IN_DOUBT - 1).fill(row))
await runRounds(repeats, jobs, options.logs)

const how = `default settings, ${jobs} disturbances at a time and floods alone`
const names = objected().map(({ disturbance }) => `\`${disturbance.name}\``)
const summary =
  names.length === 0
    ? `No ring is worse than the C ring in any of the ${rows.length} disturbances.`
    : `**Worse than the C ring, or not measured, in ${names.length} of ${rows.length} disturbances:** ${names.join(', ')}.`
const legend = `Each cell has the rings ${RING_KINDS.map(({ name }) => name).join(' / ')}, or one figure if all are equal.`
const text = [methodLine(how), summary, `${legend} ${MARGINS}`, comparisonTable(rows)].join('\n\n')
console.log(text)
if (options.write) record('compare', text)
if (names.length > 0) process.exitCode = 1
