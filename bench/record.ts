// Writes a benchmark's figures, with a description of the machine, into the documentation in place of the previous
// ones.

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { replaceFile } from '../src/cli/replace-file.js'
import { readmeFigures } from './answers.js'
import { CHECKOUT } from './checkout.js'
import { benchCommand } from './options.js'
import { ANSWERS_PLACE, PERFORMANCE_PAGE, withMeasured } from './page.js'
import { methodLine } from './provenance.js'
import { CHART_FILE, sickChart } from './sick/chart.js'
import { TABLES } from './tables.js'

/** Names a folder with copies of the pages that benchmarks edit, into which a trial writes. */
export const TRIAL_VARIABLE = 'COROSYNC_BENCH_PAGES'

export const isTrial = process.env[TRIAL_VARIABLE] !== undefined

const PAGES = process.env[TRIAL_VARIABLE] ?? fileURLToPath(CHECKOUT)

/**
 * Writes a table into its place in the performance page, below its method (`how`) and the versions. Regenerates the
 * figures and the chart of README.md.
 */
export function recordTable(place: string, how: string, table: string): void {
  const entry = TABLES.find(({ places }) => places.includes(place))
  if (entry === undefined) throw new Error(`no table of bench/tables.ts has the place '${place}'`)
  const method = methodLine(how, entry.peers ?? [], benchCommand(entry.name, entry.options))
  const [path, readme, chart] = [join(PAGES, PERFORMANCE_PAGE), join(PAGES, 'README.md'), join(PAGES, CHART_FILE)]
  const page = withMeasured(readFileSync(path, 'utf8'), place, `${method}\n\n${table}`)
  replaceFile(path, page)
  replaceFile(readme, withMeasured(readFileSync(readme, 'utf8'), ANSWERS_PLACE, readmeFigures(page)))
  mkdirSync(dirname(chart), { recursive: true })
  writeFileSync(chart, sickChart(page))
}
