// A model of the drivers in agent/components and agent/guard: which event `step` gets when, and what the manager is
// sent. One task runs one command, so faults and other nodes can come between any two. A result is committed with its
// task.

import { OCF_REFUSALS } from '../../../../src/engine/config/amf/component-types.js'
import type { ComponentEvent, Probed, StopMode } from '../../../../src/failover/agent/state/component-state.js'
import { encodeDoubt } from '../../../../src/failover/manager/copies/evidence-codec.js'
import {
  checkAdoption,
  checkFailedCleanup,
  checkStart,
  checkStopOrder,
  checkStopped,
  checkTracking,
} from './checker.js'
import { killProcesses, runMonitor, runStart, runStop } from './commands.js'
import type { Step } from './component-states.js'
import { checkStep, classOf, noteSight } from './promises.js'
import { answer, join, leave, reportEarly, reportFindings, reportMaintenance } from './reports.js'
import { hasCodes, hasCommand, isProbed, isTracked } from './services.js'
import { type Job, NO_HISTORY, NO_JOB, NO_PROBE, type Turn } from './world.js'

/** If the guard has already dropped the component, the agent learns only that. */
function loseResult(turn: Turn, step: Step): Step {
  const { staleState } = turn.host
  if (staleState === undefined || step.next.hasRecord) return step
  turn.set({ server: staleState, staleState: undefined })
  const cleared = turn.step({ on: 'stop ended', result: 'cleared' })
  turn.check(!cleared.next.hasRecord, 'needless wait: the agent awaits a cleanup that has ended')
  return cleared
}

export function apply(turn: Turn, event: ComponentEvent): Step {
  const result = turn.step(event)
  const { host } = turn
  if (event.on === 'probed' || event.on === 'monitored') noteSight(turn, event)
  checkStep(turn, result)
  const step = loseResult(turn, result)
  // Row 1 needs the monitor's failure within stop_timeout. After a restart by hand, a later one says nothing.
  if (
    event.on === 'monitored' &&
    event.isLate &&
    classOf(turn, event.outcome) !== 'ordinary' &&
    host.task === 'monitor' &&
    host.byHand === 'restart' &&
    isTracked(turn.service)
  )
    turn.set({ hasIgnoredStop: false, hadHealthyStop: false })
  if (step.next.state.is === 'doubt' && step.effect === 'fail') checkFailedCleanup(turn)
  if (step.next.state.is === 'stopped' && step.from.is !== 'stopped') {
    checkStopped(turn, step)
    turn.set({ ...NO_HISTORY, mayLackEvidence: host.mayLackEvidence && host.defect !== undefined })
    // The other nodes cannot know yet.
    if (host.job === 'abandon' && host.progress === 'none')
      turn.set({
        sight: host.sight === 'none' ? 'none' : 'unclear',
        byHand: host.byHand,
        mayLackEvidence: host.mayLackEvidence,
      })
  }
  return step
}

/** Applies the event, and schedules its effect. */
export function follow(turn: Turn, event: ComponentEvent): void {
  const { effect } = apply(turn, event)
  if (effect !== 'probe') turn.set(NO_PROBE)
  if (effect !== 'monitor') turn.set({ hasStopFailed: false })
  if (effect === 'stop copy') turn.set({ wasSuspected: true })
  if (effect === 'stop copy') cleanUp(turn)
  else if (effect === undefined || effect === 'fail' || effect === 'replace') finish(turn)
  else turn.set({ task: effect })
}

function modeOf({ host, view }: Turn): StopMode {
  return host.job === 'order' && view.order!.isRepair ? 'repair' : 'cleanup'
}

export function isInCleanup({
  host: {
    server: { state },
    task,
  },
}: Turn): boolean {
  return task === 'examine' || (task !== undefined && state.is === 'stopping' && state.mode !== 'planned')
}

export function cleanUp(turn: Turn): void {
  const { server, task } = turn.host
  if (isInCleanup(turn)) return
  turn.set(NO_PROBE)
  if (server.state.is === 'held') finish(turn)
  else if (server.state.is === 'leftover' && turn.service.monitor !== 'none') turn.set({ task: 'examine' })
  else follow(turn, { on: 'stop', mode: modeOf(turn) })
  // The guard takes the result of a planned stop's command, and does not run it again.
  if (task === 'sweep' && turn.host.task === 'stop') turn.set({ task })
}

export function beginProbe(turn: Turn, job: Job): void {
  const { host, view, service } = turn
  turn.set({ job, task: 'probe' })
  if (!isProbed(service) || host.server.hasRecord || (view.isHeld && job !== 'adopt')) finish(turn)
}

function finish(turn: Turn): void {
  const { job, server } = turn.host
  turn.set(NO_JOB)
  if (job === 'order')
    answer(turn, !server.hasRecord, encodeDoubt(server.state.is === 'doubt' ? server.state.cause : undefined))
  else if (job === 'leftovers') beginProbe(turn, 'join')
  else if (job === 'join') join(turn)
  else if (job === 'required') reportFindings(turn, true)
  else if (job === 'leave') {
    turn.set({ job: 'close' })
    cleanUp(turn)
  } else if (job === 'close') leave(turn)
  else if (job === 'adopt') reportMaintenance(turn, false)
}

export function beginJoin(turn: Turn): void {
  const { hasProcesses } = turn
  if (turn.host.server.state.is === 'held' && !turn.view.isHeld) {
    turn.step({ on: 'resume', hasProcesses, cannotRestart: true })
    turn.step({ on: 'inherited', hasProcesses })
  }
  turn.set({ job: 'leftovers' })
  reportEarly(turn)
  if (turn.host.server.state.is === 'doubt') finish(turn)
  else cleanUp(turn)
}

export function mayBeginOrder(turn: Turn): boolean {
  const {
    host: { agent, job, task },
    view: { order, isProbeDue },
  } = turn
  if (agent !== 'joined' || order === undefined || (isProbeDue && job === undefined)) return false
  if (job === undefined || (job === 'periodic' && task === 'probe')) return true
  return job === 'old order' && order.kind === 'cleanup' && !(order.isRepair && isInCleanup(turn))
}

export function beginOrder(turn: Turn): void {
  const { host, view, service } = turn
  turn.set({ job: 'order', ...NO_PROBE })
  if (view.order!.isRepair) turn.set({ isVouched: true })
  if (view.order!.isRepair && host.server.state.is === 'copy' && host.defect === undefined && !service.isRemote)
    turn.set({ sight: 'none' })
  if (view.order!.kind === 'cleanup') cleanUp(turn)
  else if (view.order!.kind === 'terminate') follow(turn, { on: 'stop', mode: 'planned' })
  else if (view.isStartRefused) endStart(turn, false)
  else {
    apply(turn, { on: 'start', leavesProcesses: service.type === 'run' || view.leavesProcesses === true })
    turn.set({
      task: 'spawn',
      hasStopSucceeded: false,
      hadHealthyStop: false,
      launch: 'unfinished',
      hasFailedUntracked: false,
      progress: host.progress === 'up' ? 'up' : 'tried',
    })
  }
}

export function endStart(turn: Turn, isDone: boolean): void {
  const { job, task, lateOutcome } = turn.host
  const hasTimedOut = task === 'start' && lateOutcome === undefined
  turn.set(NO_JOB)
  if (job === 'order') answer(turn, isDone, { isLaunched: !isDone && (task === 'await' || hasTimedOut) })
}

function spawn(turn: Turn): void {
  checkStart(turn)
  apply(turn, { on: 'spawned' })
  const exit = runStart(turn)
  turn.set({ task: 'start', lateOutcome: exit === 'hangs' ? undefined : exit })
}

function startExits(turn: Turn): void {
  const { lateOutcome: exit, hasRefused } = turn.host
  const result = exit === 0 ? 'succeeded' : hasRefused && OCF_REFUSALS.includes(exit as number) ? 'refused' : 'failed'
  apply(turn, { on: 'start exited', result, hasProcesses: turn.hasProcesses })
  if (result === 'refused' && turn.host.server.state.is === 'starting') turn.set({ progress: 'refused' })
  if (exit !== 0 && !turn.hasProcesses && turn.host.pastRuns === 'none') turn.set({ hasFailedUntracked: true })
  if (exit === 0) turn.set({ task: 'await', launch: 'succeeded', lateOutcome: undefined })
  else endStart(turn, false)
}

/** Runs the monitor, if there is one. The exit of a foreground program is a failure too. */
function works(turn: Turn): boolean {
  if (turn.service.type === 'run' && !turn.hasProcesses) return false
  return turn.service.monitor === 'none' || classOf(turn, runMonitor(turn)) === 'success'
}

function awaitStart(turn: Turn): void {
  const isUp = works(turn)
  if (isUp) {
    apply(turn, { on: 'started', hasProcesses: turn.hasProcesses })
    turn.set({ progress: 'up', wasStoppedByHand: false, isUnproven: false })
    if (turn.host.job === 'order' && turn.view.presence === 'termination_failed') turn.set({ wasRetried: true })
    const { workload, pastRuns } = turn.host
    if (pastRuns !== 'mixed') turn.setAll({ pastRuns: workload === 'tracked' ? 'tracked' : 'mixed' })
  }
  if (!turn.service.hasHelper) turn.set({ hasHelper: false })
  endStart(turn, isUp)
}

/** The periodic monitor. Returns false if the component has failed. */
export function poll(turn: Turn): boolean {
  const isHealthy = works(turn)
  if (turn.service.monitor !== 'none' || !isHealthy)
    apply(turn, { on: 'checked', isHealthy, hasProcesses: isHealthy && turn.hasProcesses })
  if (isHealthy) checkTracking(turn)
  if (isHealthy) turn.set({ isUnproven: false })
  const { workload, defect, health } = turn.host
  if (isHealthy && workload === 'tracked' && defect === undefined && health === 'healthy')
    turn.set({ mayLackEvidence: false, byHand: undefined, wasHealthy: false, hasOutlived: false })
  return isHealthy
}

function stop(turn: Turn): void {
  const { service, host } = turn
  const isPlanned = !isInCleanup(turn)
  if (!hasCommand(service) || (isPlanned && service.type === 'run')) {
    const haveExited = killProcesses(turn)
    // With stopped codes, the workload may be outside the tracked processes, so signals do not count as its stop.
    if (haveExited && !hasCodes(service)) turn.set({ launch: undefined })
    follow(turn, { on: 'stop ended', result: haveExited ? 'signalled' : 'survived' })
    return
  }
  const signalsFirst = !isPlanned && (service.hasCleanup || host.server.isStartUnfinished)
  if (!service.hasCleanup) checkStopOrder(turn, signalsFirst)
  if (signalsFirst) killProcesses(turn)
  let exit = runStop(turn)
  if (exit === 'hangs' && !isPlanned && !signalsFirst && host.job === 'order' && killProcesses(turn))
    exit = runStop(turn)
  const hasSucceeded = exit === 0 && (isPlanned || killProcesses(turn))
  turn.set({ launch: undefined, hasStopFailed: exit !== 0, hasStopSucceeded: host.hasStopSucceeded || hasSucceeded })
  if (isPlanned && exit === 0) {
    apply(turn, { on: 'stop succeeded' })
    turn.set({ task: 'sweep' })
  } else if (isPlanned) follow(turn, { on: 'stop ended', result: 'failed' })
  else sweep(turn, exit === 0 ? 'succeeded' : exit === 'hangs' ? 'timeout' : 'failed')
}

function sweep(turn: Turn, result: 'succeeded' | 'timeout' | 'failed' = 'succeeded'): void {
  follow(turn, { on: 'stop ended', result: killProcesses(turn) ? result : 'survived' })
}

function examine(turn: Turn): void {
  const outcome = runMonitor(turn)
  const { next } = apply(turn, { on: 'monitored', outcome, isLate: true })
  // It may have been started again since that stop.
  if (outcome === 0 && turn.service.monitor !== 'unprobed') turn.set({ hasStopSucceeded: false, hadHealthyStop: false })
  if (next.hasRecord) follow(turn, { on: 'stop', mode: modeOf(turn) })
  else finish(turn)
}

export function othersOf(turn: Turn): Probed['othersBefore'] {
  return turn.isActiveElsewhere ? 'active' : turn.view.copy === undefined ? 'idle' : 'blocked'
}

/** `mayStop` is false during the backoff after an attempt to stop the copy. */
export function probe(turn: Turn, mayStop = true): void {
  const { host, view, service, manager } = turn
  const outcome = host.lateOutcome ?? runMonitor(turn)
  const attempt = host.attempt + 1
  const othersBefore = host.othersBefore ?? othersOf(turn)
  const routine = host.job === 'periodic' || (host.job === 'leave' && !view.isProbeDue) ? host.job : undefined
  if (routine === undefined)
    turn.set({ hasRefused: service.monitor === 'agent' && OCF_REFUSALS.includes(outcome as number) })
  turn.set({ attempt, othersBefore, lateOutcome: undefined })
  follow(turn, {
    on: 'probed',
    outcome,
    attempt,
    occasion: routine ?? (view.mayHaveMoved ? 'moved' : 'required'),
    othersBefore,
    othersAfter: turn.isActiveElsewhere ? 'active' : 'idle',
    reported: host.isKnownBoot ? view.copy : undefined,
    mayStop: mayStop && host.agent === 'joined' && manager.maintenance === undefined,
  })
  if (turn.host.job === 'join') reportEarly(turn)
}

export function hold(turn: Turn): void {
  if (turn.host.server.state.is === 'running') apply(turn, { on: 'hold', hasProcesses: turn.hasProcesses })
  turn.set({ wasTrackedAtHold: turn.host.workload === 'tracked' })
  reportMaintenance(turn, turn.host.server.state.is === 'held')
}

export function adopt(turn: Turn): void {
  const isHeld = turn.host.server.state.is === 'held'
  const { hasProcesses } = turn
  if (isHeld && !hasProcesses) turn.set({ hasOutlived: true })
  if (isHeld) turn.set({ isUnproven: true })
  const isReplaced = isHeld && apply(turn, { on: 'resume', hasProcesses, isRetried: true }).effect === 'replace'
  if (isHeld && turn.view.presence === 'instantiated') {
    const isHealthy = poll(turn)
    if (isHealthy) checkAdoption(turn, isReplaced)
    turn.set({ wasTrackedAtHold: false })
    reportMaintenance(turn, isHealthy && !isReplaced, isHealthy && isReplaced)
  } else if (turn.host.server.hasRecord) {
    turn.set({ job: 'adopt' })
    cleanUp(turn)
  } else beginProbe(turn, 'adopt')
}

export const TASKS = {
  spawn,
  start: startExits,
  await: awaitStart,
  examine,
  check: turn => follow(turn, { on: 'checked', isHealthy: runMonitor(turn) === 0, hasProcesses: false }),
  stop,
  sweep,
  monitor: turn => follow(turn, { on: 'monitored', outcome: runMonitor(turn), isLate: false }),
  probe,
} satisfies Record<string, (turn: Turn) => void>
