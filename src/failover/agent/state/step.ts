// The state machine of one component on one host; spec/failover.md has its table. In: the state, an event
// and the configuration. Out: the next state, and what the driver must do. An event that does not apply changes
// nothing. Must not know: processes, files, clocks, or whether the agent or the guard runs it.

import type { ComponentEvent, LocalState, Policy, Run, Transition, WorkloadKind } from './component-state.js'
import { mayHaveEscaped } from './evidence.js'
import { probed } from './probe-steps.js'
import { beginStop, examineLeftover, stepStop } from './stop-steps.js'

export function step(state: LocalState, event: ComponentEvent, policy: Policy): Transition {
  return transition(state, event, policy) ?? { state }
}

function transition(state: LocalState, event: ComponentEvent, policy: Policy): Transition | undefined {
  if (event.on === 'start') return { state: start(state, event.leavesProcesses) }
  if (event.on === 'stop') return beginStop(state, event.mode, policy)
  if (!('run' in state)) return event.on === 'probed' ? probed(state, event, policy) : undefined
  const { run } = state
  if (event.on === 'inherited') return { state: { is: event.hasProcesses ? 'failed' : 'leftover', run } }
  switch (state.is) {
    case 'prepared':
      if (event.on === 'spawned') return { state: { is: 'starting', run } }
      // An address or a proxied component starts without a process.
      return event.on === 'started' ? stepStart('starting', run, event) : undefined
    case 'starting':
    case 'restarting':
      return stepStart(state.is, run, event)
    case 'running':
      if (event.on === 'checked') {
        const next: Run = event.isHealthy ? healthy(run, event.hasProcesses) : { ...run, last: 'unverified' }
        return { state: { is: 'running', run: next } }
      }
      if (event.on !== 'hold') return undefined
      return { state: { is: 'held', run, processes: event.hasProcesses ? 'running' : 'none' } }
    case 'held': {
      if (event.on !== 'resume') return undefined
      // rule: evidence-maintenance-voids-processes
      const isVoid = run.workload === 'tracked' && !event.hasProcesses && policy.command !== 'none'
      const voided = event.cannotRestart ? 'untracked' : 'unwatched'
      const isReplaced = state.processes === 'running' && !event.hasProcesses && policy.monitor !== undefined
      // An administrator stops PostgreSQL on n1, and makes a typo in its file. Its stop, its start and its monitor then
      // fail, as in a first start. A reset would hit the other services of n1, and the typo would still be there.
      // rule: maintenance-typo-resets-no-host
      const origin = event.isRetried ? 'resumed' : 'service'
      const next: Run = { workload: isVoid ? voided : run.workload, last: 'unverified', origin }
      return { state: { is: 'running', run: next }, effect: isReplaced ? { do: 'replace' } : undefined }
    }
    case 'leftover':
      return event.on === 'monitored' ? examineLeftover(run, event.outcome, policy) : undefined
    case 'stopping':
      return stepStop(state, event, policy)
    default:
      return undefined
  }
}

function start(state: LocalState, leavesProcesses: boolean): LocalState {
  const workload: WorkloadKind = leavesProcesses ? 'tracked' : 'untracked'
  if (state.is === 'copy') return { is: 'restarting', run: { workload: 'untracked', last: 'start', origin: 'service' } }
  if (!('run' in state)) return { is: 'prepared', run: { workload, last: 'start', origin: 'first start' } }
  const origin = state.run.copy === undefined ? state.run.origin : 'service'
  // A start can only add to what may run, so the exit of its processes removes no earlier doubt.
  const isAccounted = state.run.workload === 'absent' || state.run.workload === 'tracked'
  return { is: 'restarting', run: { workload: isAccounted ? workload : state.run.workload, last: 'start', origin } }
}

function stepStart(is: 'starting' | 'restarting', run: Run, event: ComponentEvent): Transition | undefined {
  if (event.on === 'started') {
    // The monitor may have reached the earlier workload, while the new processes are about to give up.
    const hasRival = mayHaveEscaped(run) || (run.workload === 'untracked' && run.origin !== 'first start')
    return { state: { is: 'running', run: healthy(run, event.hasProcesses && !hasRival) } }
  }
  if (event.on !== 'start exited') return undefined
  // It may serve clients although its monitor never succeeds, so its stop command must precede any signal.
  const last = event.result === 'succeeded' ? 'unverified' : run.last
  if (is === 'restarting') return { state: { is, run: { ...run, last } } }
  const workload = event.hasProcesses ? 'tracked' : event.result === 'refused' ? 'absent' : run.workload
  return { state: { is, run: { ...run, workload, last } } }
}

/** The monitor has succeeded. */
function healthy({ workload }: Run, hasProcesses: boolean): Run {
  const without = workload === 'untracked' ? workload : 'escaped'
  return { workload: hasProcesses ? 'tracked' : without, last: 'healthy', origin: 'service' }
}
