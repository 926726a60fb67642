// The flight record describes why the daemon failed. It is written to the state directory. In: the circumstances, and
// the records of the flight recorder. Out: a JSON file that only its owner can read. It must work even after serious
// faults, so it is synchronous, and returns errors instead of throwing them.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { FlightRecorder } from '../runtime/log/flight-recorder.js'
import { logLines, recordedObjects } from '../runtime/log/flight-text.js'
import { MEMBERSHIP_SCHEMA } from '../runtime/observe/membership-record.js'
import { stampedName } from './flight-files.js'

const RECORD_MODE = 0o600

export interface FlightCircumstances {
  readonly reason: string
  readonly error: Error | undefined
  readonly exitCode: number
  readonly version: string
  readonly configFile: string
  readonly heartbeat: number | undefined
  readonly stalls: readonly { readonly at: number; readonly forMs: number }[]
}

/** Maximum number of log lines, and of membership changes, in the record. */
const LINES_MAX = 512
const CHANGES_MAX = 16

/** Writes the flight record. Returns its path, or the error if writing failed. */
export function writeFlightRecord(
  directory: string,
  timeMs: number,
  pid: number,
  circumstances: FlightCircumstances,
  recorder: Pick<FlightRecorder, 'read'>,
): string | Error {
  const { error } = circumstances
  const path = join(directory, `${stampedName('flight', timeMs, pid)}.json`)
  try {
    const { records } = recorder.read()
    const record = {
      ...circumstances,
      error: error === undefined ? undefined : { name: error.name, message: error.message, stack: error.stack },
      time: new Date(timeMs).toISOString(),
      pid,
      node: process.version,
      uptimeSeconds: process.uptime(),
      memory: process.memoryUsage(),
      lines: logLines(records, LINES_MAX),
      changes: recordedObjects(records, MEMBERSHIP_SCHEMA).slice(-CHANGES_MAX),
    }
    writeFileSync(path, `${JSON.stringify(record, undefined, 2)}\n`, { mode: RECORD_MODE })
    return path
  } catch (failure) {
    return failure instanceof Error ? failure : new Error(String(failure))
  }
}
