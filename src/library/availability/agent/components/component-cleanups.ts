// Tells the guard how to stop each component that an agent starts, and takes over what an earlier agent has left on the
// host. In: starts, stops and failures of components. Out: cleanups for the guard, and why one has failed.

import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { builtInMonitor, OCF_NOT_RUNNING, OCF_REFUSALS } from '../../../../engine/config/amf/component-types.js'
import type { Component, ComponentCommand } from '../../../../engine/config/amf/model.js'
import { isCopy, REPORTED_COPY } from '../../manager/copies/run-state.js'
import { COPY_REMEDY } from '../../manager/explanations/run-state-lines.js'
import { cleanupCommandName, unitDnOf } from '../../manager/model/catalog.js'
import type { Observation } from '../../manager/state.js'
import {
  type Cleanup,
  type CleanupReport,
  type LaunchedCommand,
  type MonitorCommand,
  type StopVerdict,
  stopsBeforeKill,
} from '../guard/guard-messages.js'
import { guardOf } from '../guard/process-guard.js'
import { findRecordFile, runFolder } from '../guard/record-files.js'
import { type Leftover, openRunFolder, readLeftovers, recordPrefixOf } from '../guard/run-records.js'
import { awaitUntil } from '../guard/stop-deadlines.js'
import type { Host } from '../host/host.js'
import { resultWithin } from '../processes/long-timer.js'
import { readProcess, signalGroup } from '../processes/process-table.js'
import { commandOf, graceMsOf, guardKeyOf, KILL_MS, runMonitor, statusMonitorOf } from './component-commands.js'
import { factsOf, judge, judgeWithoutMonitor, type StopFacts } from './evidence.js'
import type { Findings } from './findings.js'
import { type CommandEnd, confirmStop, unconfirmedText } from './monitor-results.js'

interface KnownCleanup {
  readonly key: string
  cleanup: Cleanup
  /** True for a leftover component without processes. Its monitor decides whether there is anything to stop. */
  needsProbe?: boolean
  /** True if the component was known to be stopped when this agent started it. */
  readonly wasStopped?: boolean
  /** The verdict of its last cleanup. With one, all its tracked processes have exited. */
  verdict?: StopVerdict | undefined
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
const CLEANED_UP: Observation = { state: 'stopped', evidence: 'its cleanup has succeeded' }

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
  /** By component: the `refusalCode` from its probe. */
  readonly #refusals = new Map<string, number | undefined>()
  /** The file name prefix of this node's run records. */
  #prefix = ''
  /** The directory and the prefix with which the last `adopt` has looked for run records. */
  recordPath = ''
  /** By component: the start command whose last successful run has left processes. */
  readonly #trackedStarts = new Map<string, ComponentCommand | undefined>()
  readonly #findings: Pick<Findings, 'of' | 'set'> | undefined

  constructor(host: Host, warn: (line: string) => void, findings?: Pick<Findings, 'of' | 'set'>) {
    this.#host = host
    this.#findings = findings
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
    return [...this.#known.values()].flatMap(({ cleanup }) =>
      cleanup.state === 'unknown' || cleanup.isPossibleCopy ? [] : cleanup.component,
    )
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
      this.#known.set(cleanup.file, { key: cleanup.file, cleanup, needsProbe: groups.length === 0 && !isOwn })
      if (isOwn) continue
      this.warn(`cleaning up ${cleanup.component}, which an earlier agent left behind`)
      guardOf(this.#host).keepCleanup(cleanup.file, cleanup, groups)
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

  /** Notes the outcome of a probe. Returns true if a resource agent has refused it. */
  probed(dn: string, component: Component, outcome: CommandEnd['outcome']): boolean {
    const refusal = builtInMonitor(component) && OCF_REFUSALS.find(code => code === outcome)
    this.#refusals.set(dn, refusal)
    return refusal !== undefined
  }

  /** Registers the cleanup of a copy. */
  found(dn: string, component: Component, how: Pick<Cleanup, 'state' | 'isPossibleCopy'>): void {
    this.#keep(dn, component, { isStopCommand: true, ...how })
  }

  /** Has the guard mark the component's run record as held, and forgets the cleanup. */
  async hold(dn: string, launched: LaunchedCommand): Promise<void> {
    const known = this.#known.get(dn)
    if (known !== undefined) await guardOf(this.#host).holdCleanup(known.key, launched)
    this.#known.delete(dn)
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
  resume({ cleanup, groups }: Leftover, component: Component): { readonly isReplaced: boolean } {
    const { component: dn, isStopCommand, state, held, hadProcesses } = cleanup
    this.#known.set(dn, { key: guardKeyOf(dn, component), cleanup })
    // rule: evidence-maintenance-voids-processes
    const isTracked = false
    this.#keep(dn, component, { isStopCommand, state, isTracked }, groups)
    const areGone = hadProcesses === true && groups.every(({ pid }) => pid !== held?.pid)
    return { isReplaced: areGone && component.monitor !== undefined }
  }

  /** Makes a held component an ordinary leftover. */
  abandon({ cleanup: { held: _, isTracked: __, ...rest }, groups }: Leftover): void {
    const cleanup = { ...rest, isAbandoned: true } as const
    this.warn(`cleaning up ${cleanup.component}, for which maintenance mode has ended without this node`)
    this.#known.set(cleanup.file, { key: cleanup.file, cleanup, needsProbe: groups.length === 0 })
    guardOf(this.#host).keepCleanup(cleanup.file, cleanup, groups)
  }

  /** Registers the component's cleanup. Call this before the start command runs. */
  starting(dn: string, component: Component): void {
    createOcfFolder(this.#host, component)
    // Beside a possible copy, the exit of the new processes proves nothing until the start has succeeded.
    const wasStopped = !this.has(dn) && !isCopy(this.#findings?.of(dn))
    const hasNotRun = wasStopped || this.#known.get(dn)?.cleanup.hasNotRun === true
    // Cleanups run in the reverse order of their registration, so a restart in place must register again.
    if (this.#known.get(dn)?.verdict !== undefined) this.#drop(dn)
    const { instantiate, terminate } = component.commands
    const leavesProcesses = terminate === undefined || isDeepStrictEqual(this.#trackedStarts.get(dn), instantiate)
    const isStopCommand = cleanupCommandName(component) === 'terminate'
    this.#keep(
      dn,
      component,
      { isStopCommand, state: 'starting', isTracked: wasStopped && leavesProcesses, hasNotRun },
      [],
      wasStopped,
    )
    this.#findings?.set(dn, undefined)
  }

  /** Call this when the start command has exited. `pid` is its process id. */
  launched(dn: string, pid: number | undefined, hasSucceeded: boolean): void {
    const known = this.#known.get(dn)
    if (
      known?.wasStopped &&
      known.cleanup.state === 'starting' &&
      !known.cleanup.isTracked &&
      guardOf(this.#host).hasProcesses(pid)
    )
      this.#change(known, { isTracked: true })
    // It may serve clients although its monitor never succeeds, so its stop command must precede any signal.
    if (hasSucceeded) this.move(dn, ['starting'], 'running')
  }

  started(dn: string, { commands }: Component, pid: number | undefined): void {
    const known = this.#known.get(dn)
    if (known === undefined || known.cleanup.state === 'unknown') return
    const isTracked = commands.terminate === undefined || guardOf(this.#host).hasProcesses(pid)
    this.#trackedStarts.set(dn, isTracked ? commands.instantiate : undefined)
    this.#change(known, { state: 'running', isTracked, hasNotRun: false })
  }

  #change(known: KnownCleanup, change: Partial<Cleanup>, isBeforeStart = false): void {
    known.cleanup = { ...known.cleanup, ...change }
    guardOf(this.#host).keepCleanup(known.key, known.cleanup, [], isBeforeStart)
  }

  /** Gives the guard the new timeouts and monitor of a component that may be running. */
  update(dn: string, component: Component): void {
    const name = cleanupCommandName(component)
    const command = name && commandOf(this.#host, dn, component, name)
    const monitor = monitorAfterStop(this.#host, dn, component)
    for (const known of this.#known.values()) {
      const { cleanup } = known
      // A leftover may be of an earlier model, whose stop command the new monitor knows nothing of.
      const isSame =
        cleanup.command?.path === command?.path && isDeepStrictEqual(cleanup.command?.arguments, command?.arguments)
      if (cleanup.component !== dn || (known !== this.#known.get(dn) && !isSame)) continue
      const graceMs = cleanup.graceMs && graceMsOf(component, 'instantiate', 'terminate')
      this.#change(known, { command, monitor, graceMs }, known.wasStopped && cleanup.state === 'starting')
    }
  }

  #keep(
    dn: string,
    component: Component,
    how: Pick<Cleanup, 'isStopCommand' | 'state' | 'isPossibleCopy' | 'isTracked' | 'hasNotRun'>,
    groups: Leftover['groups'] = [],
    wasStopped = false,
  ): void {
    const name = cleanupCommandName(component)
    const command = name && commandOf(this.#host, dn, component, name)
    const folder = this.#folder()
    // Pad the timestamp so that the record file names sort in the order in which the components started.
    const serial = `${this.#host.monotonicNs()}`.padStart(20, '0')
    const file =
      this.#known.get(dn)?.cleanup.file ?? join(folder, `${this.#prefix}${serial}-${this.#host.randomUUID()}.json`)
    const key = guardKeyOf(dn, component)
    const unit = guardKeyOf(unitDnOf(dn), component)
    const cleanup: Cleanup = {
      component: dn,
      unit,
      ...(component.address && { expires: true }),
      command,
      graceMs: graceMsOf(component, 'instantiate', 'terminate'),
      monitor: monitorAfterStop(this.#host, dn, component),
      refusalCode: this.#refusals.get(dn),
      ...how,
      file,
    }
    this.#known.set(dn, { key, cleanup, wasStopped })
    guardOf(this.#host).keepCleanup(key, cleanup, groups, wasStopped)
  }

  /** Sets the state of the component's cleanup to `to` if it is currently one of `from`. */
  move(dn: string, from: readonly Cleanup['state'][], to: Cleanup['state']): void {
    const known = this.#known.get(dn)
    if (known !== undefined && from.includes(known.cleanup.state)) this.#change(known, { state: to })
  }

  /** An administrator has stopped the component, so it counts as not started. */
  repaired(name: string): void {
    const known = this.#known.get(name)
    if (known?.cleanup.hasStopSucceeded && known.cleanup.monitor?.stoppedCodes)
      this.#change(known, { hasStopSucceeded: false })
    this.move(name, ['starting', 'running'], 'unknown')
  }

  /** Makes the next cleanup skip SIGTERM. */
  endGrace(dn: string): void {
    const known = this.#known.get(dn)
    if (known !== undefined) this.#change(known, { graceMs: undefined })
  }

  /**
   * Completes a planned stop: ends what any command has left behind, and resolves with the evidence. Rejects if the
   * component may still run.
   */
  async sweep(dn: string, stop: StopFacts['stop']): Promise<Observation | undefined> {
    const known = this.#known.get(dn)
    if (known === undefined) return undefined
    const outcome = await guardOf(this.#host).sweepProcesses(known.key)
    if (outcome !== 0) throw new Error(`${outcome}`)
    const { cleanup } = known
    const verdict = await confirmStop(
      this.#host,
      factsOf(cleanup, stop),
      this.#host.uptimeMs() + (cleanup.graceMs ?? 0),
      monitor => runMonitor(this.#host, monitor),
    )
    if (verdict.state !== 'stopped') throw new Error(unconfirmedText(verdict))
    return verdict
  }

  #drop(name: string): void {
    guardOf(this.#host).dropCleanup(this.#known.get(name)!.key)
    this.#known.delete(name)
  }

  stopped(name: string, observation: Observation = CLEANED_UP): void {
    const known = this.#known.get(name)
    if (known === undefined) return
    this.#drop(name)
    if (!this.has(known.cleanup.component)) this.#findings?.set(known.cleanup.component, observation)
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
      const observation = judge(factsOf(cleanup, 'none'), (await runMonitor(this.#host, cleanup.monitor)).outcome)
      if (observation.state === 'stopped') return this.stopped(name, observation)
    }
    const all = [...this.#known.values()]
      .map(each => each.cleanup)
      .filter(each => each === cleanup || (each.unit === cleanup.unit && !each.expires))
    const limitMs = all.reduce((sum, each) => sum + (each.command?.timeoutMs ?? 0), 0)
    const allMs = all.reduce((sum, each) => sum + (each.graceMs ?? 0), limitMs)
    const since = this.#host.uptimeMs()
    const earliest = stopsBeforeKill(cleanup) ? since + limitMs : 0
    let report: CleanupReport = {}
    const running = guardOf(this.#host).runCleanup(key, isInOrder, judged => {
      report = judged
    })
    this.stopping(name, running)
    if (stopsBeforeKill(cleanup) || cleanup.graceMs !== undefined) {
      await awaitUntil(this.#host, running, () =>
        Math.max(earliest, Math.min(since + allMs, guardOf(this.#host).killDeadlineOf(key))),
      )
    }
    const isLate = cleanup.graceMs !== undefined && guardOf(this.#host).hasProcessesOf(key)
    await kill()
    const monitorMs = all.reduce(
      (sum, each) => sum + (each.monitor ? each.monitor.timeoutMs + (each.graceMs ?? 0) : 0),
      0,
    )
    const needsMonitor = judgeWithoutMonitor(factsOf(cleanup, 'signalled')) === undefined
    const needsGuard = cleanup.command !== undefined || key === cleanup.file || needsMonitor
    const outcome = await resultWithin(this.#host, (needsGuard ? allMs + monitorMs : 0) + KILL_MS, running)
    const isUnanswered = outcome === undefined || report.isGuardLost === true
    const hasFailed = isUnanswered ? needsGuard : outcome !== 0
    const reason = `${outcome ?? 'the guard does not respond'}`
    const { component: dn, isPossibleCopy } = cleanup
    const finding = this.#findings?.of(dn)
    const { verdict, wasKilled } = report
    if (isLate || wasKilled)
      this.#log(`${dn} got SIGKILL: it had not exited within its stop_timeout, or before another node might take over`)
    known.verdict = verdict
    if (hasFailed && !isPossibleCopy) {
      if (isCopy(finding)) this.#findings!.set(dn, { ...finding!, isStuck: true })
      throw Object.assign(new Error(reason), {
        isInconclusive: verdict?.isInconclusive === true,
        hasNotRun: verdict?.hasNotRun === true,
      })
    }
    if (hasFailed) this.warn(`this node may have a copy of ${dn}, whose stop has failed: ${reason}. ${COPY_REMEDY}`)
    // The guard forgets a possible copy even if its stop fails, so only a verdict ends one.
    const isOver = !isPossibleCopy || verdict?.state === 'stopped'
    const copy = { ...(isCopy(finding) ? finding! : REPORTED_COPY), hasStopFailed: verdict?.hasStopFailed ?? hasFailed }
    if (this.#known.get(name) === known) this.stopped(name, isOver ? verdict : copy)
  }

  describeFailure(name: string, reason: string): CleanupFailure {
    const { component = name, file } = this.#known.get(name)?.cleanup ?? {}
    const advice =
      file === undefined ? '' : `. If you have stopped it by hand, delete ${findRecordFile(this.#host, file) ?? file}`
    return {
      component,
      reason,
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

/** The monitor that decides whether the component has stopped. Its `probe` must have its default filled in. */
export function evidenceMonitorOf(host: Host, dn: string, component: Component): MonitorCommand | undefined {
  const monitor = statusMonitorOf(host, dn, component)
  if (monitor === undefined) return undefined
  if (component.address !== undefined) return { ...monitor, kind: 'address' }
  if (builtInMonitor(component) !== undefined) return { ...monitor, kind: 'agent' }
  const { probe, monitorStoppedCodes: stoppedCodes } = component
  return { ...monitor, ...(stoppedCodes && { stoppedCodes }), kind: probe === false ? 'unprobed' : 'plain' }
}

/** "Not installed" counts as stopped only in a probe: a package can be removed while its server runs. */
function monitorAfterStop(host: Host, dn: string, component: Component): MonitorCommand | undefined {
  const monitor = evidenceMonitorOf(host, dn, component)
  return monitor?.kind === 'agent' ? { ...monitor, stoppedCodes: [OCF_NOT_RUNNING] } : monitor
}

export function createOcfFolder(host: Host, { environment }: Component): void {
  try {
    if ('OCF_ROOT' in environment) host.files.mkdirSync(OCF_STATE_FOLDER, { recursive: true, mode: 0o755 })
  } catch {
    // A resource agent that needs the directory reports the error itself.
  }
}
