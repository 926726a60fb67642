// Measures all tables of docs/reference/performance.md, one after the other, each in a process of its own, on a quiet
// machine. In: which tables, if not all. Out: the page and the headlines of README.md with new figures. A table that
// cannot be measured here keeps its old ones; it is named at the end, and the exit status is 1.

import { copyFileSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { CHECKOUT } from './checkout.js'
import { keepFigures, measureTable } from './measure-table.js'
import { PERFORMANCE_PAGE } from './page.js'
import { becomesQuiet } from './quiet.js'
import { TRIAL_VARIABLE } from './record.js'
import { type BenchTable, TABLES } from './tables.js'

const ROOT = fileURLToPath(CHECKOUT)
const TRIAL = join(ROOT, 'dist/bench-trial')
/** The longest table, `network-clients`, takes about 15 minutes. */
const LIMIT_MS = 25 * 60_000
const MINUTE_MS = 60_000

const HELP = `usage: npm run bench -- [--only NAME,...] [--wait MINUTES] [--quick]

Measures the tables of docs/reference/performance.md and writes them there: about an hour.

  --only NAME,...   only these tables
  --wait MINUTES    how long to wait for a quiet machine before each table (10)
  --quick           a trial of a few minutes: tiny rounds, on any machine, into copies of the pages in dist/bench-trial

Tables: ${TABLES.map(({ name }) => name).join(', ')}

Root on Debian with corosync (scripts/install-interop.sh) can measure most of them. docs/reference/performance.md says what the
others need.`

function fail(message: string): never {
  console.error(message)
  process.exit(2)
}

function parse() {
  try {
    return parseArgs({
      options: {
        only: { type: 'string' },
        wait: { type: 'string', default: '10' },
        quick: { type: 'boolean', default: false },
        help: { type: 'boolean', short: 'h', default: false },
      },
    }).values
  } catch (error) {
    return fail(`${(error as Error).message}\n\n${HELP}`)
  }
}

const options = parse()
if (options.help) {
  console.log(HELP)
  process.exit(0)
}
const waitMs = Number(options.wait) * MINUTE_MS
if (!(waitMs >= 0)) fail('--wait is a number of minutes')
const names = options.only?.split(',')
const unknown = names?.find(name => !TABLES.some(table => table.name === name))
if (unknown !== undefined) fail(`no table '${unknown}'; there are ${TABLES.map(({ name }) => name).join(', ')}`)
const chosen = TABLES.filter(({ name }) => names?.includes(name) ?? true)

const pages = options.quick ? TRIAL : ROOT
const environment = { ...process.env }
if (options.quick) {
  mkdirSync(join(TRIAL, 'docs/reference'), { recursive: true })
  for (const page of ['README.md', PERFORMANCE_PAGE]) copyFileSync(join(ROOT, page), join(TRIAL, page))
  environment[TRIAL_VARIABLE] = TRIAL
}

const interrupted = new AbortController()
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => interrupted.abort())

function measure({ program, options: own = [], quick, places }: BenchTable): Promise<string | undefined> {
  const file = fileURLToPath(new URL(`./${program}.js`, import.meta.url))
  return measureTable({
    command: [process.execPath, file, ...own, ...(options.quick ? quick : []), '--write'],
    environment,
    pages,
    places,
    limitMs: LIMIT_MS,
    signal: interrupted.signal,
  })
}

const leftOut: string[] = []
const began = performance.now()
const secondsSince = (then: number) => `${Math.round((performance.now() - then) / 1000)} s`
for (const table of chosen) {
  process.stdout.write(`${table.name.padEnd(16)}${table.what} ... `)
  const isQuiet = options.quick || (await becomesQuiet(waitMs, interrupted.signal))
  if (interrupted.signal.aborted) break
  const started = performance.now()
  const reason = isQuiet ? await measure(table) : `the machine was busy for ${options.wait} minutes`
  if (interrupted.signal.aborted) break
  if (!isQuiet) keepFigures(pages, table.places)
  console.log(reason === undefined ? secondsSince(started) : `left out after ${secondsSince(started)}: ${reason}`)
  if (reason !== undefined) leftOut.push(`${table.name}: ${reason}`)
}
if (interrupted.signal.aborted) {
  console.error('\ninterrupted; the tables that were measured before are in the page')
  process.exit(1)
}
console.log(`${secondsSince(began)} in all; the tables are in ${join(pages, PERFORMANCE_PAGE)}`)
if (leftOut.length > 0) {
  console.error(`\nWithout new figures:\n${leftOut.map(line => `  ${line}`).join('\n')}`)
  process.exitCode = 1
}
