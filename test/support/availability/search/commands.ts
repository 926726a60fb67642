// The start, stop and monitor commands of a service, and signals. In: the truth on a host. Out: the exit code that the
// service's table gives, and the new truth. Must not know: what the agent believes.

import type { MonitorOutcome } from '../../../../src/failover/agent/state/component-state.js'
import type { Action, Outcome } from '../tool-exit-codes.js'
import { isMonitorResultGenerated, isStopResultGenerated } from './restrictions.js'
import { hasCodes, isTracked } from './services.js'
import { type Defect, NO_WORKLOAD, type Turn } from './world.js'

const NOT_FOUND = 127
export const MISSING_RESULTS: readonly MonitorOutcome[] = [126, NOT_FOUND, 'spawn ENOENT']
export const MONITOR_FAILURES: readonly MonitorOutcome[] = [124, 137, 'SIGKILL']
/** The exit code with which a resource agent reports a workload that runs, but is degraded. */
export const DEGRADED = 190
/** The results of the defect `monitor ends with`. */
export const RARE_RESULTS = new Map<Defect | undefined, MonitorOutcome>(
  [...MISSING_RESULTS, ...MONITOR_FAILURES, DEGRADED, 255].map(each => [`monitor ends with ${each!}`, each]),
)

const DEFECT_EXITS: Readonly<Record<Action, Partial<Record<Defect, Outcome['exit']>>>> = {
  start: { 'start fails': 1, 'start hangs': 'hangs', 'start is missing': NOT_FOUND },
  stop: { 'stop fails': 1, 'stop hangs': 'hangs', 'stop is missing': NOT_FOUND },
  monitor: { 'monitor fails': 1, 'monitor hangs': 'hangs', 'monitor is missing': NOT_FOUND },
}

function outcomeOf(
  { host: { workload, health, defect }, service: { outcomes } }: Turn,
  action: Action,
): Pick<Outcome, 'exit' | 'effect'> {
  const exit = defect === 'not installed' ? NOT_FOUND : defect && DEFECT_EXITS[action][defect]
  if (exit !== undefined) return { exit, effect: 'none' }
  if (workload === 'none') return outcomes[defect === 'misconfigured' ? 'misconfiguredStopped' : 'stopped'][action]
  if (defect === 'misconfigured' && outcomes.misconfiguredRunning[action].exit !== 0)
    return outcomes.misconfiguredRunning[action]
  if (health === 'healthy') return outcomes.running[action]
  return ((health === 'hung' && outcomes.frozen) || outcomes.busy)[action]
}

export function runStart(turn: Turn): Outcome['exit'] {
  const { host, service } = turn
  const { exit, effect } = outcomeOf(turn, 'start')
  const hasHelper = service.hasHelper === true
  if (effect !== 'none' && host.workload === 'none') turn.set({ workload: isTracked(service) ? 'tracked' : 'outside' })
  // A second server detaches before it finds its port in use. It exits soon after the first run of the monitor.
  if (exit === 0 && host.workload === 'outside' && isTracked(service)) turn.set({ hasHelper: true })
  if (effect !== 'none' && hasHelper) turn.set({ hasHelper, isHidden: !hasCodes(service) })
  return host.defect === 'start fails after the launch' ? 1 : exit
}

export function runStop(turn: Turn): Outcome['exit'] {
  const { workload, defect, wasHealthy, byHand, isHidden } = turn.host
  const { exit, effect } = outcomeOf(turn, 'stop')
  if (workload === 'none') return exit
  if (effect === 'at once' && defect !== 'stop returns early') turn.set(NO_WORKLOAD)
  else if (effect !== 'none') turn.set({ isExiting: true })
  // After a restart by hand, assumption 3 covers only a stop that follows a success of the monitor.
  const isUnnoticed = isHidden || (turn.service.monitor === 'agent' && !turn.host.hasOutlived)
  const isCovered = byHand !== 'restart' || isUnnoticed || wasHealthy || !isTracked(turn.service)
  if (exit === 0 && turn.host.workload !== 'none' && isCovered) turn.set({ hasIgnoredStop: true })
  if (exit === 0 && turn.host.workload === 'none' && byHand === 'restart' && wasHealthy)
    turn.set({ hadHealthyStop: true })
  turn.isExcluded ||= !isStopResultGenerated(turn)
  return exit
}

export function peekMonitor(turn: Turn): MonitorOutcome {
  const { host, service } = turn
  const { exit } = outcomeOf(turn, 'monitor')
  const rare = RARE_RESULTS.get(host.defect)
  if (rare !== undefined && (rare !== DEGRADED || (exit === 0 && service.type === 'ocf'))) return rare
  const mayReach = service.isRemote && host.hasLink && host.workload === 'none' && !host.defect?.startsWith('monitor')
  if (
    mayReach &&
    turn.someOther(
      ({ hasLink, workload, health }, { isIdle }) => hasLink && !isIdle && workload !== 'none' && health === 'healthy',
    )
  )
    return 0
  return exit === 'hangs' ? undefined : exit
}

export function runMonitor(turn: Turn): MonitorOutcome {
  const outcome = peekMonitor(turn)
  const { host } = turn
  turn.isExcluded ||= !isMonitorResultGenerated(turn, outcome)
  if (outcome === 0 && turn.service.monitor === 'agent') turn.set({ hasIgnoredStop: false })
  if (host.byHand === 'restart') turn.set({ wasHealthy: outcome === 0 })
  if ((outcome === 0 || outcome === DEGRADED) && !turn.hasProcesses && host.task !== 'probe')
    turn.set({ hasOutlived: true })
  if (outcome !== 0 || !host.isHidden) return outcome
  const isAlone = !turn.isActiveElsewhere && host.othersBefore !== 'active'
  const isShown =
    host.byHand === 'copy' ? host.task === 'probe' && (isAlone || hasCodes(turn.service)) : !turn.hasProcesses
  if (isShown) turn.set({ isHidden: false })
  return outcome
}

/** Returns false if a tracked process survives. */
export function killProcesses(turn: Turn): boolean {
  if (turn.host.defect === 'processes survive SIGKILL') return !turn.hasProcesses
  if (turn.host.workload === 'tracked') turn.set(NO_WORKLOAD)
  turn.set({ hasHelper: false })
  return true
}
