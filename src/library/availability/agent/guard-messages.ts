// What an agent and the process that guards its components tell each other (guard-program.ts): one JSON text a line.

export interface GuardedCommand {
  /** Absolute. */
  readonly path: string
  readonly arguments: readonly string[]
  readonly environment: Readonly<Record<string, string>>
}

/** Times are those of the host's clock (host-clock.ts). */
export type GuardMessage =
  /** Whoever can connect there knows that something may still run. */
  | { readonly do: 'listen'; readonly name: string }
  /**
   * Starts a process in a group of its own. `isEnding`: it ends something, so it is started also when the time has
   * passed for which components may run.
   */
  | { readonly do: 'start'; readonly id: number; readonly command: GuardedCommand; readonly isEnding: boolean }
  /** Nothing is left of that process group. */
  | { readonly do: 'forget'; readonly group: number }
  /** At the end, this command is run, and killed after that time. */
  | { readonly do: 'keep'; readonly key: string; readonly command: GuardedCommand; readonly timeoutMs: number }
  | { readonly do: 'drop'; readonly key: string }
  /** After that time everything is ended. Null: it need not be. */
  | { readonly do: 'lease'; readonly key: string; readonly until: number | null }
  /** A folder that goes with the program. */
  | { readonly do: 'folder'; readonly path: string }
  /** After that time the agent's process is killed. */
  | { readonly do: 'awake'; readonly until: number }

/** About a process that was to be started: its id, or how it has ended: its exit code, or why it has none. */
export type GuardReport =
  | { readonly id: number; readonly pid: number }
  | { readonly id: number; readonly outcome: number | string }
