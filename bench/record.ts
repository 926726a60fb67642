// Writes a benchmark's figures, with a description of the machine, into the documentation in place of the previous
// ones.

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { cpus, release } from 'node:os'
import { dirname, join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { replaceFile } from '../src/cli/replace-file.js'
import { answersTable } from './answers.js'
import { benchCommand } from './options.js'
import {
  ANSWERS_PLACE,
  MEASUREMENTS_PAGE,
  type MeasuredTable,
  measuredTable,
  PERFORMANCE_PAGE,
  withMeasured,
} from './page.js'

/** Names a folder with copies of the pages that benchmarks edit, into which a trial writes. */
export const TRIAL_VARIABLE = 'COROSYNC_BENCH_PAGES'

export const isTrial = process.env[TRIAL_VARIABLE] !== undefined

const PAGES = process.env[TRIAL_VARIABLE] ?? fileURLToPath(new URL('../../', import.meta.url))

export function machine(): string {
  const cpu = cpus()
  return `${cpu.length} x ${cpu[0]?.model.trim() ?? 'unknown processor'}, Linux ${release()}, Node.js ${process.versions.node}`
}

/**
 * Replaces the text between `<!-- bench:NAME -->` and `<!-- /bench:NAME -->` in the measurements page, and regenerates
 * the summaries there and in README.md.
 */
export function record(name: string, text: string): void {
  const [path, readme] = [join(PAGES, MEASUREMENTS_PAGE), join(PAGES, 'README.md')]
  const page = withMeasured(readFileSync(path, 'utf8'), name, text)
  const headlines = answersTable(page, MEASUREMENTS_PAGE, 'headlines')
  const welcome = withMeasured(readFileSync(readme, 'utf8'), ANSWERS_PLACE, headlines)
  replaceFile(path, withMeasured(page, ANSWERS_PLACE, answersTable(page, '', 'all')))
  replaceFile(readme, welcome)
}

export function recordedTable(name: string): MeasuredTable {
  return measuredTable(readFileSync(join(PAGES, MEASUREMENTS_PAGE), 'utf8'), name)
}

/** Writes an image, and shows it at the top of the performance page. `file` is relative to the repository root. */
export function recordChart(file: string, title: string, svg: string): void {
  const [image, page] = [join(PAGES, file), join(PAGES, PERFORMANCE_PAGE)]
  mkdirSync(dirname(image), { recursive: true })
  writeFileSync(image, svg)
  replaceFile(page, withMeasured(readFileSync(page, 'utf8'), 'chart', `![${title}](${relative(dirname(page), image)})`))
}

/**
 * Writes a table into docs/reference/measurements.md, below the command, the method (`how`, such as `medians of 7
 * rounds in turns`) and the machine.
 */
export function recordTable(name: string, how: string, table: string, command: string = benchCommand()): void {
  const text = [`\`${command}\`: ${how}; ${machine()}.`, '', table].join('\n')
  record(name, text)
}
