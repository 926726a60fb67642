// The SA Forum API has only error codes and no log, so the reason for an error becomes a process warning.

import { escapeControls } from '../../base/printable.js'
import { SYSTEM_TIMERS } from '../../connection/core/timers.js'

/** The same warning is emitted at most once in this interval, even if a client retries a call in a loop. */
const REPEAT_MS = 60_000

const recent = new Set<string>()

export function warn(message: string): void {
  if (recent.has(message)) return
  recent.add(message)
  // Warnings belong to the process, not to a cluster.
  SYSTEM_TIMERS.after(REPEAT_MS, () => recent.delete(message)).unref()
  process.emitWarning(escapeControls(message), { type: 'CorosyncWarning' })
}
