// Measures all tables of docs/reference/performance.md, one after the other, each in a process of its own, on a quiet
// machine. In: which tables, if not all. Out: the page and the headlines of README.md with new figures. A table that
// cannot be measured here keeps its old ones; it is named at the end, and the exit status is 1.

import { copyFileSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { README_PLACES } from './answers.js'
import { CHECKOUT } from './checkout.js'
import { firstLine } from './command-line.js'
import { keepFigures, measureTable } from './measure-table.js'
import { PERFORMANCE_PAGE } from './page.js'
import { RUN, RUN_VARIABLE } from './provenance.js'
import { becomesQuiet } from './quiet.js'
import { recordReadme, TRIAL_VARIABLE } from './record.js'
import { type BenchTable, TABLES } from './tables.js'

const ROOT = fileURLToPath(CHECKOUT)
const TRIAL = join(ROOT, 'dist/bench-trial')
/** The longest table without a limit of its own, `sick`, takes about 8 minutes. */
const LIMIT_MINUTES = 15
const MINUTE_MS = 60_000
const README_TABLES = TABLES.filter(({ places }) => places.some(place => README_PLACES.includes(place)))

const HELP = `usage: npm run bench -- [--only NAME,...] [--wait MINUTES] [--quick]

Measures the tables of docs/reference/performance.md and writes them there: an hour or more.

  --only NAME,...   only these tables; 'readme' stands for those that README.md quotes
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
const names = options.only
  ?.split(',')
  .flatMap(name => (name === 'readme' ? README_TABLES.map(table => table.name) : name))
const unknown = names?.find(name => !TABLES.some(table => table.name === name))
if (unknown !== undefined) fail(`no table '${unknown}'; there are ${TABLES.map(({ name }) => name).join(', ')}`)
const chosen = TABLES.filter(({ name }) => names?.includes(name) ?? true)
const quoted = chosen.filter(table => README_TABLES.includes(table))
const hasReadme = quoted.length === README_TABLES.length
if (quoted.length > 0 && !hasReadme && !options.quick)
  fail(`README.md quotes '${quoted[0]!.name}', and all its figures must be from one run: use --only readme`)

const pages = options.quick ? TRIAL : ROOT
const environment: NodeJS.ProcessEnv = { ...process.env, [RUN_VARIABLE]: RUN }
if (options.quick) {
  mkdirSync(join(TRIAL, 'docs/reference'), { recursive: true })
  for (const page of ['README.md', PERFORMANCE_PAGE]) copyFileSync(join(ROOT, page), join(TRIAL, page))
  environment[TRIAL_VARIABLE] = TRIAL
}

const interrupted = new AbortController()
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => interrupted.abort())

function measure(table: BenchTable): Promise<string | undefined> {
  const { program, options: own = [], quick, places, runsInCheckout, limitMinutes = LIMIT_MINUTES } = table
  const folder = runsInCheckout ? new URL('dist/bench/', CHECKOUT) : import.meta.url
  const file = fileURLToPath(new URL(`./${program}.js`, folder))
  return measureTable({
    command: [process.execPath, file, ...own, ...(options.quick ? quick : []), '--write'],
    environment,
    pages,
    places,
    limitMs: limitMinutes * MINUTE_MS,
    signal: interrupted.signal,
  })
}

const leftOut: string[] = []
const began = performance.now()
const secondsSince = (then: number) => `${Math.round((performance.now() - then) / 1000)} s`
const queue = [...chosen]
for (const [turn, table] of queue.entries()) {
  process.stdout.write(`${table.name.padEnd(16)}${table.what} ... `)
  const isQuiet = options.quick || (await becomesQuiet(waitMs, interrupted.signal))
  if (interrupted.signal.aborted) break
  const started = performance.now()
  const reason = isQuiet ? await measure(table) : `the machine was busy for ${options.wait} minutes`
  if (interrupted.signal.aborted) break
  if (!isQuiet) keepFigures(pages, table.places)
  console.log(reason === undefined ? secondsSince(started) : `left out after ${secondsSince(started)}: ${reason}`)
  if (reason === undefined) continue
  // One table that fails would cost README.md the whole run, so it gets a second turn.
  if (hasReadme && quoted.includes(table) && turn < chosen.length) queue.push(table)
  else leftOut.push(`${table.name}: ${reason}`)
}
if (interrupted.signal.aborted) {
  console.error('\ninterrupted; the tables that were measured before are in the page')
  process.exit(1)
}
try {
  if (hasReadme) recordReadme(pages)
} catch (error) {
  leftOut.push(`README.md: ${firstLine(error)}`)
}
console.log(`${secondsSince(began)} in all; the tables are in ${join(pages, PERFORMANCE_PAGE)}`)
if (leftOut.length > 0) {
  console.error(`\nWithout new figures:\n${leftOut.map(line => `  ${line}`).join('\n')}`)
  process.exitCode = 1
}
