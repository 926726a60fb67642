// Adapts the engine's log records for the `log` option of an application. The engine logs the lines of the C daemon,
// at its levels, and some of its warnings appear in normal operation. In: a record. Out: the record to pass on.

import { LIBRARY_WORDING, type Wording } from '../../base/program-wording.js'
import { printable } from '../../runtime/log/format.js'
import type { LogRecord } from '../../runtime/log/record.js'

/**
 * Warnings of normal operation: no watchdog is configured, or a node is starting or has left. The ring logs its own
 * warning if a node has failed.
 */
const ROUTINE =
  /^(Watchdog (not enabled|disabled) by configuration|resource (load_15min|memory_used) missing a recovery key\.|host: host: \d+ has no active links)$/

/** The start of a line of the engine, and what to add to it for the operator of an embedded node. */
const ADVICE: readonly (readonly [start: string, advice: (wording: Wording) => string])[] = [
  [
    'Digest does not match. ',
    () =>
      'if the sender is no longer a member, stop its node. ' +
      'Otherwise, if the key is being changed, restart the node that has only the old key with the new one; ' +
      'every node needs it as its next key before any node gets it as its key',
  ],
  [
    'Switching to the next key',
    () => 'nodes without it drop out; restart this node with only that key to refuse the old one',
  ],
  [
    'Unable to reload config file',
    ({ nameOf }) => `to change the key, restart each node with ${nameOf('encryption.nextKeyFile')}`,
  ],
]

export function applicationRecord(record: LogRecord, wording: Wording = LIBRARY_WORDING): LogRecord {
  const { message } = record
  const level = record.level === 'warning' && ROUTINE.test(message) ? 'info' : record.level
  const advice = ADVICE.find(([start]) => message.startsWith(start))?.[1](wording)
  return { ...record, level, message: printable(advice === undefined ? message : `${message} (${advice})`) }
}
