// Interprets monitors. In: a monitor, and a way to run it. Out: whether the component runs.

import { setTimeout as pause } from 'node:timers/promises'
import type { MonitorCommand } from '../guard/guard-messages.js'
import { hostClock } from '../processes/host-clock.js'
import type { ProcessOutcome } from '../processes/process-table.js'

export type MonitorVerdict = 'running' | 'stopped' | 'unclear'

export interface CommandEnd {
  /** The exit status, or undefined after a timeout. */
  readonly outcome: ProcessOutcome | undefined
  /** A description of the result, for error messages. */
  readonly text: string
}

export interface MonitorResult extends CommandEnd {
  readonly verdict: MonitorVerdict
}

export const STILL_RUNNING = 'its stop command has succeeded, but its monitor does not confirm that it has stopped'
const REPEAT_MS = 250

/** Runs the monitor, and repeats it within its timeout while it reports a transient state. */
export async function askMonitor(
  monitor: MonitorCommand,
  run: (command: MonitorCommand) => Promise<CommandEnd>,
): Promise<MonitorResult> {
  const deadline = hostClock() + monitor.timeoutMs
  let end = await run(monitor)
  while (end.outcome !== undefined && end.outcome === monitor.transientCode && hostClock() + REPEAT_MS < deadline) {
    await pause(REPEAT_MS)
    const next = await run({ ...monitor, timeoutMs: Math.max(1, Math.floor(deadline - hostClock())) })
    // The last state says more than the timeout of a shortened run.
    if (next.outcome !== undefined) end = next
  }
  return { ...end, verdict: verdictOf(monitor, end.outcome) }
}

/** Repeats the monitor until it reports that the component has stopped. Resolves with false after `withinMs`. */
export async function awaitStopped(
  monitor: MonitorCommand,
  withinMs: number,
  run: (command: MonitorCommand) => Promise<CommandEnd>,
): Promise<boolean> {
  const deadline = hostClock() + withinMs
  for (;;) {
    const timeoutMs = Math.max(1, Math.min(monitor.timeoutMs, Math.floor(deadline - hostClock())))
    if (verdictOf(monitor, (await run({ ...monitor, timeoutMs })).outcome) === 'stopped') return true
    if (hostClock() + REPEAT_MS >= deadline) return false
    await pause(REPEAT_MS)
  }
}

function verdictOf(
  { stoppedCodes, degradedCodes }: MonitorCommand,
  outcome: ProcessOutcome | undefined,
): MonitorVerdict {
  if (typeof outcome !== 'number') return 'unclear'
  if (outcome === 0 || degradedCodes?.includes(outcome)) return 'running'
  return (stoppedCodes?.includes(outcome) ?? true) ? 'stopped' : 'unclear'
}
