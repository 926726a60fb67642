// Waits for a cleanup that the guard runs, and kills the processes in time even if the guard hangs. In: the cleanup,
// and the others of its unit, which may run first. Out: the guard's report, or the failure if there is none.

import { type Cleanup, type CleanupReport, type CleanupSettings, stopsBeforeKill } from '../guard/guard-messages.js'
import { guardOf } from '../guard/process-guard.js'
import { awaitUntil } from '../guard/stop-deadlines.js'
import type { Host } from '../host/host.js'
import { resultWithin } from '../processes/long-timer.js'
import { KILL_MS } from './component-commands.js'

export interface CleanupAnswer extends CleanupReport {
  readonly outcome: number | string
}

/** `unit`: the cleanups whose commands count, including this one. The outcome is 0, or the reason for the failure. */
export async function awaitCleanup(
  host: Host,
  key: string,
  cleanup: Cleanup,
  unit: readonly CleanupSettings[],
  running: Promise<CleanupAnswer>,
  kill: () => Promise<void> | undefined,
): Promise<CleanupAnswer> {
  const guard = guardOf(host)
  const sumOf = (msOf: (each: CleanupSettings) => number | undefined): number =>
    unit.reduce((sum, each) => sum + (msOf(each) ?? 0), 0)
  const commandMs = sumOf(({ command }) => command?.timeoutMs)
  const stopMs = commandMs + sumOf(({ graceMs }) => graceMs)
  // A monitor may run before the stop, and is repeated after it.
  const monitorMs = sumOf(({ monitor, graceMs = 0 }) => monitor && 2 * monitor.timeoutMs + graceMs)
  const since = host.uptimeMs()
  const earliest = stopsBeforeKill(cleanup) ? since + commandMs : 0
  if (stopsBeforeKill(cleanup) || cleanup.graceMs !== undefined)
    await awaitUntil(host, running, () => Math.max(earliest, Math.min(since + stopMs, guard.killDeadlineOf(key))))
  const isLate = cleanup.graceMs !== undefined && guard.hasProcessesOf(key)
  await kill()
  const needsMonitor = cleanup.monitor !== undefined && cleanup.monitor.kind !== 'unprobed'
  const needsGuard = cleanup.command !== undefined || key === cleanup.file || needsMonitor
  const result = await resultWithin(host, (needsGuard ? stopMs + monitorMs : 0) + KILL_MS, running)
  if (result !== undefined && !result.isGuardLost) return { ...result, wasKilled: isLate || result.wasKilled === true }
  return { outcome: needsGuard ? (result?.outcome ?? 'the guard does not respond') : 0, wasKilled: isLate }
}
