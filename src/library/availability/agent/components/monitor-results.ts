// Interprets monitors. In: a monitor, and a way to run it. Out: whether the component runs.

import type { MonitorCommand, StopVerdict } from '../guard/guard-messages.js'
import type { Host } from '../host/host.js'
import type { ProcessOutcome } from '../processes/process-table.js'
import { isOrdinaryFailure, isPlainMonitor, judge, judgeWithoutMonitor, type StopFacts } from './evidence.js'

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

/**
 * The state after a stop, once all tracked processes have exited. A stop may return early, so the monitor is repeated
 * until `deadline` on the host's clock.
 */
export async function confirmStop(
  host: Host,
  facts: StopFacts,
  deadline: number,
  run: (command: MonitorCommand) => Promise<CommandEnd>,
): Promise<StopVerdict> {
  // rule: evidence-confirms-stop
  const known = judgeWithoutMonitor(facts)
  if (known !== undefined) return known
  const monitor = facts.monitor!
  const isPlain = isPlainMonitor(monitor)
  let { stop } = facts
  for (let pauseMs = FIRST_REPEAT_MS; ; pauseMs = Math.min(2 * pauseMs, REPEAT_MS)) {
    const timeoutMs =
      isPlain || stop !== 'succeeded' ? monitor.timeoutMs : Math.min(monitor.timeoutMs, CONTRADICTION_MS)
    const { outcome } = await askMonitor(host, { ...monitor, timeoutMs }, run)
    if (!isPlain && (verdictOf(monitor, outcome) === 'running' || (outcome && outcome === monitor.transientCode)))
      stop = 'none'
    const observation = judge({ ...facts, stop }, outcome)
    if (observation.state === 'stopped') return observation
    if (facts.stop === 'failed' || host.uptimeMs() + pauseMs >= deadline)
      return { ...observation, isInconclusive: isPlain && isOrdinaryFailure(outcome) }
    await host.pause(pauseMs)
  }
}

/** The failure of a stop that has finished without an error. */
export function unconfirmedText({ evidence }: StopVerdict): string {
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
