// Tells the guard how to stop each component that an agent starts, and takes over what an earlier agent has left on the
// host. In: starts, stops and failures of components. Out: cleanups for the guard, and why one has failed.

import { randomUUID } from 'node:crypto'
import { mkdirSync } from 'node:fs'
import { basename, join } from 'node:path'
import { builtInMonitor, OCF_NOT_RUNNING, OCF_REFUSALS } from '../../../../engine/config/amf/component-types.js'
import type { Component, ComponentCommand, ServiceUnit } from '../../../../engine/config/amf/model.js'
import { addressesUsedBy } from '../../../../engine/config/amf/model-advice.js'
import { cleanupCommandName, unitDnOf } from '../../manager/model/catalog.js'
import { type Cleanup, type LaunchedCommand, type MonitorCommand, stopsBeforeKill } from '../guard/guard-messages.js'
import {
  dropCleanup,
  GUARD_ENDED,
  guardPid,
  hasCleanup,
  holdCleanup,
  keepCleanup,
  killDeadlineOf,
  runCleanup,
  sweepProcesses,
} from '../guard/process-guard.js'
import { findRecordFile, runFolder } from '../guard/record-files.js'
import { type Leftover, openRunFolder, readLeftovers } from '../guard/run-records.js'
import { awaitUntil } from '../guard/stop-deadlines.js'
import { hostClock } from '../processes/host-clock.js'
import { resultWithin } from '../processes/long-timer.js'
import { readProcess, signalGroup } from '../processes/process-table.js'
import { commandOf, graceMsOf, guardKeyOf, KILL_MS, runMonitor, statusMonitorOf } from './component-commands.js'
import { awaitStopped, type MonitorVerdict, STILL_RUNNING } from './monitor-results.js'
import type { PossibleCopies } from './possible-copies.js'

interface KnownCleanup {
  readonly key: string
  cleanup: Cleanup
  /** True for a leftover component without processes. Its monitor decides whether there is anything to stop. */
  needsProbe?: boolean
}

export interface CleanupFailure {
  readonly component: string
  readonly reason: string
  /** The log message for this failure. */
  readonly line: string
}

/**
 * OCF resource agents keep their state here. Pacemaker creates the directory; their own package does so only under
 * systemd.
 */
const OCF_STATE_FOLDER = '/run/resource-agents'

export class ComponentCleanups {
  /** Logs each line once. */
  readonly warn: (line: string) => void
  readonly #warnings = new Set<string>()
  /** The cleanups, keyed by component name or by the record file of a leftover. */
  readonly #known = new Map<string, KnownCleanup>()
  /** By component: the `refusalCode` from its probe. */
  readonly #refusals = new Map<string, number | undefined>()
  /** The file name prefix of this node's run records. */
  #prefix = ''
  /** The directory and the prefix with which the last `adopt` has looked for run records. */
  recordPath = ''
  readonly #copies: () => PossibleCopies | undefined

  /** `copies` returns undefined while the manager accepts no report of them. */
  constructor(warn: (line: string) => void, copies: () => PossibleCopies | undefined = () => undefined) {
    this.#copies = copies
    this.warn = line => {
      if (!this.#warnings.has(line)) warn(line)
      this.#warnings.add(line)
    }
  }

  /** The names of all components and leftovers that have a registered cleanup. */
  get names(): readonly string[] {
    return [...this.#known.keys()]
  }

  /** The components that were started here, or that a trusted monitor has found. */
  get components(): readonly string[] {
    return [...this.#known.values()].flatMap(({ cleanup }) => (cleanup.state === 'unknown' ? [] : cleanup.component))
  }

  componentOf(name: string): string {
    return this.#known.get(name)?.cleanup.component ?? name
  }

  /** The names under which a component's cleanups are registered, including those of leftovers from earlier agents. */
  namesOf(dn: string): readonly string[] {
    return [...new Set([dn, ...this.names.filter(name => this.componentOf(name) === dn)])]
  }

  /**
   * Adopts the components that earlier agents left behind. `scope`: names that distinguish the node from others on this
   * host. Returns false while an earlier agent's guard is still responsible for a component, or that is unknown.
   */
  adopt(scope: readonly string[]): boolean {
    this.#prefix = scope.map(name => `${name.replace(/[^\w.-]/g, '_').slice(-90)}+`).join('')
    this.recordPath = join(this.#folder(), this.#prefix)
    const leftovers = this.#leftovers()
    if (leftovers === undefined) return false
    const files = new Set([...this.#known.values()].map(({ cleanup }) => cleanup.file))
    const others = leftovers.filter(({ cleanup }) => !files.has(cleanup.file) && cleanup.held === undefined)
    for (const { cleanup, groups, guard } of others) {
      // This process may have registered the cleanup before it knew its node name.
      const isOwn = hasCleanup(cleanup.file)
      if (guard !== undefined && !isOwn) continue
      this.#known.set(cleanup.file, { key: cleanup.file, cleanup, needsProbe: groups.length === 0 && !isOwn })
      if (isOwn) continue
      this.warn(`it cleans up ${cleanup.component}, which an earlier agent has left`)
      keepCleanup(cleanup.file, cleanup, groups)
    }
    const busy = others.find(({ guard }) => guard !== undefined && guard !== guardPid())
    if (busy) this.warn(`it waits for process ${busy.guard}, which guards ${busy.cleanup.component} for another agent`)
    // A frozen guard would stop components whenever it is continued.
    if (busy && readProcess(busy.guard!)?.isStopped) signalGroup(busy.guard!, 'SIGKILL')
    return busy === undefined
  }

  /**
   * Runs the monitor of a component that has no run record. Resolves with its verdict, or undefined if it was not run.
   * Unless that is `stopped`, the component needs a cleanup. `isAlone`: an earlier component of its unit has stopped.
   */
  async probe(
    dn: string,
    component: Component,
    isAlone: boolean,
    unit?: ServiceUnit,
  ): Promise<MonitorVerdict | undefined> {
    const monitor = statusMonitorOf(dn, component)
    const isKnown = (): boolean => this.namesOf(dn).some(name => this.#known.has(name))
    if (monitor === undefined || cleanupCommandName(component) === undefined || isKnown()) return undefined
    const isRemote = (command: ComponentCommand | undefined): boolean =>
      isAlone && unit !== undefined && component.address === undefined && addressesUsedBy(command, unit).length > 0
    // These commands would find and stop the server of the active node.
    if (isRemote(monitor) && isRemote(component.commands[cleanupCommandName(component)!])) return undefined
    const isEvidence = !isPlaceholder(monitor) && !isRemote(monitor)
    createOcfFolder(component)
    const { verdict, outcome, text } = await runMonitor(monitor)
    const isBuiltIn = builtInMonitor(component) !== undefined
    const refusal = OCF_REFUSALS.find(code => isBuiltIn && code === outcome)
    this.#refusals.set(dn, refusal)
    if (verdict === 'running' && !isBuiltIn && isEvidence && !component.address) this.#copies()?.found.set(dn, monitor)
    else this.#copies()?.found.delete(dn)
    if (verdict !== 'running' && this.#copies()?.names.includes(dn)) {
      const command = commandOf(dn, component, cleanupCommandName(component)!)
      this.#copies()?.update(dn, { command, untrustedMonitor: monitor })
      return verdict === 'stopped' ? verdict : undefined
    }
    if (verdict === 'stopped' || isKnown()) return isKnown() ? undefined : verdict
    // An address without a run record is not ours to remove. The unit's fitness reports it.
    if (component.address !== undefined) return undefined
    // If the service address is not on this host, a monitor that connects to it reaches the active node instead.
    // rule: remote-reply-proves-nothing
    const isTrusted = monitor.stoppedCodes !== undefined || !isAlone
    const isRunning = verdict === 'running' && isTrusted
    // A typo or a missing package must not get every node fenced.
    const hasFailed = isBuiltIn && refusal === undefined && !/^spawn .*E(NOENT|ACCES)/.test(`${outcome}`)
    this.warn(
      `it stops ${dn}, which ${isRunning ? 'is running' : `may be running (monitor ${text})`}, although the manager has not started it here`,
    )
    this.#keep(dn, component, {
      isStopCommand: true,
      state: isRunning || hasFailed ? 'running' : 'unknown',
      ...(!isTrusted && { monitor: undefined }),
      ...(!isTrusted && verdict === 'running' && isEvidence && this.#copies() && { untrustedMonitor: monitor }),
    })
    return verdict
  }

  /** Has the guard mark the component's run record as held, and forgets the cleanup. */
  async hold(dn: string, launched: LaunchedCommand): Promise<void> {
    const known = this.#known.get(dn)
    if (known !== undefined) await holdCleanup(known.key, launched)
    this.#known.delete(dn)
  }

  /** The records of the components in maintenance mode, in the order of their starts. Throws if they are unreadable. */
  heldRecords(): readonly Leftover[] {
    const leftovers = this.#leftovers()
    if (leftovers === undefined) throw new Error('the run records cannot be read')
    const files = [...this.#known.values()].map(({ cleanup }) => cleanup.file)
    return leftovers.filter(({ cleanup }) => cleanup.held !== undefined && !files.includes(cleanup.file))
  }

  /** Registers the cleanup of a held component again, with the commands of this release. */
  resume({ cleanup, groups }: Leftover, component: Component): Pick<Cleanup, 'isUntracked'> {
    const { component: dn, isStopCommand, state, held, hadProcesses, monitor } = cleanup
    const isReplaced = hadProcesses === true && groups.every(({ pid }) => pid !== held?.pid)
    // A resource agent and systemd find the processes themselves.
    const isPlain = monitor !== undefined && builtInMonitor(component) === undefined && !isPlaceholder(monitor)
    const isUntracked = isReplaced && isPlain
    this.#known.set(dn, { key: guardKeyOf(dn, component), cleanup })
    this.#keep(dn, component, { isStopCommand, state, isUntracked }, groups)
    return { isUntracked }
  }

  /** Makes a held component an ordinary leftover. */
  abandon({ cleanup: { held: _, ...cleanup }, groups }: Leftover): void {
    this.warn(`it cleans up ${cleanup.component}, for which maintenance mode has ended without this node`)
    this.#known.set(cleanup.file, { key: cleanup.file, cleanup, needsProbe: groups.length === 0 })
    keepCleanup(cleanup.file, cleanup, groups)
  }

  /** Registers the component's cleanup. Call this before the start command runs. */
  starting(dn: string, component: Component): void {
    createOcfFolder(component)
    this.#keep(dn, component, { isStopCommand: cleanupCommandName(component) === 'terminate', state: 'starting' })
  }

  /** Gives the guard the new timeouts and monitor of a component that may be running. */
  update(dn: string, component: Component): void {
    const known = this.#known.get(dn)
    if (known === undefined) return
    const name = cleanupCommandName(component)
    const monitor = known.cleanup.monitor && monitorAfterStop(dn, component)
    const graceMs = known.cleanup.graceMs && graceMsOf(component, 'instantiate', 'terminate')
    known.cleanup = { ...known.cleanup, command: name && commandOf(dn, component, name), monitor, graceMs }
    keepCleanup(known.key, known.cleanup, [], known.cleanup.state === 'starting')
  }

  #keep(
    dn: string,
    component: Component,
    how: Pick<Cleanup, 'isStopCommand' | 'state' | 'monitor' | 'untrustedMonitor' | 'isUntracked'>,
    groups: Leftover['groups'] = [],
  ): void {
    const name = cleanupCommandName(component)
    const command = name && commandOf(dn, component, name)
    const folder = this.#folder()
    // Pad the timestamp so that the record file names sort in the order in which the components started.
    const serial = `${process.hrtime.bigint()}`.padStart(20, '0')
    const file = this.#known.get(dn)?.cleanup.file ?? join(folder, `${this.#prefix}${serial}-${randomUUID()}.json`)
    const key = guardKeyOf(dn, component)
    const unit = guardKeyOf(unitDnOf(dn), component)
    const cleanup: Cleanup = {
      component: dn,
      unit,
      ...(component.address && { expires: true }),
      command,
      graceMs: graceMsOf(component, 'instantiate', 'terminate'),
      monitor: command && monitorAfterStop(dn, component),
      refusalCode: this.#refusals.get(dn),
      ...how,
      file,
    }
    this.#known.set(dn, { key, cleanup })
    keepCleanup(key, cleanup, groups, how.state === 'starting')
  }

  /** Sets the state of the component's cleanup to `to` if it is currently one of `from`. */
  move(dn: string, from: readonly Cleanup['state'][], to: Cleanup['state']): void {
    const known = this.#known.get(dn)
    if (known === undefined || !from.includes(known.cleanup.state)) return
    known.cleanup = { ...known.cleanup, state: to }
    keepCleanup(known.key, known.cleanup)
  }

  /** Makes the next cleanup skip SIGTERM. */
  endGrace(dn: string): void {
    const known = this.#known.get(dn)
    if (known === undefined) return
    known.cleanup = { ...known.cleanup, graceMs: undefined }
    keepCleanup(known.key, known.cleanup)
  }

  /** Stops what any command of a stopped component has left behind. Rejects if a process may still run. */
  async sweep(dn: string): Promise<void> {
    const known = this.#known.get(dn)
    const outcome = known === undefined ? 0 : await sweepProcesses(known.key)
    if (outcome !== 0) throw new Error(`${outcome}`)
    const { isUntracked, monitor, command } = known?.cleanup ?? {}
    if (isUntracked && monitor && !(await awaitStopped(monitor, command!.timeoutMs, runMonitor)))
      throw new Error(STILL_RUNNING)
  }

  stopped(dn: string): void {
    const known = this.#known.get(dn)
    if (known !== undefined) dropCleanup(known.key)
    this.#known.delete(dn)
  }

  /**
   * Runs a cleanup, and rejects if the component may still be running. `kill` stops the processes even if the guard
   * hangs.
   */
  async run(name: string, isInOrder: boolean, kill: () => Promise<void> | undefined): Promise<void> {
    const known = this.#known.get(name)
    if (known === undefined) return kill()
    const { key, cleanup } = known
    if (known.needsProbe && cleanup.monitor !== undefined) {
      known.needsProbe = false
      if ((await runMonitor(cleanup.monitor)).verdict === 'stopped') return this.stopped(name)
    }
    const all = [...this.#known.values()]
      .map(each => each.cleanup)
      .filter(each => each === cleanup || (each.unit === cleanup.unit && !each.expires))
    const limitMs = all.reduce((sum, each) => sum + (each.command?.timeoutMs ?? 0), 0)
    const allMs = all.reduce((sum, each) => sum + (each.graceMs ?? 0), limitMs)
    const since = hostClock()
    const earliest = stopsBeforeKill(cleanup) ? since + limitMs : 0
    const running = runCleanup(key, isInOrder)
    if (stopsBeforeKill(cleanup) || (!cleanup.isStopCommand && cleanup.graceMs !== undefined)) {
      await awaitUntil(running, () => Math.max(earliest, Math.min(since + allMs, killDeadlineOf(key))))
    }
    await kill()
    const needsGuard = cleanup.command !== undefined || key === cleanup.file
    const outcome = await resultWithin((needsGuard ? allMs : 0) + KILL_MS, running)
    const isUnanswered = outcome === undefined || outcome === GUARD_ENDED
    if (isUnanswered ? needsGuard : outcome !== 0) {
      const reason = `${outcome ?? 'the guard does not respond'}`
      if (isUnanswered || cleanup.untrustedMonitor === undefined) throw new Error(reason)
      this.#copies()?.watch(cleanup, reason)
    } else this.#copies()?.forget(cleanup.component)
    if (this.#known.get(name) === known) this.stopped(name)
  }

  describeFailure(name: string, reason: string): CleanupFailure {
    const { component = name, file } = this.#known.get(name)?.cleanup ?? {}
    const advice = file === undefined ? '' : `. If you have stopped it by hand, delete ${findRecordFile(file) ?? file}`
    return {
      component,
      reason,
      line: `the cleanup of ${component} has failed, so it may still be running: ${reason}${advice}`,
    }
  }

  #leftovers(): readonly Leftover[] | undefined {
    const folder = this.#folder()
    try {
      return readLeftovers(folder, this.#prefix, this.warn)
    } catch (error) {
      this.warn(`it waits, because a component of an earlier agent may be running: ${(error as Error).message}`)
      return undefined
    }
  }

  #folder(): string {
    try {
      return openRunFolder()
    } catch (error) {
      const advice = 'Set COROSYNC_AMF_RUN_DIR to a private directory'
      this.warn(`it keeps its run records in a fallback directory: ${(error as Error).message}. ${advice}`)
      return runFolder()
    }
  }
}

/** The success of `true` is no more evidence of a copy than a missing monitor is. */
function isPlaceholder({ path }: MonitorCommand): boolean {
  return basename(path) === 'true'
}

/** "Not installed" counts as stopped only in a probe: a package can be removed while its server runs. */
function monitorAfterStop(dn: string, component: Component): MonitorCommand | undefined {
  const monitor = statusMonitorOf(dn, component)
  return monitor && builtInMonitor(component) ? { ...monitor, stoppedCodes: [OCF_NOT_RUNNING] } : monitor
}

function createOcfFolder({ environment }: Component): void {
  try {
    if ('OCF_ROOT' in environment) mkdirSync(OCF_STATE_FOLDER, { recursive: true, mode: 0o755 })
  } catch {
    // A resource agent that needs the directory reports the error itself.
  }
}
