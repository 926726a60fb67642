// Reads what a writer on a healthy node has seen. In: its file, with a line "BEGIN END" for each write, in milliseconds
// of the monotonic clock. Out: the stalled time and the longest write of a period. Writers use a file, because a pipe
// would wake this process for every write.

import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Host, type HostProcess, pause, until } from '../../test/support/testbed/testbed.js'
import type { Period } from '../comparison/outcome.js'

/** A longer write counts as stalled, with its whole duration. */
export const STALL_MS = 100
const FIRST_WRITE_TIMEOUT_MS = 30_000
/** Lets V8 compile the nodes' code, and a ring measure its round trips, under the writer's load. */
const WARM_UP_MS = 2000

export interface Stalls {
  readonly stalledMs: number
  readonly longestMs: number
  /** The stalled writes, cut to the period. */
  readonly periods: readonly Period[]
}

/** A write that is still in flight ends at Infinity. */
export function parseWrites(text: string): Period[] {
  return [...text.matchAll(/^(\S+) (?:(\S+)\n)?/gm)].map(([, begin, end]) => ({
    fromMs: Number(begin),
    untilMs: Number(end ?? Infinity),
  }))
}

export function lengthMs({ fromMs, untilMs }: Period): number {
  return untilMs - fromMs
}

export function stallsOf(writes: readonly Period[], period: Period): Stalls {
  const inside = writes.map(({ fromMs, untilMs }) => ({
    fromMs: Math.max(fromMs, period.fromMs),
    untilMs: Math.min(untilMs, period.untilMs),
  }))
  const periods = inside.filter(write => lengthMs(write) > STALL_MS)
  return {
    stalledMs: periods.reduce((sum, write) => sum + lengthMs(write), 0),
    longestMs: inside.reduce((longest, write) => Math.max(longest, lengthMs(write)), 0),
    periods,
  }
}

/** Lists the stalls for a log, with times relative to the start of the fault. */
export function stallsText({ periods }: Stalls, faultMs: number): string {
  const line = (stall: Period): string =>
    `A write stalled for ${lengthMs(stall).toFixed(0)} ms, ${(stall.fromMs - faultMs).toFixed(0)} ms into the fault.\n`
  return periods.map(line).join('')
}

/** Returns the stalls of a period. Throws if the writer has exited, because no writes would look like no stalls. */
export type Writer = (period: Period) => Stalls

/** `launch` starts the writes, and returns the process that records them in `file`. Resolves after a warm-up. */
export async function watchWriter(host: Host, launch: (file: string) => HostProcess): Promise<Writer> {
  const file = join(host.directory, 'writes')
  writeFileSync(file, '')
  const program = launch(file)
  const writes = (): Period[] => {
    if (!program.running) throw new Error(`the writer exited (${program.result}): ${program.stderr}`)
    return parseWrites(readFileSync(file, 'utf8'))
  }
  await until('the first write', FIRST_WRITE_TIMEOUT_MS, () => writes().find(({ untilMs }) => untilMs < Infinity))
  await pause(WARM_UP_MS)
  return period => stallsOf(writes(), period)
}
