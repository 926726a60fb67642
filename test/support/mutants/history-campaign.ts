// Runs many random histories on all CPUs. In: the number of seeds and the first seed, or `story` and one seed. Out: a
// short history for each seed that violates a guarantee, totals and an exit status; or the event log of that history.

import { fork } from 'node:child_process'
import { availableParallelism } from 'node:os'

const PROGRESS_SEEDS = 1000
/** A whole history then fits in the young generation of the heap. */
const WORKER_OPTIONS = ['--max-semi-space-size=64']
/** A short history has the settings, this many of the last faults and rings, and this many of the last other lines. */
const KEY_LINES = 16
const LAST_LINES = 6

export interface CampaignHistory {
  /** The number of occurrences of each kind of event. */
  readonly counts: Readonly<Record<string, number>>
  run(): Promise<void> | void
}

export type HistoryMaker = (seed: number, tell?: (line: string, isKey?: boolean) => void) => CampaignHistory

type Answer = { readonly counts: Readonly<Record<string, number>>; readonly fault?: string; readonly story?: string }

/** `program` is the path of the calling file. */
export async function runCampaign(program: string, seeds: number, create: HistoryMaker): Promise<void> {
  const [role, ...numbers] = process.argv.slice(2)
  if (role === 'work') {
    const [first, last, step] = numbers.map(Number) as [number, number, number]
    await work(create, first, last, step)
    process.disconnect()
  } else if (role === 'story') await tell(create, Number(numbers[0]))
  else lead(program, Number(role ?? seeds), Number(numbers[0] ?? 1))
}

async function work(create: HistoryMaker, first: number, last: number, step: number): Promise<void> {
  for (let seed = first; seed <= last; seed += step) {
    const history = create(seed)
    let fault: string | undefined
    try {
      await history.run()
    } catch (error) {
      fault = `seed ${seed}: ${(error as Error).message.split('\n')[0]}`
    }
    const failure = fault === undefined ? {} : { fault, story: await shortHistory(create, seed) }
    await new Promise(sent => process.send!({ counts: history.counts, ...failure } satisfies Answer, sent))
  }
}

/** Replays a seed that has failed. */
async function shortHistory(create: HistoryMaker, seed: number): Promise<string> {
  const lines: { readonly text: string; readonly isKey: boolean }[] = []
  try {
    await create(seed, (text, isKey = false) => lines.push({ text, isKey })).run()
    return '  The seed has passed its replay, so the history is not deterministic.'
  } catch {
    const keys = lines.filter(({ isKey }) => isKey)
    const kept = new Set([...keys.slice(0, 1), ...keys.slice(-KEY_LINES), ...lines.slice(-LAST_LINES)])
    return lines.flatMap(line => (kept.has(line) ? `  ${line.text}` : [])).join('\n')
  }
}

function lead(program: string, count: number, first: number): void {
  const sums: Record<string, number> = {}
  let faults = 0
  let done = 0
  let living = availableParallelism()
  const step = living
  for (let i = 0; i < step; i++) {
    const worker = fork(program, ['work', `${first + i}`, `${first + count - 1}`, `${step}`], {
      execArgv: WORKER_OPTIONS,
    })
    worker.on('message', ({ counts, fault, story }: Answer) => {
      for (const [name, number] of Object.entries(counts)) sums[name] = (sums[name] ?? 0) + number
      if (fault !== undefined) {
        faults++
        console.log(`${fault}\n${story}`)
      }
      if (++done % PROGRESS_SEEDS === 0) console.error(`${done} of ${count} histories, ${faults} faults`)
    })
    worker.on('exit', () => {
      if (--living > 0) return
      const words = Object.entries(sums).map(([name, number]) => `${name} ${number}`)
      console.log(`${done} of ${count} histories, ${faults} faults: ${words.join(', ')}`)
      process.exitCode = faults === 0 && done === count ? 0 : 1
    })
  }
}

async function tell(create: HistoryMaker, seed: number): Promise<void> {
  await create(seed, line => console.log(line)).run()
  console.log(`seed ${seed}: all promises are kept`)
}
