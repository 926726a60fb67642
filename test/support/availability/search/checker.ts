// The properties of single moves: safety, resets, and the manual's other promises. In: the truth on the hosts, at the
// moment when the shipped code acts. Out: a violation. It excuses nothing. explore.ts checks availability.

import type { Step } from './component-states.js'
import { isTracked } from './services.js'
import type { Turn, World } from './world.js'

export function isServed({ hosts, manager }: World, needsAddress: boolean): boolean {
  return hosts.some(
    ({ workload, agent, address }, node) =>
      workload !== 'none' &&
      agent === 'joined' &&
      manager.nodes[node]!.presence === 'instantiated' &&
      (!needsAddress || address !== 'none'),
  )
}

export function checkStart(turn: Turn): void {
  turn.check(!turn.someOther(({ workload }) => workload !== 'none'), 'safe: it starts while it runs on another node')
}

export function checkAddressStart(turn: Turn): void {
  turn.check(
    !turn.someOther(({ address }) => address !== 'none'),
    'safe: the address is added while another node has it',
  )
}

/** Called when the agent has accepted a stop. */
export function checkStopped(turn: Turn, { evidence }: Step): void {
  turn.check(turn.host.workload === 'none', 'safe: it counts as stopped while it runs')
  turn.check(Boolean(evidence) && !evidence!.includes('undefined'), 'report: a stop has no evidence to show')
}

export function checkFailedCleanup(turn: Turn): void {
  turn.check(turn.host.mayLackEvidence, 'needless doubt: a cleanup fails although the manual promises evidence')
}

/** `explain` says when the tracked processes are no longer evidence. */
export function checkTracking(turn: Turn): void {
  const { host, service } = turn
  if (service.monitor === 'none') return
  const isRight = host.server.tracking !== undefined && (host.server.tracking === 'tracked') === turn.hasProcesses
  turn.check(isRight, 'report: the tracking differs from the processes')
  turn.check(
    host.server.tracking !== 'escaped' || isTracked(service) || service.hasHelper === true,
    'report: a container counts as restarted by hand',
  )
}

export function checkAdoption(turn: Turn, isReplaced: boolean): void {
  const { host, service } = turn
  const isUntouched = turn.hasProcesses || !(isTracked(service) || service.hasHelper)
  turn.check(!(isReplaced && isUntouched), 'maintenance: a workload that has lived through it is restarted')
  // In row 5, tracked processes are no evidence, so a restart would gain nothing.
  if (service.monitor === 'none') turn.check(!isReplaced, 'maintenance: a workload without a monitor is restarted')
  else if (host.wasTrackedAtHold && !turn.hasProcesses)
    turn.check(isReplaced, 'maintenance: a workload that was restarted by hand stays untracked')
}

export function checkStopOrder(turn: Turn, signalsFirst: boolean): void {
  if (signalsFirst)
    turn.check(turn.host.launch !== 'succeeded', 'order: a started workload gets signals before its stop command')
  else turn.check(turn.host.launch !== 'unfinished', 'order: the stop command runs beside an unfinished start')
}

export function checkReset(turn: Turn): void {
  const { host, view, service, manager } = turn
  if (turn.setup.fencing === 'watchdog' && !host.hasGuard) {
    // No decision has caused this reset: no process is left to feed the watchdog.
    turn.reset = 'dead guard'
    return
  }
  const isStandby = host.progress === 'none' && (view.isIdle || (host.hasPower && view.copy !== undefined))
  const isFound =
    host.byHand === 'copy' ||
    (service.monitor === 'agent' && !view.isIdle) ||
    (service.monitor === 'agent' && host.mayLackEvidence)
  const isWaiting =
    manager.maintenance !== undefined ||
    !turn.someOther((_, { presence, isJoined, isLeaving }) => isJoined && !isLeaving && presence === 'instantiated')
  turn.reset = !isStandby ? 'active' : isFound ? 'copy' : 'blocking standby'
  turn.check(!isStandby || isFound || isWaiting, 'reset: it hits a standby on suspicion while no start waits')
  if (host.agent !== 'joined') return
  turn.check(!isStandby || service.monitor === 'agent', 'reset: it hits a reachable standby because of a plain monitor')
}
