// The messages between an agent and its guard (guard-program.ts): one JSON text per line.

import type { ProcessOutcome } from './process-table.js'

export const COMPONENT_VARIABLE = 'SA_AMF_COMPONENT_NAME'

export interface GuardedCommand {
  /** Absolute. */
  readonly path: string
  readonly arguments: readonly string[]
  readonly environment: Readonly<Record<string, string>>
}

/** The steps to stop a component that may be running. */
export interface Cleanup {
  readonly component: string
  /** The components of one unit are cleaned up in the reverse order of their starts. */
  readonly unit: string
  readonly command?: (GuardedCommand & { readonly timeoutMs: number }) | undefined
  /** There is no cleanup command, and this is the stop command. */
  readonly isStopCommand: boolean
  /** `unknown`: it has started, but may have stopped since. */
  readonly state: 'starting' | 'running' | 'unknown'
  /** Its record on the host (run-records.ts). */
  readonly file?: string | undefined
}

/** A stop command expects the processes that it stops. An unfinished start must not continue beside it. */
export function stopsBeforeKill({ isStopCommand, state }: Cleanup): boolean {
  // rule: unfinished-start-is-killed-first
  return isStopCommand && state !== 'starting'
}

/** Times are those of the host's clock (host-clock.ts). A `key` names one component of one agent. */
export type GuardMessage =
  /** Whoever can connect there knows that something may still run. */
  | { readonly do: 'listen'; readonly name: string }
  /** Starts a process in its own group. `isEnding`: it stops something, so it also starts after the lease. */
  | {
      readonly do: 'start'
      readonly id: number
      readonly command: GuardedCommand
      readonly isEnding: boolean
      readonly key: string | undefined
    }
  /** Nothing is left of that process group. */
  | { readonly do: 'forget'; readonly group: number }
  /** The cleanup to run when the lease or the agent ends. `groups`: those that an earlier guard has started. */
  | { readonly do: 'keep'; readonly key: string; readonly cleanup: Cleanup; readonly groups?: readonly number[] }
  | { readonly do: 'drop'; readonly key: string }
  /** Runs the cleanup now. `isInOrder`: after those of the unit's later components. */
  | { readonly do: 'cleanUp'; readonly id: number; readonly key: string; readonly isInOrder: boolean }
  /** After that time everything is stopped. Null: there is no such time. */
  | { readonly do: 'lease'; readonly key: string; readonly until: number | null }
  /** A folder to remove when the agent has exited. */
  | { readonly do: 'folder'; readonly path: string }
  /** After that time the agent's process is killed. */
  | { readonly do: 'awake'; readonly until: number }

export type GuardReport =
  | { readonly id: number; readonly pid: number }
  /** The exit code of a process, or why it has none. For a cleanup: 0, or why it has failed. */
  | { readonly id: number; readonly outcome: ProcessOutcome }
  /** The guard stops all components, because one of these leases has expired. */
  | { readonly expired: readonly string[] }
