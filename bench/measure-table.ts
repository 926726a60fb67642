// Runs the benchmark of one table, which writes its figures into the page. In: the command, the page's folder, a time
// limit. Out: the reason for a failure, if any. After a failure the page keeps its old figures and marks them as old.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { replaceFile } from '../src/cli/replace-file.js'
import { measuredText, PERFORMANCE_PAGE, withKept } from './page.js'

/** How much of the end of a benchmark's standard error is kept. */
const STDERR_CHARS = 10_000

export interface Measurement {
  readonly command: readonly [program: string, ...args: string[]]
  readonly environment: NodeJS.ProcessEnv
  /** The directory that contains docs/reference/performance.md. */
  readonly pages: string
  /** The names of the page's `bench:NAME` sections that the benchmark writes. */
  readonly places: readonly string[]
  readonly limitMs: number
  /** Aborts the benchmark. */
  readonly signal?: AbortSignal
}

function pageIn(pages: string): string {
  return join(pages, PERFORMANCE_PAGE)
}

/** Runs the benchmark. Returns the reason for its failure, or undefined on success. */
export async function measureTable({ pages, places, ...how }: Measurement): Promise<string | undefined> {
  const before = readFileSync(pageIn(pages), 'utf8')
  const reason = await failureOf(how)
  if (reason === undefined || how.signal?.aborted) return reason
  // A failed benchmark may have written some of its tables, so mark only the unchanged ones.
  const after = readFileSync(pageIn(pages), 'utf8')
  keepFigures(
    pages,
    places.filter(place => measuredText(after, place) === measuredText(before, place)),
  )
  return reason
}

/** Marks these tables in the page as results of an earlier run. */
export function keepFigures(pages: string, places: readonly string[]): void {
  const page = readFileSync(pageIn(pages), 'utf8')
  const kept = places.reduce(withKept, page)
  if (kept !== page) replaceFile(pageIn(pages), kept)
}

async function failureOf({
  command: [program, ...args],
  environment,
  limitMs,
  signal,
}: Omit<Measurement, 'pages' | 'places'>): Promise<string | undefined> {
  // Use a separate process group, so that killing the benchmark also kills the servers it started.
  const child = spawn(program, args, { detached: true, env: environment, stdio: ['ignore', 'ignore', 'pipe'] })
  let stderr = ''
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    stderr = (stderr + text).slice(-STDERR_CHARS)
  })
  const end = () => {
    if (child.pid !== undefined && child.exitCode === null && child.signalCode === null)
      process.kill(-child.pid, 'SIGKILL')
  }
  let isLate = false
  const timer = setTimeout(() => {
    isLate = true
    end()
  }, limitMs)
  signal?.addEventListener('abort', end)
  const [code] = await once(child, 'close')
  clearTimeout(timer)
  signal?.removeEventListener('abort', end)
  if (code === 0) return undefined
  return isLate ? `not done after ${Math.round(limitMs / 1000)} s` : reasonIn(stderr)
}

/** Extracts the message of the fatal error from standard error, or else its last line. */
function reasonIn(stderr: string): string {
  const lines = stderr.split('\n').filter(line => line.trim() !== '')
  const error = lines.findLast(line => /^\w*Error\b.*?: /.test(line))
  return error?.replace(/^\w*Error\b.*?: /, '') ?? lines.at(-1) ?? 'it ended without a word'
}
