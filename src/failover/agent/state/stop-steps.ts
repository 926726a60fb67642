// The transitions of step.ts for planned stops and cleanups. In: the results of the stop and of the monitor. Out: the
// state `stopped` if evidence.ts finds evidence, and otherwise the next command or the failure.

import type { CleanupDoubt } from '../../manager/state.js'
import type {
  ComponentEvent,
  LocalState,
  Monitored,
  MonitorOutcome,
  Policy,
  Run,
  StopEnded,
  StopMode,
  Stopping,
  StopResult,
  Transition,
} from './component-state.js'
import { NEVER_UP_ORIGINS } from './component-state.js'
import { dependsOnTracking, judge, judgeWithoutMonitor, lacksHealthyStop } from './evidence.js'
import { isOrdinaryFailure, isPlainMonitor, isSuccess } from './exit-codes.js'
import { doubtOf, hasSuccessfulStop } from './views.js'

export function beginStop(state: LocalState, mode: StopMode, policy: Policy): Transition | undefined {
  if (state.is === 'copy' && mode === 'repair')
    return { state: { is: 'copy', copy: { ...state.copy, certainty: 'suspected' } } }
  if (!('run' in state)) return undefined
  const run: Run = state.is === 'prepared' ? { ...state.run, workload: 'absent' } : state.run
  // A check beside a start or a stop in progress would not show what the stop command meets.
  const isBusy = run.last === 'start' || (state.is === 'stopping' && state.phase !== 'check')
  const phase = lacksHealthyStop(run) && dependsOnTracking(policy) && !isBusy ? 'check' : 'stop'
  return { state: { is: 'stopping', run, mode, phase, cause: doubtOf(state) }, effect: { do: phase } }
}

export function examineLeftover(run: Run, outcome: MonitorOutcome, policy: Policy): Transition {
  const { state, evidence } = judge(run, countedStop(run, 'none', policy), outcome, policy)
  if (state === 'stopped') return stopped(evidence)
  // With `probe = no`, the monitor may reach the node that has taken over, so it cannot contradict a successful stop.
  if (policy.monitor!.kind === 'unprobed' && hasSuccessfulStop(run)) return { state: { is: 'failed', run } }
  return { state: { is: 'failed', run: state === 'running' ? { ...outlived(run), last: 'healthy' } : unverified(run) } }
}

export function stepStop(state: Stopping, event: ComponentEvent, policy: Policy): Transition | undefined {
  if (event.on === 'stop succeeded') return { state: { ...state, run: afterStop(state.run) } }
  if (event.on === 'stop ended') return stopEnded(state, event.result, policy)
  if (state.phase === 'check') {
    if (event.on !== 'checked') return undefined
    const run: Run = { ...state.run, last: event.isHealthy ? 'healthy' : 'unverified' }
    return { state: { ...state, run, phase: 'stop' }, effect: { do: 'stop' } }
  }
  return event.on === 'monitored' && state.phase !== 'stop' ? monitored(state, state.phase, event, policy) : undefined
}

function stopEnded(state: Stopping, result: StopEnded['result'], policy: Policy): Transition {
  // The guard deletes the record of a plain copy even if its stop fails.
  if (result === 'cleared' && state.run.origin === 'plain copy')
    return { state: { is: 'copy', copy: { ...state.run.copy, stop: 'unconfirmed' } } }
  if (result === 'cleared') return stopped('its cleanup has succeeded')
  if (result === 'survived') return fail(state, 'running', policy)
  // Unlike a stop command, a cleanup command must succeed when nothing runs, unless a monitor can tell.
  const mustSucceed = state.mode === 'planned' || (policy.command === 'cleanup' && policy.monitor === undefined)
  if (result === 'timeout' || (result === 'failed' && mustSucceed)) return fail(state, 'no_evidence', policy)
  // A monitor may need a moment to notice that the signals have ended a healthy program.
  const hasEndedWorkload = result === 'signalled' && state.run.workload === 'tracked' && dependsOnTracking(policy)
  const run = result === 'succeeded' || hasEndedWorkload ? afterStop(state.run) : state.run
  const phase = countedStop(run, result, policy)
  const next: Stopping = { ...state, run, phase }
  // rule: evidence-confirms-stop
  const evidence = judgeWithoutMonitor(judgedRun(next), phase, policy)
  if (evidence !== undefined) return stopped(evidence)
  // rule: monitor-judges-failed-stop
  if (policy.monitor === undefined) return fail(next, 'no_evidence', policy)
  return { state: next, effect: { do: 'monitor' } }
}

function monitored(before: Stopping, stop: StopResult, { outcome, isLate }: Monitored, policy: Policy): Transition {
  const monitor = policy.monitor!
  const isRunning = isSuccess(monitor, outcome)
  const isTransient = outcome !== undefined && outcome === monitor.transientCode
  const phase = !isPlainMonitor(monitor) && (isRunning || isTransient) ? 'none' : stop
  const state: Stopping = { ...before, phase, run: isRunning ? outlived(before.run) : before.run }
  const { state: verdict, evidence } = judge(judgedRun(state), phase, outcome, policy)
  if (verdict === 'stopped') return stopped(evidence)
  const isAmbiguous = isPlainMonitor(monitor) && isOrdinaryFailure(outcome)
  // A stop may return early, so the monitor is repeated.
  const isFinal = isLate || stop === 'failed' || (isAmbiguous && monitor.stoppedCodes === undefined)
  if (!isFinal) return { state, effect: { do: 'monitor' } }
  const ambiguity = NEVER_UP_ORIGINS.includes(state.run.origin) ? 'never_up' : 'inconclusive'
  const cause = isRunning ? 'running' : isAmbiguous ? ambiguity : 'no_evidence'
  return fail(state, cause, policy, stop === 'failed' ? undefined : evidence)
}

/** `evidence`: the monitor's result, if the stop itself has not failed. */
function fail({ run, mode }: Stopping, cause: CleanupDoubt, { monitor }: Policy, evidence?: string): Transition {
  const effect = { do: 'fail', evidence } as const
  if (run.origin === 'plain copy') {
    // Without stopped codes, a monitor that contradicts the stop command may be reaching another node.
    const stop = evidence === undefined || monitor?.stoppedCodes !== undefined ? 'failed' : 'unconfirmed'
    return { state: { is: 'copy', copy: { ...run.copy, stop } }, effect }
  }
  // An escaped workload may have outlasted an unconfirmed stop, so it needs another check and another stop.
  const next: Run = run.workload === 'escaped' ? { ...run, last: 'unverified' } : unverified(run)
  return { state: mode === 'planned' ? { is: 'failed', run: next } : { is: 'doubt', run: next, cause }, effect }
}

/** A retry of a successful stop may find nothing to stop. With stopped codes, only the current stop counts. */
function countedStop(run: Run, stop: StopResult, { monitor }: Policy): StopResult {
  return hasSuccessfulStop(run) && stop !== 'signalled' && monitor?.stoppedCodes === undefined ? 'succeeded' : stop
}

/** A repair counts for its own cleanup only. */
function judgedRun({ run, mode }: Stopping): Run {
  return mode === 'repair' ? { ...run, workload: 'absent' } : run
}

function afterStop(run: Run): Run {
  return { ...run, last: run.last === 'healthy' || run.last === 'healthy stop' ? 'healthy stop' : 'stop' }
}

function unverified(run: Run): Run {
  return run.last === 'healthy' ? { ...run, last: 'unverified' } : run
}

/** The monitor has succeeded after all tracked processes had exited. */
function outlived(run: Run): Run {
  return { ...run, workload: run.workload === 'absent' || run.workload === 'untracked' ? 'untracked' : 'escaped' }
}

function stopped(evidence: string): Transition {
  return { state: { is: 'stopped', evidence } }
}
