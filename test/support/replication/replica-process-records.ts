// The records that replica processes write under faults: one JSON text per line, written synchronously so that a kill
// loses nothing. Times are nanoseconds of the machine's monotonic clock, which all processes share.

import { readFileSync, writeSync } from 'node:fs'
import type { CommandFate } from '../../../src/index.js'
import type { ProgramCommand } from './replica-process-machine.js'

export type ReplicaRecord =
  /** A replica starts, without a state. The following records refer to it. */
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
  /** The final state, recorded after all writes have stopped. */
  | { readonly is: 'end'; readonly place: number; readonly digest: string }

export interface RegisterRead {
  readonly is: 'read'
  readonly client: number
  readonly called: number
  readonly answered: number
  readonly object: string
  readonly value: string
  readonly place: number
  /** True if the read followed a `sync`. */
  readonly current: boolean
}

export function monotonicNs(): number {
  return Number(process.hrtime.bigint())
}

export function writeRecord(file: number, record: ReplicaRecord): void {
  writeSync(file, `${JSON.stringify(record)}\n`)
}

/** Reads the records of a process that has exited or is idle. */
export function readRecords(path: string): ReplicaRecord[] {
  const lines = readFileSync(path, 'utf8').split('\n')
  // A killed program may have left the last line unfinished.
  lines.pop()
  return lines.map(line => JSON.parse(line) as ReplicaRecord)
}
