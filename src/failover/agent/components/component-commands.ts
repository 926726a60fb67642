// Runs the configured commands of a component (spec: ais 9.4). In: a component, command names. Out: processes, command
// results, and a notification when a started process exits unexpectedly.
//
// If there is a stop command, the start command is a script that launches something and exits with 0. Otherwise the
// start command is the program itself, which runs until it receives SIGTERM.

import { builtInMonitor, withTargetUnits } from '../../../engine/config/amf/component-types.js'
import type { CommandName, Component, ComponentCommand } from '../../../engine/config/amf/model.js'
import {
  COMPONENT_VARIABLE,
  type LaunchedCommand,
  type MonitorCommand,
  outcomeText,
  type TimedCommand,
} from '../guard/guard-messages.js'
import { ProcessGroup } from '../guard/process-group.js'
import { guardOf } from '../guard/process-guard.js'
import { isProcessRunning } from '../guard/run-records.js'
import type { Host } from '../host/host.js'
import { resultWithin } from '../processes/long-timer.js'
import type { ProcessOutcome } from '../processes/process-table.js'
import { AGENT_VARIABLE } from '../registration/component-frames.js'
import { isMissing } from '../state/exit-codes.js'
import type { HeldProcesses } from './component-program.js'
import { survivorError, withKillNotice } from './kill-notice.js'
import { askMonitor, asProbe, type CommandEnd, type MonitorResult } from './monitor-results.js'

export type CommandVariables = Readonly<Record<string, string>>

export const KILL_MS = 5000
/** The stop commands, which may run even after the lease has expired. */
const ENDING: readonly CommandName[] = ['terminate', 'stopMonitor']
/** A program that is still running after this time counts as started. */
const STARTED_MS = 100

/** Returns the named command, or undefined if there is none. `variables` are added to the component's environment. */
export function commandOf(
  host: Host,
  dn: string,
  component: Component,
  name: CommandName,
  variables: CommandVariables = {},
): TimedCommand | undefined {
  const command = component.commands[name]
  return command && withEnvironment(host, dn, component, withTargetUnits(command), variables)
}

/** The periodic monitor. */
export function monitorOf(host: Host, dn: string, component: Component): MonitorCommand | undefined {
  const { monitor } = component
  if (monitor?.stoppedCodes !== undefined) return statusMonitorOf(host, dn, component)
  return monitor && { ...withEnvironment(host, dn, component, monitor), isQuiet: true }
}

/** The monitor that decides whether the component has stopped. A failed health check does not prove that. */
export function statusMonitorOf(host: Host, dn: string, component: Component): MonitorCommand | undefined {
  // rule: health-check-proves-no-stop
  const monitor = builtInMonitor(component) ?? component.monitor
  return monitor && { ...withEnvironment(host, dn, component, monitor), isQuiet: true }
}

function withEnvironment(
  host: Host,
  dn: string,
  component: Component,
  command: ComponentCommand,
  variables = {},
): TimedCommand {
  const all = { PATH: host.env.PATH ?? '', ...variables, ...command.environment, ...component.environment }
  const { user } = component
  return { ...command, ...(user !== undefined && { user }), environment: { ...all, [COMPONENT_VARIABLE]: dn } }
}

/** The key that identifies the component in the guard, which may serve several agents. */
export function guardKeyOf(dn: string, { environment }: Component): string {
  return `${environment[AGENT_VARIABLE]} ${dn}`
}

/** Starts the named command in its own process group. Throws if the component has no such command. */
export function startCommand(
  host: Host,
  dn: string,
  component: Component,
  name: CommandName,
  variables?: CommandVariables,
): ProcessGroup {
  const command = commandOf(host, dn, component, name, variables)
  if (command === undefined) throw new Error(`there is no command to ${name} it`)
  return new ProcessGroup(host, command, ENDING.includes(name), guardKeyOf(dn, component))
}

/** Rejects with the reason unless the command exits with 0 within its timeout. */
async function runCommand(host: Host, dn: string, component: Component, name: CommandName): Promise<void> {
  await checkCommand(host, startCommand(host, dn, component, name), component, name)
}

async function checkCommand(host: Host, group: ProcessGroup, component: Component, name: CommandName): Promise<void> {
  // A start command that hangs may have started a server, which must be able to save its data.
  const graceMs = name === 'instantiate' ? graceMsOf(component, name, 'terminate') : undefined
  const { outcome, text } = await awaitEnd(host, group, { environment: {}, ...component.commands[name]! }, graceMs)
  if (outcome === undefined && name === 'instantiate') throw startTimeoutError(text)
  // A start whose exit code is lost may have succeeded.
  const isLaunched = name === 'instantiate' && typeof outcome !== 'number' && !isMissing(outcome)
  if (outcome !== 0) throw Object.assign(new Error(text), isLaunched && { isLaunched })
}

/** Names both keys, because the model does not record which form has set the timeout. */
export function startTimeoutError(text: string): Error {
  return Object.assign(new Error(`start_timeout (saAmfCompInstantiateTimeout) has expired: ${text}`), {
    isLaunched: true,
  })
}

async function awaitEnd(host: Host, group: ProcessGroup, command: TimedCommand, graceMs?: number): Promise<CommandEnd> {
  const outcome = await resultWithin(host, command.timeoutMs, group.ended)
  if (outcome === undefined && graceMs !== undefined) await group.end('SIGTERM', graceMs)
  // The guard reports the output when the process has exited.
  if (outcome === undefined)
    await resultWithin(host, KILL_MS, Promise.all([group.end('SIGKILL', KILL_MS), group.ended]))
  return { outcome, text: outcomeText(command, outcome, group.output()) }
}

/** Kills the command after its timeout. It does not start after the lease has expired. */
export function runToEnd(host: Host, command: TimedCommand): Promise<CommandEnd> {
  return awaitEnd(host, new ProcessGroup(host, command), command)
}

/** Runs the monitor. Without `key`, the run is a probe: the component is not expected to be running. */
export function runMonitor(host: Host, monitor: MonitorCommand, key?: string): Promise<MonitorResult> {
  return askMonitor(host, key === undefined ? asProbe(monitor) : monitor, async each => {
    const run = (): Promise<CommandEnd> => awaitEnd(host, new ProcessGroup(host, each, true, key), each)
    const guard = guardOf(host).pid()
    const end = await run()
    // The fault of a guard must not restart a healthy component.
    return typeof end.outcome !== 'number' && guard !== undefined && guard !== guardOf(host).pid() ? run() : end
  })
}

/** Rejects if commands cannot run as the component's user on this host. */
export async function checkUser(host: Host, { user, commands }: Component): Promise<void> {
  if (user === undefined) return
  const timeoutMs = commands.instantiate?.timeoutMs ?? KILL_MS
  const command = { path: '/bin/true', arguments: [], environment: {}, user, timeoutMs, isQuiet: true }
  const group = new ProcessGroup(host, command)
  const { outcome, text } = await awaitEnd(host, group, command)
  if (outcome !== 0) throw new Error(group.output() || `cannot run as user ${user}: ${text}`)
}

/** The time between SIGTERM and SIGKILL. */
export function graceMsOf({ commands, stopTimeoutMs }: Component, start: CommandName, stop: CommandName): number {
  return commands[stop]?.timeoutMs ?? stopTimeoutMs ?? commands[start]?.timeoutMs ?? KILL_MS
}

/** Signals the process group and waits for it to exit. Rejects if a process survives. */
export async function endGroup(group: ProcessGroup | undefined, signal: 'SIGTERM' | 'SIGKILL', withinMs: number) {
  if (group === undefined || (await group.end(signal, withinMs))) return
  throw survivorError(group.pid, withinMs, signal)
}

/** A program that is controlled by a start command and an optional stop command. */
export class StartedByCommand {
  readonly #host: Host
  readonly #dn: string
  readonly #component: Component
  readonly #start: CommandName
  readonly #stop: CommandName
  readonly #ended: (reason: string) => void
  /** Set while any of the program's processes may be running. */
  #group: ProcessGroup | undefined
  /** True while the program is being stopped, so its exit is not an error. */
  #isEnding = false
  #watched: LaunchedCommand['watched']

  /** `ended` is called if the program exits unexpectedly. */
  constructor(
    host: Host,
    dn: string,
    component: Component,
    [start, stop]: readonly [start: CommandName, stop: CommandName],
    ended: (reason: string) => void,
  ) {
    this.#host = host
    this.#dn = dn
    this.#component = component
    this.#start = start
    this.#stop = stop
    this.#ended = ended
  }

  /** Resolves when the program is running. */
  async start(variables?: CommandVariables): Promise<void> {
    if (this.#group?.isAlive === true) return
    const group = startCommand(this.#host, this.#dn, this.#component, this.#start, variables)
    this.#group = group
    this.#isEnding = false
    this.#watched = undefined
    const isScript = this.#component.commands[this.#stop] !== undefined
    if (isScript) await checkCommand(this.#host, group, this.#component, this.#start)
    else {
      await group.started
      const outcome = await Promise.race([group.ended, this.#host.pause(STARTED_MS)])
      if (outcome !== undefined && (outcome !== 0 || !group.isAttached)) {
        const hint = outcome === 0 ? '. A program without a stop command must stay in the foreground' : ''
        throw new Error(`${this.#exitText(group, outcome)}${hint}`)
      }
      if (outcome === undefined) return void this.#watch(group, 'first')
    }
    // rule: monitor-decides
    const isMonitored =
      this.#start === 'instantiate' && (this.#component.monitor ?? this.#component.commands.startMonitor)
    // A detached process may be a helper that exits by design, so only a monitor notices the exit of a daemon.
    if (group.isAttached && !isMonitored) this.#watch(group, 'last')
  }

  /** The exit status of the start command. */
  get outcome(): ProcessOutcome | undefined {
    return this.#group?.outcome
  }

  get launched(): LaunchedCommand {
    return { pid: this.#group?.pid, watched: this.#watched }
  }

  /** Forgets the processes without stopping them. */
  hold(): void {
    this.#group = undefined
  }

  /** Continues where an earlier `hold` has stopped. Returns false if the program has exited since. */
  adopt(...[{ pid, watched }, alive]: HeldProcesses): boolean {
    const family = alive.find(each => each.pid === pid)
    if (family === undefined) return watched === undefined
    this.#group = new ProcessGroup(this.#host, family, false, guardKeyOf(this.#dn, this.#component))
    if (watched === 'first' && !isProcessRunning(this.#host, family)) return false
    if (watched !== undefined) this.#watch(this.#group, watched)
    return true
  }

  async #watch(group: ProcessGroup, watched: 'first' | 'last'): Promise<void> {
    this.#watched = watched
    await (watched === 'first' ? group.ended : group.gone)
    if (this.#group === group && !this.#isEnding) this.#ended(this.#exitText(group, group.outcome ?? 'has ended'))
  }

  #exitText(group: ProcessGroup, outcome: ProcessOutcome): string {
    return outcomeText({ environment: {}, ...this.#component.commands[this.#start]! }, outcome, group.output())
  }

  async stop(): Promise<void> {
    this.#isEnding = true
    const stop = this.#component.commands[this.#stop]
    try {
      if (stop !== undefined) await runCommand(this.#host, this.#dn, this.#component, this.#stop)
    } catch (error) {
      throw this.#group?.isAlive === true ? withKillNotice(error) : error
    }
    return this.#end('SIGTERM', graceMsOf(this.#component, this.#start, this.#stop))
  }

  /** Kills the processes with SIGKILL, without running the stop command. */
  kill(): Promise<void> {
    this.#isEnding = true
    return this.#end('SIGKILL', KILL_MS)
  }

  async #end(signal: 'SIGTERM' | 'SIGKILL', withinMs: number): Promise<void> {
    await endGroup(this.#group, signal, withinMs)
    this.#group = undefined
  }
}
