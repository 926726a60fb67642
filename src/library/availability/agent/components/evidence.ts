// Decides whether a component has stopped on this host: the table in docs/reference/availability.md. Probes, planned
// stops and the guard's cleanups all ask here, once all tracked processes have exited. In: what was done to the
// component, and how its monitor has exited. Out: its state, with the evidence.

import type { Observation } from '../../manager/state.js'
import type { Cleanup, MonitorCommand } from '../guard/guard-messages.js'
import type { ProcessOutcome } from '../processes/process-table.js'

export interface StopFacts {
  readonly monitor: MonitorCommand | undefined
  /** We have started or adopted it since it was last stopped. */
  readonly wasStarted: boolean
  /** `signalled`: it has no stop command, and its processes were stopped by signals. */
  readonly stop: 'none' | 'succeeded' | 'failed' | 'signalled'
  /** Its start has left processes, among which the workload is assumed to be. */
  readonly isTracked: boolean
}

/** Higher exit codes come from timeout(1), from a shell that cannot run a command, or from a signal. */
const ORDINARY_FAILURE_MAX = 123
const NOT_EXECUTABLE = 126
const NOT_FOUND = 127

export function factsOf({ monitor, state, hasStopSucceeded, isTracked }: Cleanup, stop: StopFacts['stop']): StopFacts {
  const wasStarted = state !== 'unknown' || hasStopSucceeded === true
  // The monitor has not confirmed that earlier success, so a resource agent must answer again.
  const counts = hasStopSucceeded && monitor?.stoppedCodes === undefined
  return { monitor, wasStarted, stop: counts ? 'succeeded' : stop, isTracked: isTracked === true }
}

/** The state if it does not depend on a monitor (row 5). Undefined if the monitor must run. */
export function judgeWithoutMonitor({ monitor, wasStarted, stop }: StopFacts): Observation | undefined {
  const isAnswer = monitor?.kind === 'address' && stop === 'succeeded'
  if (monitor !== undefined && monitor.kind !== 'unprobed' && !isAnswer) return undefined
  if (stop === 'succeeded') return stopped('its stop has succeeded')
  if (stop === 'signalled') return stopped('its processes have exited')
  // Stop commands fail if there is nothing to stop: `ip addr del` exits with 2.
  // rule: stop-may-find-nothing
  if (!wasStarted && stop === 'failed') return stopped('it was not started')
  return monitor === undefined ? { state: 'unknown', evidence: 'its stop has not succeeded' } : undefined
}

/** `outcome` is that of the monitor, and undefined after a timeout. */
export function judge(facts: StopFacts, outcome: ProcessOutcome | undefined): Observation {
  const { kind, stoppedCodes, degradedCodes } = facts.monitor!
  const result = `its monitor ${resultText(outcome)}`
  if (typeof outcome === 'number') {
    if (outcome === 0 || degradedCodes?.includes(outcome)) return { state: 'running', evidence: 'its monitor succeeds' }
    const meaning = kind === 'address' ? 'the host does not have the address' : `${result}, which means stopped`
    // rule: evidence-stopped-code
    if (stoppedCodes?.includes(outcome)) return stopped(meaning)
  }
  const reason = isPlainMonitor(facts.monitor!) ? plainEvidence(facts, outcome) : agentEvidence(facts, outcome)
  return reason === undefined ? { state: 'unknown', evidence: result } : stopped(`${reason}, and ${result}`)
}

function plainEvidence(
  { monitor, wasStarted, stop, isTracked }: StopFacts,
  outcome: ProcessOutcome | undefined,
): string | undefined {
  // rule: evidence-not-started
  if (!wasStarted && (isOrdinaryFailure(outcome) || isMissing(outcome))) return 'it was not started'
  // rule: evidence-needs-ordinary-failure
  if (!isOrdinaryFailure(outcome)) return undefined
  // `docker stop || true` also succeeds if the engine is dead.
  // rule: evidence-codes-replace-processes
  if (monitor!.stoppedCodes !== undefined) return undefined
  // rule: evidence-stop-succeeded
  if (stop === 'succeeded') return 'its stop has succeeded'
  // rule: evidence-processes-exited
  return isTracked || stop === 'signalled' ? 'its processes have exited' : undefined
}

/** A resource agent or systemd answers for its own stop. A typo or a missing package must not get every node fenced. */
function agentEvidence({ wasStarted, stop }: StopFacts, outcome: ProcessOutcome | undefined): string | undefined {
  if (stop === 'succeeded') return 'its stop has succeeded'
  const hasRefused = stop === 'failed' && (isOrdinaryFailure(outcome) || isMissing(outcome))
  return !wasStarted && hasRefused ? 'it was not started' : undefined
}

/** Run records of earlier releases have no kind. */
export function isPlainMonitor({ kind, stoppedCodes }: MonitorCommand): boolean {
  return kind === undefined ? stoppedCodes === undefined : kind === 'plain' || kind === 'unprobed'
}

export function isOrdinaryFailure(outcome: ProcessOutcome | undefined): boolean {
  return typeof outcome === 'number' && outcome >= 1 && outcome <= ORDINARY_FAILURE_MAX
}

export function isMissing(outcome: ProcessOutcome | undefined): boolean {
  return outcome === NOT_FOUND || outcome === NOT_EXECUTABLE || /^spawn .*E(NOENT|ACCES)/.test(`${outcome}`)
}

function resultText(outcome: ProcessOutcome | undefined): string {
  if (outcome === undefined) return 'has timed out'
  if (isMissing(outcome)) return 'is missing'
  return typeof outcome === 'number' ? `exits with ${outcome}` : `has no exit code (${outcome})`
}

function stopped(evidence: string): Observation {
  return { state: 'stopped', evidence }
}
