// Looks for copies: components that run on this host although the manager has not started them. In: requests for a
// probe, and the manager's state, from which periodic probes are due. Out: findings, and cleanups of the copies.

import { isDeepStrictEqual } from 'node:util'
import type { Component } from '../../../../engine/config/amf/model.js'
import type { ManagerContext } from '../../manager/context.js'
import { awaitsStoppedCode, hasProbe, peersOf } from '../../manager/copies/probe-rounds.js'
import { FOREIGN_ADDRESS, isCopy } from '../../manager/copies/run-state.js'
import { backoffMs } from '../../manager/fencing.js'
import { AmfManager } from '../../manager/manager.js'
import type { CatalogComponent, CatalogUnit } from '../../manager/model/catalog.js'
import type { Observation } from '../../manager/state.js'
import type { MonitorCommand } from '../guard/guard-messages.js'
import type { Host } from '../host/host.js'
import { startLongTimer } from '../processes/long-timer.js'
import { type ComponentCleanups, createOcfFolder, evidenceMonitorOf } from './component-cleanups.js'
import { runMonitor } from './component-commands.js'
import { isMissing, isPlainMonitor, judge } from './evidence.js'
import type { Findings } from './findings.js'
import type { CommandEnd, MonitorResult } from './monitor-results.js'
import type { ManagerAccess } from './node-components.js'

/** The interval while a copy is known. It is short, because a takeover may wait for the result. */
const COPY_INTERVAL_MS = 1000
/** A copy that is busy fails its monitor too, so only this many failures in a row end it. */
const STOPPED_RESULTS = 3

export interface ProbeHost {
  readonly access: ManagerAccess
  readonly cleanups: ComponentCleanups
  readonly findings: Findings
  /** The component as this agent runs it. */
  runnable(component: CatalogComponent): Component
  endAll(names: readonly string[]): Promise<unknown>
}

/** Before a leave, as between requests, only a monitor's success ends the state "stopped". */
type Occasion = 'request' | 'leave' | 'period'

interface ProbeState {
  /** The configuration of the last requested probe. */
  probed?: Component | undefined
  /** Identifies the latest probe. The result of an earlier periodic one is discarded. */
  number: number
  /** When the last probe has finished. */
  endedAt: number
  /** The monitor last succeeded while the component ran on another node, which it may have reached. */
  mayBeRemote: boolean
  /** The attempts to stop the current copy, and when the next one is due. */
  stops: number
  stopAt: number
}

interface FoundCopy {
  readonly component: Component
  readonly end: MonitorResult
  readonly isPlain: boolean
  readonly isNew: boolean
  /** False if nothing shows that it has ever run here. */
  readonly hasRun: boolean
  /** During the probe, another node has run it, or could have started it. */
  readonly mayBeActiveElsewhere: boolean
}

export class ComponentProbes {
  readonly #host: Host
  readonly #nodeDn: string
  readonly #node: ProbeHost
  /** By component. */
  readonly #states = new Map<string, ProbeState>()
  /** The copies that are known to have run on this host. A failing monitor alone does not end them. */
  readonly #adopted = new Set<string>()
  /** The units whose periodic probe is running. */
  readonly #busy = new Set<string>()
  #requests = 0
  #timer: ReturnType<typeof startLongTimer> | undefined

  constructor(host: Host, nodeDn: string, node: ProbeHost) {
    this.#host = host
    this.#nodeDn = nodeDn
    this.#node = node
  }

  get #context(): ManagerContext | undefined {
    return AmfManager.contextOf(this.#node.access.manager)
  }

  /** True while a requested probe is running. */
  get isProbing(): boolean {
    return this.#requests > 0
  }

  /** Discards a running probe of the component, and includes it in the next request. */
  forget(dn: string): void {
    this.#states.delete(dn)
  }

  /** An administrator has stopped the copy by hand. */
  repaired(dn: string): void {
    this.#adopted.delete(dn)
    this.#stateOf(dn).mayBeRemote = false
  }

  /** Includes all components in the next request. The findings on addresses, which no periodic probe renews, end. */
  expire(): void {
    for (const state of this.#states.values()) state.probed = undefined
    for (const { dn, component } of this.#context?.catalog.components.values() ?? [])
      if (component.address !== undefined) this.#node.findings.set(dn, undefined)
  }

  /** Probes the components that are new, changed or awaited. Resolves with those that need a cleanup. */
  async probe(units?: readonly CatalogUnit[], occasion: 'request' | 'leave' = 'request'): Promise<readonly string[]> {
    const context = this.#context
    if (context === undefined) return []
    const isDue = (each: CatalogComponent): boolean =>
      context.copies.of(each)?.isProbeDue || !isDeepStrictEqual(each.component, this.#stateOf(each.dn).probed)
    const leased = units ?? context.unitsOn(this.#nodeDn).filter(unit => !context.isHeld(unit))
    this.#requests++
    const found = Promise.all(leased.map(unit => this.#probeUnit(context, unit, isDue, occasion)))
    return (await found.finally(() => this.#requests--)).flat()
  }

  /** Starts the periodic probes that are due. Call this after each change of the manager's state. */
  review(): void {
    this.#timer?.cancel()
    const context = this.#context
    if (context === undefined) return
    this.#dropObsolete(context)
    if (!this.#node.access.mayReport) return
    let nextAt = Number.POSITIVE_INFINITY
    for (const unit of context.managedUnitsOn(this.#nodeDn)) {
      if (this.#busy.has(unit.dn)) continue
      const dueAt = Math.min(...unit.components.map(each => this.#dueAt(context, each)))
      if (dueAt <= this.#host.uptimeMs() && !this.isProbing) this.#probePeriodically(context, unit)
      else nextAt = Math.min(nextAt, dueAt)
    }
    const waitMs = this.isProbing ? COPY_INTERVAL_MS : Math.max(1, nextAt - this.#host.uptimeMs())
    if (Number.isFinite(nextAt)) this.#timer = startLongTimer(this.#host, waitMs, () => this.review())
  }

  close(): void {
    this.#timer?.cancel()
    this.#states.clear()
  }

  #dropObsolete({ catalog }: ManagerContext): void {
    for (const dn of this.#states.keys()) {
      const each = catalog.components.get(dn)
      if (each !== undefined && (each.component.address !== undefined || hasProbe(catalog, each))) continue
      this.#states.delete(dn)
      this.#node.findings.set(dn, undefined)
    }
  }

  #stateOf(dn: string): ProbeState {
    const state = this.#states.get(dn) ?? {
      number: 0,
      endedAt: this.#host.uptimeMs(),
      mayBeRemote: false,
      stops: 0,
      stopAt: 0,
    }
    this.#states.set(dn, state)
    return state
  }

  #dueAt(context: ManagerContext, each: CatalogComponent): number {
    const { cleanups, findings } = this.#node
    const { dn, component, unitDn } = each
    if (!context.isIdle(each) || cleanups.has(dn) || !hasProbe(context.catalog, each)) return Number.POSITIVE_INFINITY
    const { endedAt, mayBeRemote } = this.#stateOf(dn)
    const { intervalMs } = component.monitor!
    if (isCopy(findings.of(dn))) {
      if (runsElsewhere(context, dn)) return endedAt + Math.max(intervalMs, COPY_INTERVAL_MS)
      return mayBeRemote ? 0 : endedAt + COPY_INTERVAL_MS
    }
    const isExclusive = context.groupOf(unitDn).group.redundancy !== 'nwayactive'
    return isExclusive && context.has('runStates') ? endedAt + intervalMs : Number.POSITIVE_INFINITY
  }

  async #probePeriodically(context: ManagerContext, unit: CatalogUnit): Promise<void> {
    const { findings } = this.#node
    // The components of a copy are found together, so that they stop in order.
    const isDue = (each: CatalogComponent): boolean => {
      const hasCopy = unit.components.some(({ dn }) => isCopy(findings.of(dn)))
      return !this.isProbing && this.#dueAt(context, each) <= (hasCopy ? Number.MAX_VALUE : this.#host.uptimeMs())
    }
    this.#busy.add(unit.dn)
    await this.#node.endAll(await this.#probeUnit(context, unit, isDue, 'period'))
    this.#busy.delete(unit.dn)
    findings.report()
    this.review()
  }

  /** Probes in the order of the model, so that the cleanups run in the reverse of that order. */
  async #probeUnit(
    { catalog }: ManagerContext,
    { components }: CatalogUnit,
    isDue: (each: CatalogComponent) => boolean,
    occasion: Occasion,
  ): Promise<readonly string[]> {
    const { cleanups, findings } = this.#node
    const found: string[] = []
    let hasGap = false
    for (const each of components) {
      if (each.component.address === undefined && !hasProbe(catalog, each)) continue
      const copy = !cleanups.has(each.dn) && isDue(each) ? await this.#observe(each, occasion) : undefined
      if (copy !== undefined && this.#registerCleanup(each, copy, occasion === 'period', hasGap)) found.push(each.dn)
      hasGap ||= findings.of(each.dn)?.state === 'stopped'
    }
    // The manager may have started a component meanwhile.
    return found.filter(dn => isCopy(findings.of(dn)))
  }

  /** Runs the monitor, and records the finding. Resolves with undefined unless there is a copy to stop. */
  async #observe(each: CatalogComponent, occasion: Occasion): Promise<FoundCopy | undefined> {
    const isPeriodic = occasion === 'period'
    const { cleanups, findings } = this.#node
    const { dn } = each
    const state = this.#stateOf(dn)
    const number = ++state.number
    if (!isPeriodic) state.probed = each.component
    const component = this.#node.runnable(each)
    const monitor = evidenceMonitorOf(this.#host, dn, component)!
    const ranElsewhere = runsElsewhere(this.#context, dn)
    const wasBlocking = this.#isBlocking(dn)
    const wasShared = this.#isShared(each)
    const wasCopy = this.#recallCopy(dn, monitor)
    const hasEndedRemotely = state.mayBeRemote && !ranElsewhere
    createOcfFolder(this.#host, component)
    const end = await this.#runMonitor(dn, monitor, wasCopy && !hasEndedRemotely ? STOPPED_RESULTS : 1)
    state.endedAt = this.#host.uptimeMs()
    if (this.#states.get(dn) !== state || (isPeriodic && state.number !== number) || cleanups.has(dn)) return undefined
    const hasSucceeded = state.mayBeRemote || (findings.of(dn) ?? this.#context?.copies.of(each))?.state === 'running'
    // A monitor that has only reached the active node does not disappear when that node stops.
    if (wasCopy && hasSucceeded && isMissing(end.outcome)) this.#adopted.add(dn)
    const mayHaveMoved = this.#context !== undefined && awaitsStoppedCode(this.#context, each)
    // rule: evidence-maintenance-needs-stopped-code
    if (mayHaveMoved && !isMissing(end.outcome)) this.#adopted.add(dn)
    const observation = this.#judge(dn, monitor, end)
    const isRunning = observation.state === 'running'
    if (component.address !== undefined) {
      // An address without a run record is not ours to remove.
      findings.set(dn, isRunning ? FOREIGN_ADDRESS : isCopy(observation) ? undefined : observation)
      return undefined
    }
    // rule: leave-probe-needs-success
    const isRoutine = isPeriodic || (occasion === 'leave' && !this.#context?.copies.of(each)?.isProbeDue)
    // rule: periodic-probe-needs-success
    if (isRoutine && !wasCopy && (!isRunning || wasShared || this.#isShared(each))) return undefined
    const isBesideActive = ranElsewhere || runsElsewhere(this.#context, dn)
    state.mayBeRemote = isBesideActive && isCopy(observation) && (isRunning || state.mayBeRemote)
    if (isRunning && (!isBesideActive || monitor.stoppedCodes !== undefined)) this.#adopted.add(dn)
    if (!wasCopy) Object.assign(state, { stops: 0, stopAt: 0 })
    const isRefusal = cleanups.probed(dn, component, end.outcome)
    findings.set(dn, observation)
    if (!isCopy(observation)) return undefined
    const isPlain = isPlainMonitor(monitor)
    const hasRun = isRunning || this.#isAdopted(dn) || !(isPlain || isRefusal || isMissing(end.outcome))
    return { component, end, isPlain, isNew: !wasCopy, hasRun, mayBeActiveElsewhere: isBesideActive || !wasBlocking }
  }

  /** True if this agent, or an earlier one since the boot, has found a copy. */
  #recallCopy(dn: string, { stoppedCodes }: MonitorCommand): boolean {
    const own = this.#node.findings.of(dn)
    const isInherited =
      own === undefined &&
      this.#isBlocking(dn) &&
      this.#context!.state.nodes.get(this.#nodeDn)?.bootId === this.#host.bootId
    if (isInherited && (!runsElsewhere(this.#context, dn) || stoppedCodes !== undefined)) this.#adopted.add(dn)
    else if (!isCopy(own)) this.#adopted.delete(dn)
    return isInherited || isCopy(own)
  }

  /** Below level 6, `repair` could not end such a copy. */
  #isAdopted(dn: string): boolean {
    // After a failed stop, only the stop of the active node can explain why the monitor no longer succeeds.
    const isUnexplained =
      this.#node.findings.of(dn)?.hasStopFailed && this.#stateOf(dn).mayBeRemote && runsElsewhere(this.#context, dn)
    // rule: evidence-copy-counts-as-started
    return (this.#adopted.has(dn) || isUnexplained === true) && this.#context?.has('runStates') === true
  }

  #judge(dn: string, monitor: MonitorCommand, { outcome }: CommandEnd): Observation {
    return judge({ monitor, wasStarted: this.#isAdopted(dn), stop: 'none', isTracked: false }, outcome)
  }

  /** Repeats a monitor without stopped codes while it fails, up to `runs` runs in all. */
  async #runMonitor(dn: string, monitor: MonitorCommand, runs: number): Promise<MonitorResult> {
    const end = await runMonitor(this.#host, monitor)
    if (runs === 1 || monitor.stoppedCodes !== undefined || isCopy(this.#judge(dn, monitor, end))) return end
    await this.#host.pause(COPY_INTERVAL_MS)
    return this.#runMonitor(dn, monitor, runs - 1)
  }

  /** Returns false if the stop must wait. `hasGap`: an earlier component of the unit is stopped. */
  #registerCleanup({ dn, unitDn }: CatalogComponent, copy: FoundCopy, isPeriodic: boolean, hasGap: boolean): boolean {
    const { cleanups, access } = this.#node
    const { component, end, isPlain } = copy
    const context = this.#context
    const state = this.#states.get(dn)
    if (state === undefined || cleanups.has(dn)) return false
    const isCertain = end.verdict === 'running' && !(isPlain && hasGap)
    const subject = `${dn}, which ${isCertain ? 'is running' : `may be running (monitor ${end.text})`}, although the manager has not started it here`
    if (isPeriodic) {
      const isManaged = context?.catalog.components.has(dn) && !context.isMaintained(context.groupOf(unitDn).dn)
      // Plain commands may reach the active node, so they wait until none is active, and none can become active.
      // rule: periodic-finding-spares-active
      const mayReachActive = isPlain && state.stops === 0 && copy.mayBeActiveElsewhere
      if (mayReachActive && copy.isNew)
        access.warn(`found ${subject}. This copy will be stopped once no other node runs the component`)
      if (!isManaged || !access.mayReport || mayReachActive || this.#host.uptimeMs() < state.stopAt) return false
    }
    if (state.stops === 0) access.warn(`stopping ${subject}`)
    state.stopAt = this.#host.uptimeMs() + backoffMs(state.stops++)
    // Below level 6, a lost node's copy is remembered only as a failed cleanup.
    // rule: remote-reply-proves-nothing
    const mayFence = !isPlain || (!context?.has('runStates') && !hasGap && !isPeriodic && !runsElsewhere(context, dn))
    cleanups.found(dn, component, { state: copy.hasRun ? 'running' : 'unknown', isPossibleCopy: !mayFence })
    return true
  }

  /** True if the manager has the finding, and so starts the component on no other node. */
  #isBlocking(dn: string): boolean {
    const context = this.#context
    const each = context?.catalog.components.get(dn)
    return each !== undefined && isCopy(context!.copies.of(each))
  }

  /** True if the manager runs another component with the same monitor on this node, which a probe would find. */
  #isShared({ dn, component }: CatalogComponent): boolean {
    const context = this.#context
    const keyOf = ({ monitor, environment }: Component): unknown => [
      monitor?.path,
      monitor?.arguments,
      { ...environment, OCF_RESOURCE_INSTANCE: undefined },
    ]
    return (context?.componentsOn(this.#nodeDn) ?? []).some(
      each => each.dn !== dn && !context!.isIdle(each) && isDeepStrictEqual(keyOf(each.component), keyOf(component)),
    )
  }
}

function runsElsewhere(context: ManagerContext | undefined, dn: string): boolean {
  return context === undefined || peersOf(context.catalog, dn).some(each => each.dn !== dn && !context.isIdle(each))
}
