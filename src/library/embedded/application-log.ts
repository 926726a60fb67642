// Adapts the engine's log records for the `log` option of an application. The engine logs the lines of the C daemon,
// at its levels, and some of its warnings appear in normal operation. In: a record. Out: the record to pass on.

import { printable } from '../../runtime/log/format.js'
import type { LogRecord } from '../../runtime/log/record.js'

/**
 * Warnings of normal operation: no watchdog is configured, or a node is starting or has left. The ring logs its own
 * warning if a node has failed.
 */
const ROUTINE =
  /^(Watchdog (not enabled|disabled) by configuration|resource (load_15min|memory_used) missing a recovery key\.|host: host: \d+ has no active links)$/

export function applicationRecord(record: LogRecord): LogRecord {
  const level = record.level === 'warning' && ROUTINE.test(record.message) ? 'info' : record.level
  return { ...record, level, message: printable(record.message) }
}
