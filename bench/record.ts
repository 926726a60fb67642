// Where a benchmark says what it ran on, and puts its figures into a page of docs/ in place of those of the last run.

import { readFileSync } from 'node:fs'
import { cpus, release } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { replaceFile } from '../src/cli/replace-file.js'
import { answersTable } from './answers.js'
import { benchCommand } from './options.js'
import { ANSWERS_PLACE, withMeasured } from './page.js'

/** Names a folder with copies of README.md and docs/reference/performance.md, into which a trial writes. */
export const TRIAL_VARIABLE = 'COROSYNC_BENCH_PAGES'

export const isTrial = process.env[TRIAL_VARIABLE] !== undefined

const PAGES = process.env[TRIAL_VARIABLE] ?? fileURLToPath(new URL('../../', import.meta.url))

export function machine(): string {
  const cpu = cpus()
  return `${cpu.length} x ${cpu[0]?.model.trim() ?? 'unknown processor'}, Linux ${release()}, Node.js ${process.versions.node}`
}

/** Replaces what stands between the comments `<!-- bench:NAME -->` and `<!-- /bench:NAME -->` of a page. */
export function record(page: string, name: string, text: string): void {
  const path = join(PAGES, 'docs', page)
  replaceFile(path, withMeasured(readFileSync(path, 'utf8'), name, text))
}

/**
 * Puts a table into docs/reference/performance.md, below the command, the machine, and `how` its figures came about,
 * such as `medians of 7 rounds in turns`. The short answers there and in README.md follow it.
 */
export function recordTable(name: string, how: string, table: string): void {
  const [path, readme] = [join(PAGES, 'docs/reference/performance.md'), join(PAGES, 'README.md')]
  const text = [`\`${benchCommand()}\`: ${how}; ${machine()}.`, '', table].join('\n')
  const page = withMeasured(readFileSync(path, 'utf8'), name, text)
  const headlines = answersTable(page, 'docs/reference/performance.md', 'headlines')
  const welcome = withMeasured(readFileSync(readme, 'utf8'), ANSWERS_PLACE, headlines)
  replaceFile(path, withMeasured(page, ANSWERS_PLACE, answersTable(page, '', 'all')))
  replaceFile(readme, welcome)
}
