// The everyday load: each system gets one call every 50 ms. They take turns, so that no calls overlap, and a change of
// the machine's speed affects all alike. In: a call for each system. Out: its median latency.

import { setTimeout as sleep } from 'node:timers/promises'
import { median } from './readings.js'

export const CALL_INTERVAL_MS = 50

/** Resolves with its latency in ms. */
export type TimedCall = (number: number) => Promise<number>

export async function isolatedCalls(calls: readonly TimedCall[], count: number): Promise<number[]> {
  const times = calls.map((): number[] => [])
  for (let number = 0; number < count; number++) {
    for (const [i, call] of calls.entries()) {
      const turn = sleep(CALL_INTERVAL_MS / calls.length)
      times[i]!.push(await call(number))
      await turn
    }
  }
  return times.map(median)
}

export async function elapsedMs(work: () => PromiseLike<unknown>): Promise<number> {
  const start = performance.now()
  await work()
  return performance.now() - start
}
