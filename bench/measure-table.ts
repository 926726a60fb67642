// Runs the program of one table, which puts its figures into the page. In: the program, the page's folder, a limit of
// time. Out: why there are no new figures, if so. The page then keeps the old ones and says so.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { replaceFile } from '../src/cli/replace-file.js'
import { MEASUREMENTS_PAGE, measuredText, withKept } from './page.js'

/** The tail of what a program writes about its failure. */
const STDERR_CHARS = 10_000

export interface Measurement {
  readonly command: readonly [program: string, ...args: string[]]
  readonly environment: NodeJS.ProcessEnv
  /** Holds docs/reference/measurements.md. */
  readonly pages: string
  /** Of the table in the page. */
  readonly places: readonly string[]
  readonly limitMs: number
  /** Ends the program early. */
  readonly signal?: AbortSignal
}

function pageIn(pages: string): string {
  return join(pages, MEASUREMENTS_PAGE)
}

/** Undefined when the program has measured everything. */
export async function measureTable({ pages, places, ...how }: Measurement): Promise<string | undefined> {
  const before = readFileSync(pageIn(pages), 'utf8')
  const reason = await failureOf(how)
  if (reason === undefined || how.signal?.aborted) return reason
  // A program that could measure a part has written that part.
  const after = readFileSync(pageIn(pages), 'utf8')
  keepFigures(
    pages,
    places.filter(place => measuredText(after, place) === measuredText(before, place)),
  )
  return reason
}

/** The page says that these tables are older than the others. */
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
  // A group of its own, so that the servers which it started end with it.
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

/** The message of an error that ended the program, else its last line. */
function reasonIn(stderr: string): string {
  const lines = stderr.split('\n').filter(line => line.trim() !== '')
  const error = lines.findLast(line => /^\w*Error\b.*?: /.test(line))
  return error?.replace(/^\w*Error\b.*?: /, '') ?? lines.at(-1) ?? 'it ended without a word'
}
