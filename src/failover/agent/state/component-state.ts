// What an agent and its guard know about one component on their host, the events that change it, and the effects that
// follow. Only step.ts computes a state. The agent owns it, and sends each event to the guard; during a cleanup the
// guard owns it, and sends the result back. All of it is plain data, which run records store.

import type { CleanupDoubt, Observation } from '../../manager/state.js'
import type { MonitorCommand } from '../guard/guard-messages.js'
import type { ProcessOutcome } from '../processes/process-table.js'

/** How the workload relates to the tracked processes. It selects the evidence that a stop needs. */
export type WorkloadKind =
  /** It is not known to have run. */
  | 'absent'
  | 'tracked'
  /** Its start has left no process, as with a container or a mount. */
  | 'untracked'
  /** Its processes have exited in maintenance mode, where an administrator may have replaced them. */
  | 'unwatched'
  /** Its monitor has succeeded after the tracked processes had exited. */
  | 'escaped'

/** The latest result that matters to a stop. */
export type LastResult =
  /** The start command has not succeeded. */
  | 'start'
  /** The monitor's last run has succeeded. */
  | 'healthy'
  | 'unverified'
  /** The stop command has succeeded. */
  | 'stop'
  /** A stop has succeeded, and so had the monitor's last run before it. */
  | 'healthy stop'

/** A finding of a probe. */
export interface StrayCopy extends Pick<Observation, 'state' | 'evidence'> {
  /**
   * `remote`: the monitor has succeeded only beside an active node, which it may have reached. `presumed`: it has then
   * gone missing, so the copy needs the evidence of a confirmed one, but is reported as a suspicion.
   */
  readonly certainty: 'suspected' | 'remote' | 'presumed' | 'confirmed'
  /** The result of the last attempt to stop it. */
  readonly stop: 'none' | 'unconfirmed' | 'failed'
}

/** A component that has a run record. Its origin decides what follows a failed cleanup. */
export type Run = {
  readonly workload: WorkloadKind
  readonly last: LastResult
} /** It has not worked since its stop (`first start`), or since maintenance mode (`resumed`). */ & (
  | { readonly origin: 'first start' | 'resumed' | 'service'; readonly copy?: undefined }
  /** `plain copy`: only a plain monitor has found it, which is no reason for a fence. */
  | { readonly origin: 'copy' | 'plain copy'; readonly copy: StrayCopy }
)

/** The cause of a failure may then be a typo that all nodes have. */
export const NEVER_UP_ORIGINS: readonly Run['origin'][] = ['first start', 'resumed']

/** After a failed `planned` stop comes a cleanup. With `repair`, an administrator has stopped the component. */
export type StopMode = 'planned' | 'cleanup' | 'repair'

/** `signalled`: there is no command, and signals have ended the processes. `none`: no stop counts. */
export type StopResult = 'succeeded' | 'failed' | 'signalled' | 'none'

export interface Stopping {
  readonly is: 'stopping'
  readonly run: Run
  readonly mode: StopMode
  /** The effect that is awaited, or the result of the stop while the monitor confirms it. */
  readonly phase: 'check' | 'stop' | StopResult
  /** Set while a failed cleanup is retried. */
  readonly cause?: CleanupDoubt | undefined
}

export type LocalState =
  | { readonly is: 'unprobed' }
  | { readonly is: 'stopped'; readonly evidence: string }
  | { readonly is: 'copy'; readonly copy: StrayCopy }
  /** Its run record is written, and no process has been spawned. */
  | { readonly is: 'prepared'; readonly run: Run }
  /** `restarting`: it was not known to be stopped before this start. */
  | { readonly is: 'starting' | 'restarting'; readonly run: Run }
  | { readonly is: 'running'; readonly run: Run }
  /** In maintenance mode. `processes`: those of its start command when the mode began. */
  | { readonly is: 'held'; readonly run: Run; readonly processes: 'running' | 'none' }
  /** It awaits a cleanup. A `leftover` of an earlier agent has no processes, so its monitor runs first. */
  | { readonly is: 'failed' | 'leftover'; readonly run: Run }
  | Stopping
  | { readonly is: 'doubt'; readonly run: Run; readonly cause: CleanupDoubt }

/** Undefined after a timeout. */
export type MonitorOutcome = ProcessOutcome | undefined

export interface Probed {
  readonly on: 'probed'
  readonly outcome: MonitorOutcome
  /** Counts the runs of the monitor in this probe, from 1. */
  readonly attempt: number
  /** `moved`: a required probe after maintenance mode, in which the component may have been moved here. */
  readonly occasion: 'required' | 'moved' | 'leave' | 'periodic'
  /** The other nodes when the probe began. `blocked`: none ran the component, and none could start it. */
  readonly othersBefore: 'active' | 'idle' | 'blocked'
  readonly othersAfter: 'active' | 'idle'
  /** The manager's record of a copy or a doubt, from an earlier agent since the boot. */
  readonly reported?: Observation | undefined
  /** False while a periodic probe must not stop a copy, as during the backoff after an attempt. */
  readonly mayStop: boolean
}

export interface StopEnded {
  readonly on: 'stop ended'
  /** `survived`: a tracked process may still run. `cleared`: its run record is gone, which confirms the stop. */
  readonly result: Exclude<StopResult, 'none'> | 'timeout' | 'survived' | 'cleared'
}

/** The result of the effect `monitor`. `isLate`: the time for the stop is over. */
export interface Monitored {
  readonly on: 'monitored'
  readonly outcome: MonitorOutcome
  readonly isLate: boolean
}

/** The rules for restarts after a failed cleanup at the end of maintenance mode. Guards of 0.5.0 read both. */
export interface RestartRules {
  /** No start here could end a doubt, because the mode was turned off without this node. */
  readonly cannotRestart?: boolean
  /** Starts continue until one succeeds. */
  readonly isRetried?: boolean
}

/** `hasProcesses`: the start command or one of its descendants runs. */
export type ComponentEvent =
  | Probed
  /** `leavesProcesses`: the same definition has run as tracked processes. */
  | { readonly on: 'start'; readonly leavesProcesses: boolean }
  | { readonly on: 'spawned' }
  /** `refused`: a resource agent has exited with the code with which it has refused its probe. */
  | { readonly on: 'start exited'; readonly result: 'succeeded' | 'failed' | 'refused'; readonly hasProcesses: boolean }
  | { readonly on: 'started' | 'hold'; readonly hasProcesses: boolean }
  | ({ readonly on: 'resume'; readonly hasProcesses: boolean } & RestartRules)
  /** The result of the periodic monitor, or of the effect `check`. An exit of the program counts as a failure. */
  | { readonly on: 'checked'; readonly isHealthy: boolean; readonly hasProcesses: boolean }
  /** A new agent has found its run record, or a new guard takes over its stop. */
  | { readonly on: 'inherited'; readonly hasProcesses: boolean }
  | { readonly on: 'stop'; readonly mode: StopMode }
  /** The guard has seen the command of a planned stop succeed. Processes may remain. */
  | { readonly on: 'stop succeeded' }
  | StopEnded
  | Monitored

export type Effect =
  /** Repeat the probe after a pause. */
  | { readonly do: 'probe' }
  /** Register a cleanup for the copy, and run it. */
  | { readonly do: 'stop copy' }
  /** If it works, restart it, so that its processes are tracked. */
  | { readonly do: 'replace' }
  /** Run the monitor before the stop. */
  | { readonly do: 'check' }
  /** Run the stop or cleanup command, and end the tracked processes. */
  | { readonly do: 'stop' }
  /** Run the monitor, to confirm the stop. */
  | { readonly do: 'monitor' }
  /** Report that the stop has failed. Without `evidence`, its command or its processes are the reason. */
  | { readonly do: 'fail'; readonly evidence?: string | undefined }

/** The configuration of the component. */
export interface Policy {
  readonly monitor: Pick<MonitorCommand, 'kind' | 'stoppedCodes' | 'degradedCodes' | 'transientCode'> | undefined
  /** The command that a cleanup runs. */
  readonly command: 'stop' | 'cleanup' | 'none'
}

export interface Transition {
  readonly state: LocalState
  readonly effect?: Effect | undefined
}

export const UNPROBED: LocalState = { is: 'unprobed' }
