// The transitions of step.ts for a component that the manager has not started on this host. In: the result of a probe,
// and what the other nodes did meanwhile. Out: whether there is a copy, how certain that is, and whether to stop it.

import { OCF_REFUSALS } from '../../../engine/config/amf/component-types.js'
import {
  type LocalState,
  type Policy,
  type Probed,
  type StrayCopy,
  type Transition,
  UNPROBED,
} from './component-state.js'
import { judge } from './evidence.js'
import { isMissing, isPlainMonitor, isSuccess } from './exit-codes.js'

/** A copy that is busy fails its monitor too, so only this many failures in a row end it. */
const STOPPED_RESULTS = 3

export function probed(state: LocalState, event: Probed, policy: Policy): Transition | undefined {
  const { outcome, occasion, othersBefore, othersAfter } = event
  const monitor = policy.monitor!
  const known = knownCopy(state, event, policy)
  // rule: leave-probe-needs-success
  const isRoutine = occasion === 'periodic' || occasion === 'leave'
  // rule: periodic-probe-needs-success
  if (isRoutine && known === undefined && !isSuccess(monitor, outcome)) return undefined
  const certainty = certaintyOf(known, event, policy)
  // After a failed stop, only the stop of the active node can explain why the monitor no longer succeeds.
  const isUnexplained = known?.stop === 'failed' && known.certainty === 'remote' && othersAfter === 'active'
  // rule: evidence-copy-counts-as-started
  const hasRun = certainty === 'confirmed' || certainty === 'presumed' || isUnexplained
  const observation = judge({ workload: hasRun ? 'untracked' : 'absent', last: 'unverified' }, 'none', outcome, policy)
  if (observation.state !== 'stopped')
    return found({ ...observation, certainty, stop: known?.stop ?? 'none' }, hasRun, event, policy)
  const hasEndedRemotely = known?.certainty === 'remote' && othersBefore !== 'active'
  const mayBeBusy = known !== undefined && !hasEndedRemotely && monitor.stoppedCodes === undefined
  if (mayBeBusy && event.attempt < STOPPED_RESULTS) return { state, effect: { do: 'probe' } }
  return { state: { is: 'stopped', evidence: observation.evidence } }
}

function knownCopy(state: LocalState, { reported, othersBefore }: Probed, { monitor }: Policy): StrayCopy | undefined {
  if (state.is === 'copy') return state.copy
  if (state.is === 'stopped' || reported === undefined) return undefined
  const isLocal = othersBefore !== 'active' || monitor!.stoppedCodes !== undefined
  // The report was about a run record. That is gone, so the guard has found evidence after its agent had exited.
  const hadRecord = reported.stop === 'unconfirmed' || reported.stop === 'stuck' || reported.code === 'reported_copy'
  const certainty = reported.certainty ?? (isLocal && !hadRecord ? 'confirmed' : 'suspected')
  return { state: reported.state, evidence: reported.evidence, certainty, stop: 'none' }
}

function certaintyOf(known: StrayCopy | undefined, event: Probed, { monitor }: Policy): StrayCopy['certainty'] {
  const { outcome, occasion, othersBefore, othersAfter } = event
  if (known?.certainty === 'confirmed' || known?.certainty === 'presumed') return known.certainty
  // A monitor that has only reached the active node does not disappear when that node stops.
  if (isMissing(outcome)) return known?.certainty === 'remote' || known?.state === 'running' ? 'presumed' : 'suspected'
  // rule: evidence-maintenance-needs-stopped-code
  if (occasion === 'moved') return 'confirmed'
  const isBesideActive = othersBefore === 'active' || othersAfter === 'active'
  if (isSuccess(monitor!, outcome))
    return isBesideActive && monitor!.stoppedCodes === undefined ? 'remote' : 'confirmed'
  return isBesideActive && known?.certainty === 'remote' ? 'remote' : 'suspected'
}

function found(copy: StrayCopy, hasRun: boolean, event: Probed, { monitor }: Policy): Transition {
  const { outcome, occasion, othersBefore, othersAfter } = event
  const isRunning = copy.state === 'running'
  // An address without a run record is not ours to remove.
  if (monitor!.kind === 'address') return { state: isRunning ? { is: 'copy', copy } : UNPROBED }
  const isPlain = isPlainMonitor(monitor!)
  // Plain commands may reach the active node, so they wait until none is active, and none can become active.
  // rule: periodic-finding-spares-active
  const mayReachActive = isPlain && copy.stop === 'none' && (othersBefore !== 'blocked' || othersAfter === 'active')
  if (occasion === 'periodic' && (mayReachActive || !event.mayStop)) return { state: { is: 'copy', copy } }
  // Any error of a resource agent, other than a refusal, means that the resource has failed on this host.
  const hasFailed = !isPlain && !isMissing(outcome) && !OCF_REFUSALS.some(code => code === outcome)
  const workload = isRunning || hasRun || hasFailed ? 'untracked' : 'absent'
  // rule: remote-reply-proves-nothing
  const mayFence = !isPlain
  const origin = mayFence ? 'copy' : 'plain copy'
  return { state: { is: 'failed', run: { workload, last: 'unverified', origin, copy } }, effect: { do: 'stop copy' } }
}
