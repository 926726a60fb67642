// Interprets monitors. In: a monitor, and a way to run it. Out: whether the component runs.

import { OCF_INTERVAL } from '../../../engine/config/amf/component-types.js'
import type { MonitorCommand } from '../guard/guard-messages.js'
import type { Host } from '../host/host.js'
import type { ProcessOutcome } from '../processes/process-table.js'
import type { Monitored, Transition } from '../state/component-state.js'
import { mayHaveEscaped } from '../state/evidence.js'
import { isPlainMonitor } from '../state/exit-codes.js'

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

const FIRST_REPEAT_MS = 20
/** A resource agent answers for its successful stop, so its monitor gets only this long to contradict it. */
const CONTRADICTION_MS = 2000
const REPEAT_MS = 250

/** In a probe, a resource agent reports "not running" even if the resource's interface or disk is missing. */
export function asProbe(monitor: MonitorCommand): MonitorCommand {
  if (!(OCF_INTERVAL in monitor.environment)) return monitor
  return { ...monitor, environment: { ...monitor.environment, [OCF_INTERVAL]: '0' } }
}

/** Runs the monitor, and repeats it within its timeout while it reports a transient state. */
export async function askMonitor(
  host: Host,
  monitor: MonitorCommand,
  run: (command: MonitorCommand) => Promise<CommandEnd>,
): Promise<MonitorResult> {
  const deadline = host.uptimeMs() + monitor.timeoutMs
  let end = await run(monitor)
  while (end.outcome !== undefined && end.outcome === monitor.transientCode && host.uptimeMs() + REPEAT_MS < deadline) {
    await host.pause(REPEAT_MS)
    const next = await run({ ...monitor, timeoutMs: Math.max(1, Math.floor(deadline - host.uptimeMs())) })
    // The last state says more than the timeout of a shortened run.
    if (next.outcome !== undefined) end = next
  }
  return { ...end, verdict: verdictOf(monitor, end.outcome) }
}

export interface StopConfirmation {
  readonly monitor: MonitorCommand | undefined
  /** The end of the time for the stop, on the host's clock. */
  readonly deadline: number
  run(command: MonitorCommand): Promise<CommandEnd>
  apply(event: Monitored): Transition
}

/** Runs the monitor for as long as the state machine asks for it. Resolves with the last transition. */
export async function confirmStop(
  host: Host,
  first: Transition,
  { monitor, deadline, run, apply }: StopConfirmation,
): Promise<Transition> {
  let next = first
  for (let pauseMs = FIRST_REPEAT_MS; next.effect?.do === 'monitor'; pauseMs = Math.min(2 * pauseMs, REPEAT_MS)) {
    const { state } = next
    const isAnswered = state.is === 'stopping' && state.phase === 'succeeded' && !isPlainMonitor(monitor!)
    const limitMs = isAnswered && !mayHaveEscaped(state.run) ? CONTRADICTION_MS : Number.POSITIVE_INFINITY
    const command = { ...monitor!, timeoutMs: Math.min(monitor!.timeoutMs, limitMs) }
    const { outcome } = await askMonitor(host, isAnswered ? asProbe(command) : command, run)
    next = apply({ on: 'monitored', outcome, isLate: host.uptimeMs() + pauseMs >= deadline })
    if (next.effect?.do === 'monitor') await host.pause(pauseMs)
  }
  return next
}

/** The failure of a stop that has finished without an error. */
export function unconfirmedText(evidence: string | undefined): string {
  return `its monitor does not confirm that it has stopped (${evidence})`
}

function verdictOf(
  { stoppedCodes, degradedCodes }: MonitorCommand,
  outcome: ProcessOutcome | undefined,
): MonitorVerdict {
  if (typeof outcome !== 'number') return 'unclear'
  if (outcome === 0 || degradedCodes?.includes(outcome)) return 'running'
  return (stoppedCodes?.includes(outcome) ?? true) ? 'stopped' : 'unclear'
}
