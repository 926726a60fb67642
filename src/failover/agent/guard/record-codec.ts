// The state of a component in its run record. Versions up to 0.3.0 have stored flags in the cleanup instead, and their
// records are still taken over. In: a cleanup, or the fields of a record. Out: the other one.

import { REPORTED_COPY } from '../../manager/copies/run-state.js'
import type { LocalState, Run } from '../state/component-state.js'
import { afterEvent, type Cleanup, type MonitorCommand } from './guard-messages.js'

interface Flags {
  /** `unknown`: the manager has not started the component, or its stop command has succeeded. */
  readonly state?: 'starting' | 'running' | 'unknown'
  readonly hasStopSucceeded?: boolean
  readonly isTracked?: boolean
  readonly hasNotRun?: boolean
  readonly isPossibleCopy?: boolean
  readonly hadProcesses?: boolean
}

export interface StoredCleanup {
  readonly cleanup: Omit<Cleanup, 'state'> & Flags
  readonly state?: LocalState
}

export function encodeCleanup(cleanup: Cleanup): StoredCleanup {
  // The guard may die between the spawn and the next write.
  const { state, ...settings } = afterEvent(cleanup, { on: 'spawned' })
  return { cleanup: settings, state }
}

export function decodeCleanup(stored: StoredCleanup): Cleanup {
  const { state, hasStopSucceeded, isTracked, hasNotRun, isPossibleCopy, hadProcesses, ...rest } = stored.cleanup
  const settings = rest.monitor === undefined ? rest : { ...rest, monitor: withKind(rest.monitor) }
  if (stored.state !== undefined) return { ...settings, state: stored.state }
  const workload = state === 'unknown' && !hasStopSucceeded ? 'absent' : isTracked ? 'tracked' : 'untracked'
  const last = hasStopSucceeded ? 'stop' : state === 'starting' ? 'start' : 'unverified'
  const copy = { state: 'unknown', evidence: REPORTED_COPY.evidence, certainty: 'suspected', stop: 'none' } as const
  const run: Run = isPossibleCopy
    ? { workload, last, origin: 'plain copy', copy }
    : { workload, last, origin: hasNotRun ? 'first start' : 'service' }
  if (settings.held === undefined) return { ...settings, state: { is: 'failed', run } }
  return { ...settings, state: { is: 'held', run, processes: hadProcesses ? 'running' : 'none' } }
}

/** Version 0.2.0 stores no kind. There, only built-in monitors have stopped codes. */
function withKind(monitor: MonitorCommand): MonitorCommand {
  return { ...monitor, kind: monitor.kind ?? (monitor.stoppedCodes === undefined ? 'plain' : 'agent') }
}
