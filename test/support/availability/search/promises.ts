// The manual's rules for stops and probes, as properties of each transition. They catch what neither verdict can,
// because a retry hides it: a needless doubt or wait, or a wrong report. In: a transition, and the history of its host.
// Out: a violation. The expectations come from the commands' results, and not from what `step` remembers of them.

import { OCF_NOT_RUNNING, OCF_REFUSALS } from '../../../../src/engine/config/amf/component-types.js'
import type {
  Monitored,
  MonitorOutcome,
  Probed,
  StopEnded,
} from '../../../../src/failover/agent/state/component-state.js'
import { DEGRADED, MISSING_RESULTS, MONITOR_FAILURES } from './commands.js'
import type { Step } from './component-states.js'
import { hasCodes, hasCommand, isTracked } from './services.js'
import type { Turn } from './world.js'

/** The number of ordinary failures that end an unconfirmed copy. */
const PROBE_RUNS = 3
/** What a success of the monitor can show. The manager stores the value that it is sent. */
const TRACKINGS: readonly string[] = ['tracked', 'untracked', 'escaped']

type ResultClass = 'success' | 'stopped' | 'ordinary' | 'missing' | 'timeout' | 'broken'

export function classOf({ service }: Turn, outcome: MonitorOutcome): ResultClass {
  if (outcome === undefined) return 'timeout'
  if (outcome === 0 || outcome === DEGRADED) return 'success'
  if (outcome === (service.monitor === 'agent' ? OCF_NOT_RUNNING : service.stoppedCode)) return 'stopped'
  if (MISSING_RESULTS.includes(outcome)) return 'missing'
  return MONITOR_FAILURES.includes(outcome) ? 'broken' : 'ordinary'
}

export function checkStep(turn: Turn, step: Step): void {
  const { host, service } = turn
  const { from, event, effect, next } = step
  if (event.on === 'probed') checkProbe(turn, step, event)
  if (event.on === 'monitored') checkEvidence(turn, step, event)
  if (event.on === 'monitored' && host.task === 'monitor') checkConfirmation(turn, step, event)
  if (event.on === 'stop ended') checkStopResult(turn, step, event)
  if (event.on === 'stop' && effect !== undefined) {
    const mayNeedCheck = host.hasOutlived && !hasCodes(service) && service.monitor !== 'none'
    // If no monitor has succeeded since maintenance mode, there is no old result on which a retry could rely.
    const isSettled =
      (host.task ?? 'check') === 'check' &&
      (host.launch === 'succeeded' || (from.is === 'doubt' && !host.isUnproven)) &&
      host.progress === 'up' &&
      host.workload === 'outside'
    if (effect === 'check') turn.check(mayNeedCheck, 'needless wait: the monitor runs before an ordinary stop')
    else
      turn.check(
        !(mayNeedCheck && isSettled && host.byHand === 'restart' && isTracked(service)),
        'safe: a stop relies on an old result of the monitor',
      )
    if (from.is === 'stopping' && host.task !== 'check')
      turn.check(effect !== 'check', 'order: the check runs beside a stop in progress')
    if (from.is === 'doubt' && from.cause !== 'never_up')
      turn.check(next.needsReset, 'reset: a retry feeds the watchdog')
  }
  if (event.on === 'start') return
  if (next.needsReset) turn.check(host.mayLackEvidence, 'reset: the watchdog is not fed during an ordinary stop')
  if (next.observation?.stop === 'stuck')
    turn.check(host.mayLackEvidence, 'report: a cleanup in progress counts as failed')
  if (next.tracking !== undefined)
    turn.check(
      TRACKINGS.includes(next.tracking) && (host.progress === 'up' || host.hasOutlived || event.on === 'started'),
      'report: tracking that no monitor has shown',
    )
  const mayRun = host.workload !== 'none' && (host.launch !== undefined || next.state.is === 'doubt')
  if (host.progress !== 'none' && mayRun)
    turn.check(next.isUnstopped, 'report: an early report omits a started workload')
  const isHarmless =
    (host.progress === 'none' && (service.monitor === 'plain' || host.sight === 'none')) ||
    event.on === 'stop succeeded'
  if (isHarmless) turn.check(!next.isUnstopped, 'report: an early report names a workload that is not started')
}

function checkText(turn: Turn, evidence: string, outcome: MonitorOutcome): void {
  const exit = typeof outcome === 'number' ? `exits with ${outcome}` : `(${outcome})`
  const endings = {
    success: 'monitor succeeds',
    stopped: 'means stopped',
    timeout: 'timed out',
    missing: 'is missing',
    ordinary: exit,
    broken: exit,
  }
  turn.check(evidence.endsWith(endings[classOf(turn, outcome)]), "report: the evidence misstates the monitor's result")
}

/** The row of the manual's table that certainly holds, if there is one. */
function rowOf(turn: Turn, result: ResultClass): number | undefined {
  const { host, service } = turn
  const isUnstarted = (host.progress === 'none' || host.progress === 'refused') && host.sight === 'none'
  const isFailure = result === 'ordinary' || result === 'missing'
  if (result === 'stopped') return 2
  if (service.monitor === 'agent') {
    if (host.task !== 'monitor' || result === 'success') return undefined
    return (host.hasStopFailed ? isUnstarted && isFailure : service.type === 'ocf' && !host.hasOutlived) ? 6 : undefined
  }
  if (isFailure && isUnstarted) return 3
  if (result !== 'ordinary' || hasCodes(service) || host.progress === 'none') return undefined
  const mayHaveEscaped = host.hasOutlived && (isTracked(service) || service.hasHelper === true)
  if (!hasCommand(service) && host.task === 'monitor') return host.byHand === undefined ? 4 : undefined
  if (host.hadHealthyStop || (host.hasStopSucceeded && !mayHaveEscaped)) return 1
  return host.pastRuns === 'tracked' && host.progress === 'up' && !mayHaveEscaped ? 4 : undefined
}

function checkEvidence(turn: Turn, { next, evidence, effect }: Step, { outcome }: Monitored): void {
  const { host, view, service } = turn
  const result = classOf(turn, outcome)
  const isStopped = next.state.is === 'stopped'
  const row = rowOf(turn, result)
  const isLocal = service.monitor === 'plain' || !host.hasStopSucceeded
  if (result === 'success' && isLocal && isTracked(service) && host.byHand === 'restart')
    turn.check(next.tracking === 'escaped', 'report: a restart by hand goes unnoticed')
  if (next.tracking === 'escaped') {
    turn.check(host.hasOutlived || host.byHand !== undefined, 'report: a tracked workload counts as restarted by hand')
    turn.check(host.progress !== 'none', 'report: a workload that was never started counts as restarted by hand')
  }
  if (isStopped && !hasCommand(service) && host.task === 'monitor')
    turn.check(!evidence!.includes('stop has succeeded'), 'report: the evidence names a command that does not exist')
  turn.check(next.state.is !== 'leftover', 'needless wait: a leftover is examined twice')
  if (row !== undefined) turn.check(isStopped, `needless doubt: row ${row} holds`)
  if (evidence && (isStopped || effect === 'fail')) checkText(turn, evidence, outcome)
  const isRepair = host.job === 'order' && view.order?.isRepair === true
  if (isRepair && host.defect === undefined && result === 'ordinary')
    turn.check(effect !== 'fail', 'operator: a repair does not end a failed cleanup')
  if (
    !isStopped ||
    result === 'stopped' ||
    (service.monitor === 'agent' && host.task === 'monitor' && !host.hasStopFailed)
  )
    return
  turn.check(result === 'ordinary' || result === 'missing', 'safe: a failure of the monitor itself counts as evidence')
  const hasRun = !host.isVouched && (host.progress === 'up' || host.sight === 'alone')
  turn.check(
    !hasRun || (result === 'ordinary' && !hasCodes(service)),
    'safe: a workload that has run stops without evidence',
  )
  if (host.isVouched || host.hasStopSucceeded || service.monitor !== 'plain' || service.type === 'run') return
  turn.check(!host.hasFailedUntracked, 'safe: a failed start counts as tracked although its command never was')
  turn.check(
    !(host.sight === 'beside' && host.hasStopFailed && turn.isActiveElsewhere),
    'safe: a copy whose stop has failed ends beside the active node',
  )
}

function checkConfirmation(turn: Turn, { next, evidence, effect }: Step, { outcome, isLate }: Monitored): void {
  const { host, service } = turn
  const result = classOf(turn, outcome)
  const isAmbiguous = result === 'ordinary' && service.monitor !== 'agent'
  const isFinal = isLate || (isAmbiguous && !hasCodes(service))
  const hasFailed = host.hasStopFailed && (hasCodes(service) || (!host.hasStopSucceeded && service.type !== 'run'))
  if (effect === 'monitor') turn.check(!isFinal && !hasFailed, 'needless wait: the monitor is repeated in vain')
  if (effect !== 'fail') return
  turn.check(isFinal || host.hasStopFailed, 'needless doubt: a stop fails before its stop_timeout')
  if (hasFailed || !host.hasStopFailed)
    turn.check((evidence === undefined) === hasFailed, 'report: a failure names the wrong command')
  if (host.progress === 'none' && service.monitor === 'plain')
    turn.check(next.state.is !== 'doubt', 'reset: the failed stop of a plain copy is a failed cleanup')
  if (next.state.is === 'copy') {
    const refusesMoves = next.observation?.stop === 'failed'
    if (hasFailed || !host.hasStopFailed)
      turn.check(refusesMoves === (hasFailed || hasCodes(service)), 'report: planned moves misjudge the stop of a copy')
    turn.check(service.monitor !== 'agent', 'reset: the failed stop of a resource agent is no failed cleanup')
  }
  if (next.state.is !== 'doubt') return
  turn.check(
    (next.state.cause === 'running') === (result === 'success'),
    'report: a failed cleanup misstates whether it runs',
  )
  if (isAmbiguous && host.isUnproven) turn.check(!next.needsReset, 'reset: a typo in maintenance mode resets the host')
  else if (!isAmbiguous || host.progress === 'up') turn.check(next.needsReset, 'reset: a failed cleanup is not fenced')
  else if (!host.wasSuspected && host.sight === 'none')
    turn.check(!next.needsReset, 'reset: a typo would reset every node in turn')
}

function checkStopResult(turn: Turn, { from, effect }: Step, { result }: StopEnded): void {
  const { host, service, view } = turn
  const isPlanned = from.is === 'stopping' && from.mode === 'planned'
  const mustSucceed = isPlanned || (service.hasCleanup === true && service.monitor === 'none')
  const mustFail = result === 'timeout' || result === 'survived' || (result === 'failed' && mustSucceed)
  if (mustFail || service.monitor !== 'none')
    turn.check((effect === 'fail') === mustFail, 'stop: the result of its command is misjudged')
  if (mustFail || service.monitor === 'plain' || service.monitor === 'agent') return
  const isRepair = host.job === 'order' && view.order?.isRepair === true
  if (isRepair || (result !== 'failed' && !host.hasOutlived))
    turn.check(effect === undefined, 'needless doubt: row 5 holds')
}

function checkProbe(turn: Turn, step: Step, event: Probed): void {
  const { host, service } = turn
  const { from, next, effect } = step
  const result = classOf(turn, event.outcome)
  const isRoutine = event.occasion === 'periodic' || event.occasion === 'leave'
  const isFound = next.observation !== undefined && next.observation.state !== 'stopped'
  turn.check(event.attempt <= PROBE_RUNS, 'needless wait: a probe does not end')
  if (step.evidence) checkText(turn, step.evidence, event.outcome)
  if (isRoutine && from.is === 'stopped')
    turn.check(isFound === (result === 'success'), 'probe: only a success of a routine probe is a finding')
  else if (result === 'timeout' || result === 'broken')
    turn.check(isFound, 'safe: a failure of the monitor itself ends a probe')
  if (event.occasion === 'moved' && result === 'ordinary')
    turn.check(isFound, 'safe: a move in maintenance mode needs no stopped code')
  if (
    service.monitor === 'agent' &&
    !isRoutine &&
    result === 'ordinary' &&
    !OCF_REFUSALS.includes(event.outcome as number)
  )
    turn.check(isFound, 'safe: an error of a resource agent ends a required probe')
  // A monitor that has only reached the active node does not disappear.
  if (result === 'missing' && from.is === 'unprobed' && event.reported?.state === 'running')
    turn.check(
      isFound && effect !== 'probe',
      'safe: a missing monitor ends a copy that an earlier agent has seen running',
    )
  if (
    service.monitor === 'plain' &&
    host.sight === 'none' &&
    (result === 'ordinary' || (result === 'missing' && !host.isVouched))
  )
    turn.check(!isFound || effect === 'probe', 'needless doubt: row 3 holds')
  if (isFound && host.sight === 'beside' && (from.is === 'stopped' || event.othersBefore === 'active'))
    turn.check(next.observation!.certainty === 'suspected', 'probe: a success beside an active node confirms a copy')
  if (from.is === 'copy') checkKnownCopy(turn, step, event)
  else if (effect === 'probe')
    turn.check(from.is === 'unprobed' && event.reported !== undefined, 'needless wait: a clear probe is repeated')
  const isDue =
    event.mayStop && (service.monitor === 'agent' || (from.is === 'copy' && turn.view.copy?.stop === 'failed'))
  if (event.occasion !== 'periodic' || isDue)
    turn.check(!isFound || effect !== undefined, 'probe: a copy is not stopped at once')
  if (effect !== 'stop copy' || event.occasion !== 'periodic') return
  turn.check(event.mayStop, 'probe: a stop ignores its backoff')
  const mayReachActive = service.monitor === 'plain' && (turn.isActiveElsewhere || turn.view.copy === undefined)
  turn.check(!mayReachActive || host.wasSuspected, 'probe: a stop command runs beside the active node')
}

function checkKnownCopy(turn: Turn, { next, effect }: Step, { outcome, attempt, othersBefore }: Probed): void {
  const { host, service, view } = turn
  const result = classOf(turn, outcome)
  const isOver = next.state.is === 'stopped'
  if (effect === 'probe') turn.check(!hasCodes(service), 'needless wait: a clear probe is repeated')
  if (host.isVouched || result === 'stopped' || service.monitor === 'agent') return
  if (host.sight === 'alone') turn.check(!isOver, 'safe: a failing monitor alone ends a confirmed copy')
  if (result !== 'ordinary' || hasCodes(service)) return
  if (host.sight !== 'beside' || othersBefore === 'active')
    turn.check(!isOver || attempt === PROBE_RUNS, 'safe: one failure of its monitor ends a copy')
  if (host.sight !== 'beside') return
  if (turn.isActiveElsewhere)
    turn.check(
      !isOver || view.copy?.stop !== 'failed',
      'safe: a copy whose stop has failed ends beside the active node',
    )
  else if (othersBefore !== 'active')
    turn.check(isOver, 'needless wait: a monitor that has reached the active node delays the takeover')
}

/** Notes what a run of the monitor has shown of a workload that the manager has not started. */
export function noteSight(turn: Turn, event: Probed | Monitored): void {
  const { host, service } = turn
  const result = classOf(turn, event.outcome)
  if (event.on === 'monitored') {
    if (result === 'success' && host.sight === 'none' && host.progress !== 'up' && host.progress !== 'tried')
      turn.set({ sight: 'unclear' })
    return
  }
  const isBeside = event.othersBefore === 'active' || event.othersAfter === 'active'
  const isRefusal = result === 'missing' || OCF_REFUSALS.includes(event.outcome as number)
  const hasAgentFailed =
    service.monitor === 'agent' && !isRefusal && event.occasion !== 'periodic' && event.occasion !== 'leave'
  if (result === 'stopped' || host.sight === 'alone') return
  if (result === 'success') turn.set({ sight: isBeside && !hasCodes(service) ? 'beside' : 'alone' })
  else if (hasAgentFailed || (result === 'missing' ? host.sight === 'beside' : event.occasion === 'moved'))
    turn.set({ sight: 'alone' })
  else if (host.sight === 'beside' && result !== 'ordinary' && !isBeside) turn.set({ sight: 'unclear' })
}
