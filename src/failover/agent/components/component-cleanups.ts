// Tells the guard how to stop each component that an agent starts, and takes over what an earlier agent has left on the
// host. In: starts, stops and failures of components. Out: cleanups for the guard, and why one has failed.

import { join } from 'node:path'
import type { Component } from '../../../engine/config/amf/model.js'
import { COPY_REMEDY } from '../../manager/explanations/run-state-lines.js'
import { unitDnOf } from '../../manager/model/catalog.js'
import type { CleanupDoubt } from '../../manager/state.js'
import {
  afterEvent,
  type Cleanup,
  type CleanupReport,
  type CleanupSettings,
  type LaunchedCommand,
  policyOf,
  stopsBeforeKill,
} from '../guard/guard-messages.js'
import { guardOf } from '../guard/process-guard.js'
import { findRecordFile, runFolder } from '../guard/record-files.js'
import { type Leftover, openRunFolder, readLeftovers, recordPrefixOf } from '../guard/run-records.js'
import { awaitUntil } from '../guard/stop-deadlines.js'
import type { Host } from '../host/host.js'
import { resultWithin } from '../processes/long-timer.js'
import { readProcess, signalGroup } from '../processes/process-table.js'
import {
  type ComponentEvent,
  type RestartRules,
  type StopMode,
  type Transition,
  UNPROBED,
} from '../state/component-state.js'
import { isUnstopped } from '../state/views.js'
import { cleanupSettingsOf, createOcfFolder, hasSameCommand } from './cleanup-settings.js'
import { guardKeyOf, KILL_MS, runMonitor } from './component-commands.js'
import { ComponentStates } from './component-states.js'
import { confirmStop, unconfirmedText } from './monitor-results.js'

interface KnownCleanup {
  readonly key: string
  readonly cleanup: CleanupSettings
}

export interface CleanupFailure {
  readonly component: string
  readonly reason: string
  readonly doubt?: CleanupDoubt | undefined
  /** The log message for this failure. */
  readonly line: string
}

const INTERRUPTED = 'its stop was interrupted by a cleanup'

export class ComponentCleanups {
  /** Logs each line once. */
  readonly warn: (line: string) => void
  readonly #host: Host
  readonly #log: (line: string) => void
  /** The stops in progress. */
  readonly #stops = new Set<{ readonly unitDn: string }>()
  readonly #warnings = new Set<string>()
  /** The cleanups, keyed by component name or by the record file of a leftover. */
  readonly #known = new Map<string, KnownCleanup>()
  readonly states = new ComponentStates()
  /** The file name prefix of this node's run records. */
  #prefix = ''
  /** The directory and the prefix with which the last `adopt` has looked for run records. */
  recordPath = ''

  constructor(host: Host, warn: (line: string) => void) {
    this.#host = host
    this.#log = warn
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
    return this.names.filter(name => isUnstopped(this.states.of(name))).map(name => this.componentOf(name))
  }

  /** The other nodes must wait this long for the guard's commands, even if a new model has shorter timeouts. */
  get stopMs(): number {
    const byUnit = new Map<string, number>()
    for (const {
      cleanup: { unit, command, expires },
    } of this.#known.values())
      if (!expires) byUnit.set(unit, (byUnit.get(unit) ?? 0) + (command?.timeoutMs ?? 0))
    return Math.max(0, ...byUnit.values())
  }

  isStopping(unitDn: string): boolean {
    return [...this.#stops].some(stop => stop.unitDn === unitDn)
  }

  /** Counts the component's unit as stopping until `work` has settled. */
  stopping(name: string, work: Promise<unknown>): void {
    const stop = { unitDn: unitDnOf(this.componentOf(name)) }
    this.#stops.add(stop)
    work.finally(() => this.#stops.delete(stop)).catch(() => {})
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
    this.#prefix = recordPrefixOf(scope)
    this.recordPath = join(this.#folder(), this.#prefix)
    const leftovers = this.#leftovers()
    if (leftovers === undefined) return false
    const files = new Set([...this.#known.values()].map(({ cleanup }) => cleanup.file))
    const others = leftovers.filter(({ cleanup }) => !files.has(cleanup.file) && cleanup.held === undefined)
    for (const { cleanup, groups, guard } of others) {
      // This process may have registered the cleanup before it knew its node name.
      const isOwn = guardOf(this.#host).hasCleanup(cleanup.file)
      if (guard !== undefined && !isOwn) continue
      this.#inherit(cleanup.file, cleanup, groups.length > 0 || isOwn)
      if (isOwn) continue
      this.warn(`cleaning up ${cleanup.component}, which an earlier agent left behind`)
      this.#register(cleanup.file, groups)
    }
    const busy = others.find(({ guard }) => guard !== undefined && guard !== guardOf(this.#host).pid())
    if (busy) this.warn(`waiting for process ${busy.guard}, which guards ${busy.cleanup.component} for another agent`)
    // A frozen guard would stop components whenever it is continued.
    if (busy && readProcess(this.#host, busy.guard!)?.isStopped) signalGroup(this.#host, busy.guard!, 'SIGKILL')
    return busy === undefined
  }

  /** True if the component has a cleanup, of this agent or of an earlier one. */
  has(dn: string): boolean {
    return this.namesOf(dn).some(name => this.#known.has(name))
  }

  /** Registers the cleanup of a copy. */
  found(dn: string, component: Component): void {
    this.#add(dn, component, { isStopCommand: true })
  }

  /** Has the guard mark the component's run record as held, and forgets the cleanup. */
  async hold(dn: string, launched: LaunchedCommand): Promise<void> {
    const known = this.#known.get(dn)
    if (known !== undefined) await guardOf(this.#host).holdCleanup(known.key, launched)
    this.#known.delete(dn)
    this.states.set(dn, UNPROBED)
  }

  /** The records of the components in maintenance mode, in the order of their starts. Throws if they are unreadable. */
  heldRecords(): readonly Leftover[] {
    const leftovers = this.#leftovers()
    if (leftovers === undefined) throw new Error('the run records cannot be read')
    const files = [...this.#known.values()].map(({ cleanup }) => cleanup.file)
    return leftovers.filter(({ cleanup }) => cleanup.held !== undefined && !files.includes(cleanup.file))
  }

  /**
   * Registers the cleanup of a held component again, with the commands of this release. `isReplaced`: the processes of
   * its start are gone, so the guard could not kill whatever its monitor finds.
   */
  resume(record: Leftover, component: Component): { readonly isReplaced: boolean } {
    const { component: dn, isStopCommand, state, file } = record.cleanup
    this.states.set(dn, state)
    const { effect } = this.states.apply(
      dn,
      resumption(record, { isRetried: true }),
      policyOf(cleanupSettingsOf(this.#host, dn, component)),
    )
    this.#add(dn, component, { isStopCommand, file }, record.groups)
    return { isReplaced: effect?.do === 'replace' }
  }

  /** Makes a held component an ordinary leftover. */
  abandon(record: Leftover): void {
    const { held: _, ...cleanup } = record.cleanup
    this.warn(`cleaning up ${cleanup.component}, for which maintenance mode has ended without this node`)
    this.#inherit(
      cleanup.file,
      afterEvent({ ...cleanup, isAbandoned: true }, resumption(record, { cannotRestart: true })),
      record.groups.length > 0,
    )
    this.#register(cleanup.file, record.groups)
  }

  #inherit(file: string, { state, ...cleanup }: Cleanup, hasProcesses: boolean): void {
    this.#known.set(file, { key: file, cleanup })
    this.states.set(file, state)
    this.states.apply(file, { on: 'inherited', hasProcesses }, policyOf(cleanup))
  }

  /** Registers the component's cleanup. Call this before the start command runs. */
  starting(dn: string, component: Component, leavesProcesses: boolean): void {
    createOcfFolder(this.#host, component)
    const settings = cleanupSettingsOf(this.#host, dn, component)
    const [earlier = dn, another] = this.names.filter(name => this.componentOf(name) === dn)
    // The new record replaces that of an earlier agent, so its commands must be able to stop the same workload.
    if (another !== undefined || (earlier !== dn && !hasSameCommand(this.#known.get(earlier)!.cleanup, settings)))
      throw new Error('it was not started, because it may still be running with other commands')
    this.states.set(dn, this.states.of(earlier))
    this.states.apply(dn, { on: 'start', leavesProcesses }, policyOf(settings))
    this.#add(dn, component)
    if (earlier !== dn) this.#drop(earlier)
    // Only the guard knows whether it spawns the command.
    this.states.apply(dn, { on: 'spawned' }, policyOf(settings))
  }

  /** Applies an event to a component that has a cleanup, here and in the guard. */
  apply(name: string, event: ComponentEvent): Transition {
    const known = this.#known.get(name)
    const state = this.states.of(name)
    if (known === undefined) return { state }
    const transition = this.states.apply(name, event, policyOf(known.cleanup))
    if (!('run' in transition.state)) this.#drop(name)
    else if (this.states.of(name) !== state) guardOf(this.#host).stepCleanup(known.key, event)
    return transition
  }

  /** Gives the guard the new timeouts and monitor of a component that may be running. */
  update(dn: string, component: Component): void {
    const settings = cleanupSettingsOf(this.#host, dn, component)
    const { command, monitor, graceMs } = settings
    for (const [name, { cleanup }] of this.#known) {
      if (name === dn || (cleanup.component === dn && hasSameCommand(cleanup, settings)))
        this.#change(name, { command, monitor, graceMs: cleanup.graceMs && graceMs })
    }
  }

  /** Makes the next cleanup skip SIGTERM. */
  endGrace(dn: string): void {
    this.#change(dn, { graceMs: undefined })
  }

  #change(name: string, change: Partial<CleanupSettings>): void {
    const known = this.#known.get(name)
    if (known === undefined) return
    this.#known.set(name, { ...known, cleanup: { ...known.cleanup, ...change } })
    this.#register(name)
  }

  #add(dn: string, component: Component, fixed: Partial<CleanupSettings> = {}, groups: Leftover['groups'] = []): void {
    // Pad the timestamp so that the record file names sort in the order in which the components started.
    const serial = `${this.#host.monotonicNs()}`.padStart(20, '0')
    const file = fixed.file ?? join(this.#folder(), `${this.#prefix}${serial}-${this.#host.randomUUID()}.json`)
    const cleanup = { ...cleanupSettingsOf(this.#host, dn, component), ...fixed, file }
    this.#known.delete(dn)
    this.#known.set(dn, { key: guardKeyOf(dn, component), cleanup })
    this.#register(dn, groups)
  }

  #register(name: string, groups: Leftover['groups'] = []): void {
    const { key, cleanup } = this.#known.get(name)!
    guardOf(this.#host).keepCleanup(key, { ...cleanup, state: this.states.of(name) }, groups)
  }

  /** The result of the last leftover becomes the state of its component. */
  #drop(name: string): void {
    const { key, cleanup } = this.#known.get(name)!
    guardOf(this.#host).dropCleanup(key)
    this.#known.delete(name)
    const state = this.states.of(name)
    const isLast = !this.has(cleanup.component)
    if (name !== cleanup.component || !isLast) this.states.set(name, UNPROBED)
    if (isLast) this.states.set(cleanup.component, state)
  }

  /** A planned stop. `terminate` runs the stop command, or sends SIGTERM. Rejects if the component may still run. */
  async stop(dn: string, hasCommand: boolean, terminate: () => Promise<void>): Promise<void> {
    const known = this.#known.get(dn)
    if (known === undefined) return terminate()
    const host = this.#host
    // If a cleanup takes over, only its result says whether the component has stopped.
    const isCurrent = (): boolean => {
      const state = this.states.of(dn)
      return state.is === 'stopping' && state.mode === 'planned' && this.#isKnown(dn, known)
    }
    const apply = (event: ComponentEvent): Transition =>
      isCurrent() ? this.apply(dn, event) : { state: this.states.of(dn) }
    if (this.apply(dn, { on: 'stop', mode: 'planned' }).effect?.do === 'check') {
      const { outcome } = await runMonitor(host, known.cleanup.monitor!)
      if (!isCurrent()) throw new Error(INTERRUPTED)
      apply({ on: 'checked', isHealthy: outcome === 0, hasProcesses: false })
    }
    await terminate().catch(error => {
      // A program without a stop command has already had SIGTERM, and its time.
      if (isCurrent() && !hasCommand) this.endGrace(dn)
      apply({ on: 'stop ended', result: 'failed' })
      throw error
    })
    const survivor = isCurrent() ? await guardOf(host).sweepProcesses(known.key) : 0
    const ended = apply({
      on: 'stop ended',
      result: survivor !== 0 ? 'survived' : hasCommand ? 'succeeded' : 'signalled',
    })
    if (survivor !== 0) throw new Error(`${survivor}`)
    const { monitor, graceMs = 0 } = (this.#known.get(dn) ?? known).cleanup
    const deadline = host.uptimeMs() + graceMs
    const { effect } = await confirmStop(host, ended, { monitor, deadline, apply, run: each => runMonitor(host, each) })
    if (effect?.do === 'fail') throw new Error(unconfirmedText(effect.evidence))
    if (this.has(dn)) throw new Error(INTERRUPTED)
  }

  /** False once the cleanup has been dropped, or replaced by that of a new start. */
  #isKnown(name: string, { cleanup }: KnownCleanup): boolean {
    return this.#known.get(name)?.cleanup.file === cleanup.file
  }

  /**
   * Runs a cleanup, and rejects with its `doubt` if the component may still be running. `kill` stops the processes
   * even if the guard hangs.
   */
  async run(
    name: string,
    isInOrder: boolean,
    kill: () => Promise<void> | undefined,
    mode: StopMode = 'cleanup',
  ): Promise<void> {
    const known = this.#known.get(name)
    if (known === undefined) {
      this.states.apply(name, { on: 'stop', mode }, { monitor: undefined, command: 'none' })
      return kill()
    }
    const { key, cleanup } = known
    const { component: dn, monitor } = cleanup
    if (this.states.of(name).is === 'leftover' && monitor !== undefined) {
      const { outcome } = await runMonitor(this.#host, monitor)
      if (!('run' in this.apply(name, { on: 'monitored', outcome, isLate: true }).state)) return
    }
    const { state } = this.states.apply(name, { on: 'stop', mode }, policyOf(cleanup))
    const unit = [...this.#known].flatMap(([other, { cleanup: each }]) =>
      other === name || (each.unit === cleanup.unit && !each.expires) ? each : [],
    )
    const report: CleanupReport = {}
    const running = guardOf(this.#host)
      .runCleanup(key, isInOrder, judged => Object.assign(report, judged), mode)
      .then(outcome => ({ ...report, outcome }))
    this.stopping(name, running)
    const {
      outcome,
      wasKilled,
      state: judged,
    } = await awaitCleanup(this.#host, key, { ...cleanup, state }, unit, running, kill)
    if (wasKilled)
      this.#log(`${dn} got SIGKILL: it had not exited within its stop_timeout, or before another node might take over`)
    const after =
      judged ??
      afterEvent({ ...cleanup, state }, { on: 'stop ended', result: outcome === 0 ? 'cleared' : 'survived' }).state
    if (this.#isKnown(name, known)) {
      this.states.set(name, after)
      if (after.is !== 'doubt') this.#drop(name)
    }
    if (after.is === 'doubt') throw Object.assign(new Error(`${outcome}`), { doubt: after.cause })
    if (outcome !== 0)
      this.warn(`this node may have a copy of ${dn}, whose stop has failed: ${outcome}. ${COPY_REMEDY}`)
  }

  describeFailure(name: string, reason: string): CleanupFailure {
    const { component = name, file } = this.#known.get(name)?.cleanup ?? {}
    const advice =
      file === undefined ? '' : `. If you have stopped it by hand, delete ${findRecordFile(this.#host, file) ?? file}`
    const state = this.states.of(name)
    return {
      component,
      reason,
      doubt: state.is === 'doubt' ? state.cause : undefined,
      line: `the cleanup of ${component} has failed, so it may still be running: ${reason}${advice}`,
    }
  }

  #leftovers(): readonly Leftover[] | undefined {
    const folder = this.#folder()
    try {
      return readLeftovers(this.#host, folder, this.#prefix, this.warn)
    } catch (error) {
      this.warn(`waiting, because a component of an earlier agent may be running: ${(error as Error).message}`)
      return undefined
    }
  }

  #folder(): string {
    try {
      return openRunFolder(this.#host)
    } catch (error) {
      const advice = 'Set COROSYNC_AMF_RUN_DIR to a private directory'
      this.warn(`storing run records in a fallback directory: ${(error as Error).message}. ${advice}`)
      return runFolder(this.#host)
    }
  }
}

function resumption({ cleanup: { held }, groups }: Leftover, rules: RestartRules): ComponentEvent {
  return { on: 'resume', hasProcesses: groups.some(({ pid }) => pid === held?.pid), ...rules }
}

// Waits for a cleanup that the guard runs, and kills the processes in time even if the guard hangs. In: the cleanup,
// and the others of its unit, which may run first. Out: the guard's report, or the failure if there is none.

interface CleanupAnswer extends CleanupReport {
  readonly outcome: number | string
}

/** `unit`: the cleanups whose commands count, including this one. The outcome is 0, or the reason for the failure. */
async function awaitCleanup(
  host: Host,
  key: string,
  cleanup: Cleanup,
  unit: readonly CleanupSettings[],
  running: Promise<CleanupAnswer>,
  kill: () => Promise<void> | undefined,
): Promise<CleanupAnswer> {
  const guard = guardOf(host)
  const sumOf = (msOf: (each: CleanupSettings) => number | undefined): number =>
    unit.reduce((sum, each) => sum + (msOf(each) ?? 0), 0)
  const commandMs = sumOf(({ command }) => command?.timeoutMs)
  const stopMs = commandMs + sumOf(({ graceMs }) => graceMs)
  // A monitor may run before the stop, and is repeated after it.
  const monitorMs = sumOf(({ monitor, graceMs = 0 }) => monitor && 2 * monitor.timeoutMs + graceMs)
  const since = host.uptimeMs()
  const earliest = stopsBeforeKill(cleanup) ? since + commandMs : 0
  if (stopsBeforeKill(cleanup) || cleanup.graceMs !== undefined)
    await awaitUntil(host, running, () => Math.max(earliest, Math.min(since + stopMs, guard.killDeadlineOf(key))))
  const isLate = cleanup.graceMs !== undefined && guard.hasProcessesOf(key)
  await kill()
  const needsMonitor = cleanup.monitor !== undefined && cleanup.monitor.kind !== 'unprobed'
  const needsGuard = cleanup.command !== undefined || key === cleanup.file || needsMonitor
  const result = await resultWithin(host, (needsGuard ? stopMs + monitorMs : 0) + KILL_MS, running)
  if (result !== undefined && !result.isGuardLost) return { ...result, wasKilled: isLate || result.wasKilled === true }
  return { outcome: needsGuard ? (result?.outcome ?? 'the guard does not respond') : 0, wasKilled: isLate }
}
