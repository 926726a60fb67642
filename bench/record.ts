// Writes a benchmark's figures, with a description of the machine, into the documentation in place of the previous
// ones.

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { replaceFile } from '../src/cli/replace-file.js'
import { CALL_PLACES, README_COMMAND, README_PLACES, readmeFigures } from './answers.js'
import { CHECKOUT } from './checkout.js'
import { benchCommand } from './options.js'
import { ANSWERS_PLACE, PERFORMANCE_PAGE, withMeasured } from './page.js'
import { methodLine, RUN_VARIABLE } from './provenance.js'
import { CHART_FILE, sickChart } from './sick/chart.js'
import { TABLES } from './tables.js'

/** Names a folder with copies of the pages that benchmarks edit, into which a trial writes. */
export const TRIAL_VARIABLE = 'COROSYNC_BENCH_PAGES'

export const isTrial = process.env[TRIAL_VARIABLE] !== undefined

const PAGES = process.env[TRIAL_VARIABLE] ?? fileURLToPath(CHECKOUT)

/** Writes a table into its place in the performance page, below its method (`how`) and the versions. */
export function recordTable(place: string, how: string, table: string): void {
  const entry = TABLES.find(({ places }) => places.includes(place))
  if (entry === undefined) throw new Error(`no table of bench/tables.ts has the place '${place}'`)
  if (README_PLACES.includes(place) && process.env[RUN_VARIABLE] === undefined)
    throw new Error(`README.md quotes this table, so only \`${README_COMMAND}\` records it`)
  const method = methodLine(how, entry.peers ?? [], benchCommand(entry.name, entry.options))
  const path = join(PAGES, PERFORMANCE_PAGE)
  replaceFile(path, withMeasured(readFileSync(path, 'utf8'), place, `${method}\n\n${table}`))
  if (CALL_PLACES.includes(place)) recordReadme(PAGES)
}

/** Regenerates the figures and the chart of README.md. Throws unless their tables are from one run. */
export function recordReadme(pages: string): void {
  const [readme, chart] = [join(pages, 'README.md'), join(pages, CHART_FILE)]
  const page = readFileSync(join(pages, PERFORMANCE_PAGE), 'utf8')
  replaceFile(readme, withMeasured(readFileSync(readme, 'utf8'), ANSWERS_PLACE, readmeFigures(page)))
  mkdirSync(dirname(chart), { recursive: true })
  writeFileSync(chart, sickChart(page))
}
