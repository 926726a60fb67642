// Decides whether a component has stopped on this host: the rows of evidence (spec: failover 3). In:
// what is known of its workload, the result of its stop, and how its monitor has exited once all tracked processes
// were gone. Out: stopped, running or unknown, with the evidence.

import type { Observation } from '../../manager/state.js'
import type { MonitorOutcome, Policy, Run, StopResult } from './component-state.js'
import { isMissing, isOrdinaryFailure, isPlainMonitor, isSuccess, resultText } from './exit-codes.js'

type Facts = Pick<Run, 'workload' | 'last'>

/** True if the evidence of a stop depends on whether the workload is tracked. */
export function dependsOnTracking({ monitor }: Policy): boolean {
  return monitor !== undefined && monitor.stoppedCodes === undefined
}

/** True if a workload that was tracked may have been replaced by one that no signal reaches. */
export function mayHaveEscaped({ workload }: Facts): boolean {
  return workload === 'escaped' || workload === 'unwatched'
}

/** `redis-cli shutdown` exits with 0 and does nothing while the server is busy, and no signal reaches this workload. */
export function lacksHealthyStop(facts: Facts): boolean {
  // rule: evidence-escaped-needs-healthy-stop
  return mayHaveEscaped(facts) && facts.last !== 'healthy stop'
}

/** The evidence of a stop that needs no monitor (row 5). */
export function judgeWithoutMonitor(facts: Facts, stop: StopResult, { monitor }: Policy): string | undefined {
  const isAnswer = monitor?.kind === 'address' && stop === 'succeeded'
  if (monitor !== undefined && monitor.kind !== 'unprobed' && !isAnswer) return undefined
  // Without a command, nothing could stop whatever else the monitor reaches.
  if (stop === 'signalled') return 'its processes have exited'
  if (monitor?.kind === 'unprobed' && lacksHealthyStop(facts)) return undefined
  if (stop === 'succeeded') return 'its stop has succeeded'
  // Stop commands fail if there is nothing to stop: `ip addr del` exits with 2.
  // rule: stop-may-find-nothing
  if (facts.workload === 'absent') return 'it was not started'
  return undefined
}

export function judge(
  facts: Facts,
  stop: StopResult,
  outcome: MonitorOutcome,
  policy: Policy,
): Pick<Observation, 'state' | 'evidence'> {
  const monitor = policy.monitor!
  const result = resultText(monitor, outcome)
  if (isSuccess(monitor, outcome)) return { state: 'running', evidence: result }
  // rule: evidence-stopped-code
  if (monitor.stoppedCodes?.some(code => code === outcome)) return { state: 'stopped', evidence: result }
  const reason = isPlainMonitor(monitor)
    ? plainEvidence(facts, stop, outcome, policy)
    : agentEvidence(facts, stop, outcome)
  return reason === undefined
    ? { state: 'unknown', evidence: result }
    : { state: 'stopped', evidence: `${reason}, and ${result}` }
}

function plainEvidence(
  facts: Facts,
  stop: StopResult,
  outcome: MonitorOutcome,
  { monitor }: Policy,
): string | undefined {
  // rule: evidence-not-started
  if (facts.workload === 'absent' && (isOrdinaryFailure(outcome) || isMissing(outcome))) return 'it was not started'
  // rule: evidence-needs-ordinary-failure
  if (!isOrdinaryFailure(outcome)) return undefined
  // `docker stop || true` also succeeds if the engine is dead.
  // rule: evidence-codes-replace-processes
  if (monitor!.stoppedCodes !== undefined) return undefined
  if (lacksHealthyStop(facts)) return undefined
  // rule: evidence-stop-succeeded
  if (stop === 'succeeded') return 'its stop has succeeded'
  // rule: evidence-processes-exited
  return facts.workload === 'tracked' || stop === 'signalled' ? 'its processes have exited' : undefined
}

/** A resource agent or systemd answers for its own stop. A typo or a missing package must not get every node fenced. */
function agentEvidence(facts: Facts, stop: StopResult, outcome: MonitorOutcome): string | undefined {
  // No signal backs up the stop of an escaped workload, so the agent must report that it is not running.
  if (stop === 'succeeded' && !mayHaveEscaped(facts)) return 'its stop has succeeded'
  const hasRefused = stop === 'failed' && (isOrdinaryFailure(outcome) || isMissing(outcome))
  return facts.workload === 'absent' && hasRefused ? 'it was not started' : undefined
}
