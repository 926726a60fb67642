// `npm run campaign amf-hosts`: runs the parts of parts.ts on all CPUs. In: which cases, or `story` and the name of
// one. Out: a line for each case that violates a guarantee, totals and an exit status; or the history of that case.

import { fork } from 'node:child_process'
import { once } from 'node:events'
import { availableParallelism } from 'node:os'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { namesOf, oneOf } from './cases.js'
import { runCase } from './history.js'
import { reduce } from './long-histories.js'
import type { Command } from './outcomes.js'
import { PARTS, shareOf } from './parts.js'
import { search } from './search.js'

type Totals = Record<string, number>

const PROGRESS_CASES = 5000

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    parts: { type: 'string', default: 'sample,outcomes,pairs,long' },
    seed: { type: 'string', default: '1' },
    every: { type: 'string', default: '1' },
    jobs: { type: 'string', default: `${availableParallelism()}` },
    worker: { type: 'string' },
  },
})
const [seed, every, jobs] = [positive('seed'), positive('every'), positive('jobs')]
const parts = values.parts.split(',').map(name => oneOf(namesOf(PARTS), name))
const totals: Totals = { cases: 0, failed: 0 }

function positive(option: 'seed' | 'every' | 'jobs'): number {
  if (!/^[1-9]\d*$/.test(values[option])) throw new Error(`--${option} needs a positive integer`)
  return Number(values[option])
}

function count(note: string, number = 1): void {
  totals[note] = (totals[note] ?? 0) + number
}

async function work(index: number): Promise<void> {
  let name = ''
  const failed = ({ message }: Error): void => {
    count('failed')
    console.log(`${name} ${message}`)
  }
  const reduceAndReport = async (error: Error): Promise<void> => {
    const kind = error.message.split(':')[0]!
    name = await reduce(name, each =>
      runCase(each).then(
        () => false,
        ({ message }) => message.startsWith(kind),
      ),
    )
    failed(
      await runCase(name).then(
        () => error,
        reduced => reduced,
      ),
    )
  }
  process.on('unhandledRejection', failed)
  for (const part of parts) {
    const run = async (next: string): Promise<ReadonlySet<Command>> => {
      name = next
      const used = new Set<Command>()
      for (const total of ['cases', `cases of ${part}`]) count(total)
      const notes = new Map((await runCase(name, undefined, used).catch(reduceAndReport)) ?? [])
      for (const note of notes.keys()) count(note)
      count('resets', notes.get('fenced') ?? 0)
      if (totals.cases! % PROGRESS_CASES === 0) console.error(`worker ${index}: ${totals.cases} cases, now ${name}`)
      await nextTurn()
      return used
    }
    const { scenarios, together } = PARTS[part]
    for (const scenario of shareOf(scenarios(seed), index * every, jobs * every, new RegExp(positionals[0] ?? '')))
      await search(scenario, together, run)
  }
  count('CPU seconds', Math.round(process.cpuUsage().user / 1e6))
  process.send!(totals, () => process.disconnect())
}

async function runWorker(index: number): Promise<void> {
  const words = [`--worker=${index}`, ...process.argv.slice(2)]
  const worker = fork(fileURLToPath(import.meta.url), words, {
    execArgv: ['--max-semi-space-size=32', '--single-threaded-gc'],
  })
  worker.on('message', (part: Totals) => {
    for (const [note, number] of Object.entries(part)) count(note, number)
  })
  const [status] = await once(worker, 'close')
  if (status !== 0) count('failed')
}

if (positionals[0] === 'story') console.log('passed:', [...(await runCase(positionals[1] ?? '', console.log))])
else if (values.worker !== undefined) await work(Number(values.worker))
else {
  await Promise.all(Array.from({ length: jobs }, (_, index) => runWorker(index)))
  for (const note of Object.keys(totals).sort()) console.log(`${note}: ${totals[note]}`)
  process.exitCode = totals.failed === 0 && totals.cases! > 0 ? 0 : 1
}
