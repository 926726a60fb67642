// The everyday load: each system gets one call every 50 ms. They take turns, so that no calls overlap, and a change of
// the machine's speed affects all alike. In: a call for each system. Out: its median latency and its cost.

import { setTimeout as sleep } from 'node:timers/promises'
import { figureTable } from './page.js'
import { median, processorSeconds, wakeUps } from './readings.js'

export const CALL_INTERVAL_MS = 50
const KEYS = 100

export interface CalledSystem {
  readonly pids: readonly number[]
  /** Resolves with its latency in ms. */
  call(number: number): Promise<number>
}

/** The figures of each system, by the title of their row. NaN if a figure does not apply to a system. */
export type Round = Record<string, readonly number[]>

export async function isolatedCalls(kind: string, systems: readonly CalledSystem[], count: number): Promise<Round> {
  const total = (read: (pid: number) => number): number[] =>
    systems.map(({ pids }) => pids.reduce((sum, pid) => sum + read(pid), 0))
  const perCall = (read: (pid: number) => number): (() => number[]) => {
    const before = total(read)
    return () => total(read).map((after, i) => (after - before[i]!) / count)
  }
  const [cpuMs, wakeUpCount] = [perCall(pid => 1000 * processorSeconds(pid)), perCall(wakeUps)]
  const times = systems.map((): number[] => [])
  for (let number = 0; number < count; number++) {
    for (const [i, { call }] of systems.entries()) {
      const turn = sleep(CALL_INTERVAL_MS / systems.length)
      times[i]!.push(await call(number))
      await turn
    }
  }
  return {
    [`isolated ${kind}, ms`]: times.map(median),
    [`CPU of all nodes for each ${kind}, ms`]: cpuMs(),
    [`thread wake-ups for each ${kind}`]: wakeUpCount(),
  }
}

export function keyOf(call: number): string {
  return `k${call % KEYS}`
}

export async function elapsedMs(work: () => PromiseLike<unknown>): Promise<number> {
  const start = performance.now()
  await work()
  return performance.now() - start
}

export function figureText(figure: number): string {
  if (Number.isNaN(figure)) return '-'
  return figure.toFixed(figure >= 100 ? 0 : figure >= 20 ? 1 : figure >= 1 ? 2 : 3)
}

/** The medians of the rounds, and the ratio of the first system to the second. */
export function tableOfRounds(systems: readonly [string, string], rounds: readonly Round[]): string {
  const rows = Object.keys(rounds[0]!).map(title => {
    const [first = 0, second = 0] = systems.map((_, i) => median(rounds.map(round => round[title]![i]!)))
    const figures = [first, second].map(figureText)
    return [title, ...figures, second > 0 ? (first / second).toFixed(2) : '-']
  })
  return figureTable(['figure', ...systems, 'ratio'], rows)
}
