// The messages between an agent and its guard (guard.ts): one JSON text per line.

import { builtInName, type MonitorCodes } from '../../../engine/config/amf/component-types.js'
import type { FloatingAddress } from '../../../engine/config/amf/model.js'
import type { NoticeRoute } from '../../../runtime/executive/death-notice.js'
import type { FamilyIdentity, ProcessIdentity } from '../processes/process-family.js'
import { exitInWords, type ProcessOutcome } from '../processes/process-table.js'
import type { ComponentEvent, LocalState, Policy, StopMode } from '../state/component-state.js'
import { step } from '../state/step.js'
import { isStartUnfinished } from '../state/views.js'

export const COMPONENT_VARIABLE = 'SA_AMF_COMPONENT_NAME'
/** The environment variable that holds the node id and the socket path. */
export const NODE_VARIABLE = 'COROSYNC_AMF_NODE'

export interface GuardedCommand {
  /** The absolute path of the executable. */
  readonly path: string
  readonly arguments: readonly string[]
  readonly environment: Readonly<Record<string, string>>
  readonly user?: string
  /** The text to write to the command's standard input. */
  readonly input?: string
  /** If true, the command's output appears only in error messages. */
  readonly isQuiet?: boolean
}

export interface TimedCommand extends GuardedCommand {
  readonly timeoutMs: number
}

export interface MonitorCommand extends TimedCommand, MonitorCodes {
  /** The exit codes that mean "stopped"; see PeriodicMonitor. */
  readonly stoppedCodes?: readonly number[]
  /** `agent`: that of a resource agent or of systemd. `unprobed`: a plain one that says nothing about this host. */
  readonly kind?: 'plain' | 'unprobed' | 'agent' | 'address'
}

/** Arguments may be passwords, so only those of the built-in commands are shown. */
function nameOf(command: GuardedCommand): string {
  const keeper = command.arguments.findIndex(word => word.endsWith('/address-keeper-program.js'))
  if (keeper >= 0) return ['address', ...command.arguments.slice(keeper + 1)].join(' ')
  return builtInName(command) ?? command.path
}

/** The command, its exit code and its last output. `outcome` is undefined after a timeout. */
export function outcomeText(command: TimedCommand, outcome: ProcessOutcome | undefined, output: string): string {
  const result = outcome === undefined ? ` has not ended within ${command.timeoutMs} ms` : `: ${exitInWords(outcome)}`
  return `'${nameOf(command)}'${result}${output === '' ? '' : `; last output: ${output}`}`
}

export interface WatchdogSetting {
  readonly device: string
  readonly timeoutMs: number
}

/** The start command of a component, as far as it has left processes. */
export interface LaunchedCommand {
  readonly pid?: number | undefined
  /** Whose exit is a failure: that of the first process, or of the last. */
  readonly watched?: 'first' | 'last' | undefined
}

/** The steps to stop a component that may be running. */
export interface CleanupSettings {
  readonly component: string
  /** The components of one unit are cleaned up in the reverse order of their starts. */
  readonly unit: string
  /** True for an address that the kernel removes in time. Its command's timeout delays no takeover and no cleanup. */
  readonly expires?: true
  readonly command?: TimedCommand | undefined
  /** The time between SIGTERM and SIGKILL, as far as the lease allows. If absent, there is no SIGTERM. */
  readonly graceMs?: number | undefined
  /** The monitor that confirms the stop (../state/evidence.ts). */
  readonly monitor?: MonitorCommand | undefined
  /** True if `command` is the stop command, because the component has no cleanup command. */
  readonly isStopCommand: boolean
  /** Set in the run record of a component in maintenance mode, which no guard stops. */
  readonly held?: LaunchedCommand | undefined
  /** Maintenance mode was turned off without this node. No lease has covered it, so no takeover is timed. */
  readonly isAbandoned?: true
  /** The path of the component's run record (run-records.ts). */
  readonly file?: string | undefined
}

export interface Cleanup extends CleanupSettings {
  readonly state: LocalState
}

export function policyOf({ monitor, command, isStopCommand }: CleanupSettings): Policy {
  return { monitor, command: command === undefined ? 'none' : isStopCommand ? 'stop' : 'cleanup' }
}

export function afterEvent(cleanup: Cleanup, event: ComponentEvent): Cleanup {
  return { ...cleanup, state: step(cleanup.state, event, policyOf(cleanup)).state }
}

/**
 * True if the stop command runs before the kill, because it needs the processes that it stops. A start command that
 * has not succeeded is ended first.
 */
export function stopsBeforeKill({ isStopCommand, state }: Cleanup): boolean {
  // rule: unfinished-start-is-killed-first
  return isStopCommand && !isStartUnfinished(state)
}

/** The times on the host's clock by which the cleanups must have finished. */
export interface StopDeadlines {
  readonly node: number
  /** By distinguished name, for the units that another node may take over earlier. */
  readonly units: Readonly<Record<string, number>>
}

/** An address keeper, and the addresses that it may have put under the lease. */
export interface KeeperFacts {
  readonly process: ProcessIdentity | undefined
  readonly addresses: readonly FloatingAddress[]
}

export interface StopNotice {
  /** In hexadecimal. */
  readonly datagram: string
  readonly routes: readonly NoticeRoute[]
}

/**
 * A message from the agent to its guard. Times use the host's clock (host-clock.ts). A `key` identifies one component
 * of one agent.
 */
export type GuardMessage =
  /** Listens on a socket, which shows other agents that this guard's components may still be running. */
  | { readonly do: 'listen'; readonly name: string }
  /** Starts a process in its own group. `isEnding`: a stop command, which may run even after the lease has expired. */
  | {
      readonly do: 'start'
      readonly id: number
      readonly command: GuardedCommand
      readonly isEnding: boolean
      readonly key: string | undefined
    }
  /** Sends SIGTERM to a command and its descendants, unless they have had it. */
  | { readonly do: 'terminate'; readonly id: number; readonly family: FamilyIdentity }
  /** Stops the processes that any command of a stopped component has left behind. */
  | { readonly do: 'sweep'; readonly id: number; readonly key: string }
  /**
   * Registers the cleanup to run when the lease expires or the agent exits. `groups`: processes from an earlier
   * guard. If the guard has the same run record already, it takes only the settings, and keeps its state.
   */
  | {
      readonly do: 'keep'
      readonly key: string
      readonly cleanup: Cleanup
      readonly groups?: readonly FamilyIdentity[]
    }
  /** Applies an event to the component's state, unless a cleanup is running. */
  | { readonly do: 'step'; readonly key: string; readonly event: ComponentEvent }
  | { readonly do: 'drop'; readonly key: string }
  /** Marks the run record as held, and forgets the component. The outcome is 0, or the reason for a refusal. */
  | { readonly do: 'hold'; readonly id: number; readonly key: string; readonly held: LaunchedCommand }
  /** The outcome is 0 if the guard has a lease, at whose end it runs the cleanups that it has received. */
  | { readonly do: 'confirm'; readonly id: number }
  /** Runs the cleanup now. With `isInOrder`, the unit's components that started later are cleaned up first. */
  | {
      readonly do: 'cleanUp'
      readonly id: number
      readonly key: string
      readonly isInOrder: boolean
      readonly mode: StopMode
    }
  /** Sets the lease deadline, after which the guard stops all components. Null removes the deadline. */
  | {
      readonly do: 'lease'
      readonly key: string
      readonly until: number | null
      readonly deadlines?: StopDeadlines | undefined
    }
  | { readonly do: 'keepers'; readonly keepers: readonly KeeperFacts[] }
  /** The notice to send when the agent has exited and everything has stopped. Without one, nothing is sent. */
  | { readonly do: 'notice'; readonly notice?: StopNotice | undefined }
  /** Arms the watchdog device, or disarms the current one. The outcome is the timeout in ms, or an error text. */
  | { readonly do: 'watchdog'; readonly id: number; readonly setting?: WatchdogSetting | undefined }
  /** The values to mask in the output of commands that start later, besides those of each command itself. */
  | { readonly do: 'secrets'; readonly values: readonly string[] }
  /** A liveness check, which the guard answers with `pong`. */
  | { readonly do: 'ping' }
  /** A folder to remove when the agent has exited. */
  | { readonly do: 'folder'; readonly path: string }
  /** Sets the deadline after which the guard kills the agent's process. */
  | { readonly do: 'awake'; readonly until: number }

export interface CleanupReport {
  /** The state afterwards. Absent if the guard has already dropped the component. */
  readonly state?: LocalState
  /** True if a process has not exited in its time after SIGTERM. */
  readonly wasKilled?: boolean
  /** Set by the agent if the guard has exited without an answer. */
  readonly isGuardLost?: boolean
}

export type GuardReport =
  | { readonly id: number; readonly started: FamilyIdentity }
  /** The exit code of a process, or why it has none, and its last output. For a cleanup: 0, or why it has failed. */
  | ({
      readonly id: number
      readonly outcome: ProcessOutcome
      readonly output?: string
      readonly family?: FamilyIdentity | undefined
    } & CleanupReport)
  /** The guard has changed the state of the component with this key. Its successor would need that. */
  | { readonly changed: string; readonly state: LocalState }
  /** An agent of 0.5.0, which may start this guard during an upgrade, expects `hasUnitDeadlines`. */
  | { readonly pong: true; readonly hasUnitDeadlines: true }
  /** The guard stops all components, because one of these leases has expired. */
  | { readonly expired: readonly string[] }
