// Formats flight data. In: records. Out: lines in the format of qb-blackbox or of the log, and the recorded JSON
// objects.

import { LOG_LEVELS, type LogLevel } from '../../base/log-types.js'
import type { FlightRecord } from '../../base/wire/flight-data.js'
import { printable, terminalLine, timestamp } from './format.js'
import { DEFAULT_LOGGING } from './settings.js'
import { taggedSubsystem } from './subsystem-tags.js'

const LEVEL_WIDTH = 7

export function levelOf({ priority }: FlightRecord): LogLevel {
  return LOG_LEVELS[priority] ?? 'trace'
}

/** Formats a record as qb-blackbox does: `notice  Nov 20 11:37:15.541 main(1397):8: text`. */
export function flightLine(record: FlightRecord): string {
  const { timeMs, source, line, tag, message } = record
  const text = `${source}(${line}):${tag}: ${message}`
  return `${levelOf(record).padEnd(LEVEL_WIDTH)} ${timestamp(timeMs, 'hires')} ${printable(text)}`
}

/** The last `count` log messages among the records, formatted as log lines. */
export function logLines(records: readonly FlightRecord[], count: number): string[] {
  const said = records.filter(record => record.line === 0).slice(-count)
  return said.map(record => {
    const { timeMs, tag, message } = record
    const subsystem = taggedSubsystem(tag) ?? 'MAIN'
    return terminalLine({ timeMs, level: levelOf(record), subsystem, message }, DEFAULT_LOGGING)
  })
}

/**
 * The objects that FlightRecorder.recordObject stored under a schema, oldest first. An object whose first part was
 * evicted is omitted.
 */
export function recordedObjects(records: readonly FlightRecord[], schema: string): unknown[] {
  const texts: string[] = []
  let parts = 0
  for (const { source, line, message } of records) {
    if (source !== schema) continue
    if (line === 1) texts.push(message)
    else if (line === parts + 1) texts[texts.length - 1] += message
    else continue
    parts = line
  }
  return texts.flatMap(text => {
    try {
      return [JSON.parse(text) as unknown]
    } catch {
      return []
    }
  })
}
