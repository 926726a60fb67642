// What follows from the state of a component. In: the state. Out: its report to the manager, and what the guard needs
// for the order of a cleanup and for the watchdog.

import type { CleanupDoubt, Observation, WorkloadTracking } from '../../manager/state.js'
import type { LocalState, Run, StrayCopy } from './component-state.js'

export function strayCopyOf(state: LocalState): StrayCopy | undefined {
  if (state.is === 'copy') return state.copy
  return 'run' in state ? state.run.copy : undefined
}

/** Undefined before the first probe, and for a component that the manager has started. */
export function observationOf(state: LocalState): Observation | undefined {
  if (state.is === 'stopped') return { state: 'stopped', evidence: state.evidence }
  const copy = strayCopyOf(state)
  if (copy === undefined) return undefined
  const finding = { state: copy.state, evidence: copy.evidence }
  const certainty = copy.certainty !== 'confirmed' && ({ certainty: 'suspected' } as const)
  if (hasFailedCleanup(state)) return { ...finding, stop: 'stuck', ...certainty }
  return copy.stop === 'failed' ? { ...finding, stop: 'failed', ...certainty } : { ...finding, ...certainty }
}

/** Undefined unless a success of the monitor has shown it. */
export function trackingOf(state: LocalState): WorkloadTracking | undefined {
  const workload = 'run' in state ? state.run.workload : undefined
  if (workload === 'escaped') return workload
  return state.is === 'running' && (workload === 'tracked' || workload === 'untracked') ? workload : undefined
}

/** True if it was started here, or a resource agent has found it, and no stop has succeeded since. */
export function isUnstopped(state: LocalState): boolean {
  if (!('run' in state) || state.run.workload === 'absent' || state.run.origin === 'plain copy') return false
  return !hasSuccessfulStop(state.run) || hasFailedCleanup(state)
}

/** True if a stop has succeeded, which the monitor has yet to confirm. */
export function hasSuccessfulStop({ last }: Run): boolean {
  return last === 'stop' || last === 'healthy stop'
}

/** Why its cleanup has failed. Defined until a retry has succeeded, or a start begins. */
export function doubtOf(state: LocalState): CleanupDoubt | undefined {
  switch (state.is) {
    case 'doubt':
    case 'stopping':
      return state.cause
    default:
      return undefined
  }
}

export function hasFailedCleanup(state: LocalState): boolean {
  return doubtOf(state) !== undefined
}

/** True if a watchdog must reset the host, even under a valid lease. */
export function needsReset(state: LocalState): boolean {
  return hasFailedCleanup(state) && doubtOf(state) !== 'never_up'
}

/** True if its start command has not succeeded, and so must be ended before the stop command runs. */
export function isStartUnfinished(state: LocalState): boolean {
  return 'run' in state && state.run.last === 'start'
}
