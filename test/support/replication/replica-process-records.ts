// What programs with replicas write down while they run under faults: one JSON text per line, written before the
// program does anything else, so that a killed program has lost nothing. Times are nanoseconds of the machine's
// monotonic clock, which all its processes share.

import { readFileSync, writeSync } from 'node:fs'
import type { CommandFate } from '../../../src/index.js'
import type { ProgramCommand } from './replica-process-machine.js'

export type ReplicaRecord =
  /** A replica begins, without a state. What follows is about this one. */
  | { readonly is: 'replica'; readonly node: number }
  /** The replica has applied an entry of the history. */
  | { readonly is: 'entry'; readonly place: number; readonly entry: string }
  | { readonly is: 'call'; readonly at: number; readonly client: number; readonly command: ProgramCommand }
  | {
      readonly is: 'answer'
      readonly at: number
      readonly name: string
      readonly place: number
      readonly output: string
    }
  | { readonly is: 'error'; readonly name: string; readonly applied: CommandFate | undefined; readonly error: string }
  | RegisterRead
  /** At the end, when no program writes any more. */
  | { readonly is: 'end'; readonly place: number; readonly digest: string }

export interface RegisterRead {
  readonly is: 'read'
  readonly client: number
  readonly called: number
  readonly answered: number
  readonly object: string
  readonly value: string
  readonly place: number
  /** After `sync`. */
  readonly current: boolean
}

export function monotonicNs(): number {
  return Number(process.hrtime.bigint())
}

export function writeRecord(file: number, record: ReplicaRecord): void {
  writeSync(file, `${JSON.stringify(record)}\n`)
}

/** Of a program that has ended, or waits. */
export function readRecords(path: string): ReplicaRecord[] {
  const lines = readFileSync(path, 'utf8').split('\n')
  // A killed program may have left the last line unfinished.
  lines.pop()
  return lines.map(line => JSON.parse(line) as ReplicaRecord)
}
