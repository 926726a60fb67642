// Looks for copies: components that run on this host although the manager has not started them. In: requests for a
// probe, and the manager's state, from which periodic probes are due. Out: findings, and cleanups of the copies.

import { isDeepStrictEqual } from 'node:util'
import type { Component } from '../../../engine/config/amf/model.js'
import type { ManagerContext } from '../../manager/context.js'
import { awaitsStoppedCode, hasProbe, peersOf } from '../../manager/copies/probe-rounds.js'
import { isCopy } from '../../manager/copies/run-state.js'
import { backoffMs } from '../../manager/fencing.js'
import { AmfManager } from '../../manager/manager.js'
import type { CatalogComponent, CatalogUnit } from '../../manager/model/catalog.js'
import type { Host } from '../host/host.js'
import { startLongTimer } from '../processes/long-timer.js'
import type { MonitorOutcome, Probed, Transition } from '../state/component-state.js'
import { isPlainMonitor } from '../state/exit-codes.js'
import { strayCopyOf } from '../state/views.js'
import { createOcfFolder, evidenceMonitorOf } from './cleanup-settings.js'
import type { ComponentCleanups } from './component-cleanups.js'
import { runMonitor } from './component-commands.js'
import type { ComponentStarts } from './component-starts.js'
import type { Findings } from './findings.js'
import type { ManagerAccess } from './node-components.js'

/** The interval while a copy is known. It is short, because a takeover may wait for the result. */
const COPY_INTERVAL_MS = 1000

export interface ProbeHost {
  readonly access: ManagerAccess
  readonly cleanups: ComponentCleanups
  readonly starts: ComponentStarts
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
  /** The monitor has succeeded beside an active node, so the next probe is due as soon as that node has stopped. */
  awaitsActive: boolean
  /** The attempts to stop the current copy, and when the next one is due. */
  stops: number
  stopAt: number
}

export class ComponentProbes {
  readonly #host: Host
  readonly #nodeDn: string
  readonly #node: ProbeHost
  /** By component. */
  readonly #states = new Map<string, ProbeState>()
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

  /** Includes all components in the next request. The findings on addresses, which no periodic probe renews, end. */
  expire(): void {
    for (const state of this.#states.values()) state.probed = undefined
    for (const { dn, component } of this.#context?.catalog.components.values() ?? [])
      if (component.address !== undefined) this.#node.cleanups.states.forget(dn)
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
      this.#node.cleanups.states.forget(dn)
    }
  }

  #stateOf(dn: string): ProbeState {
    const state = this.#states.get(dn) ?? {
      number: 0,
      endedAt: this.#host.uptimeMs(),
      awaitsActive: false,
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
    const { endedAt, awaitsActive } = this.#stateOf(dn)
    const { intervalMs } = component.monitor!
    if (isCopy(findings.of(dn))) {
      if (runsElsewhere(context, dn)) return endedAt + Math.max(intervalMs, COPY_INTERVAL_MS)
      return awaitsActive ? 0 : endedAt + COPY_INTERVAL_MS
    }
    const isExclusive = context.groupOf(unitDn).group.redundancy !== 'nwayactive'
    return isExclusive ? endedAt + intervalMs : Number.POSITIVE_INFINITY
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
      if (!cleanups.has(each.dn) && isDue(each) && (await this.#observe(each, occasion, hasGap))) found.push(each.dn)
      hasGap ||= findings.of(each.dn)?.state === 'stopped'
    }
    // The manager may have started a component meanwhile.
    return found.filter(dn => isCopy(findings.of(dn)))
  }

  /** Runs one probe. Resolves with true if it has registered a cleanup. `hasGap`: an earlier component is stopped. */
  async #observe(each: CatalogComponent, occasion: Occasion, hasGap: boolean): Promise<boolean> {
    const { cleanups, starts, access } = this.#node
    const { dn } = each
    const isPeriodic = occasion === 'period'
    const state = this.#stateOf(dn)
    const number = ++state.number
    if (!isPeriodic) state.probed = each.component
    const component = this.#node.runnable(each)
    const monitor = evidenceMonitorOf(this.#host, dn, component)!
    const before = this.#factsBefore(each)
    const wasShared = isMonitorShared(this.#context, this.#nodeDn, each)
    const { is } = cleanups.states.of(dn)
    const wasCopy = is === 'copy' || (is === 'unprobed' && before.reported !== undefined)
    if (!wasCopy) Object.assign(state, { stops: 0, stopAt: 0 })
    createOcfFolder(this.#host, component)
    for (let attempt = 1; ; attempt++) {
      const { outcome, verdict, text } = await runMonitor(this.#host, monitor)
      state.endedAt = this.#host.uptimeMs()
      if (this.#states.get(dn) !== state || (isPeriodic && state.number !== number) || cleanups.has(dn)) return false
      const event: Probed = { on: 'probed', outcome, attempt, ...before, ...this.#factsAfter(each, occasion) }
      const isRoutine = !wasCopy && (event.occasion === 'periodic' || event.occasion === 'leave')
      if (isRoutine && (wasShared || isMonitorShared(this.#context, this.#nodeDn, each))) return false
      if (!isRoutine || verdict === 'running') starts.probed(dn, component, outcome)
      const next: Transition = cleanups.states.apply(dn, event, { monitor, command: 'stop' })
      if (next.effect?.do === 'probe') {
        await this.#host.pause(COPY_INTERVAL_MS)
        continue
      }
      if (next.state.is === 'stopped' && !isRoutine) this.#checkStoppedCode(each, outcome)
      const isBesideActive = event.othersBefore === 'active' || event.othersAfter === 'active'
      state.awaitsActive =
        isBesideActive && strayCopyOf(next.state) !== undefined && (verdict === 'running' || state.awaitsActive)
      const isCertain = verdict === 'running' && !(isPlainMonitor(monitor) && hasGap)
      const subject = `${dn}, which ${isCertain ? 'is running' : `may be running (monitor ${text})`}, although the manager has not started it here`
      if (next.state.is === 'copy' && !wasCopy && isPlainMonitor(monitor))
        access.warn(`found ${subject}. This copy will be stopped once no other node runs the component`)
      if (next.effect?.do !== 'stop copy') return false
      if (state.stops === 0) access.warn(`stopping ${subject}`)
      state.stopAt = this.#host.uptimeMs() + backoffMs(state.stops++)
      cleanups.found(dn, component)
      return true
    }
  }

  /** Without a stopped code, a failed start on this node would block all others. */
  #checkStoppedCode(each: CatalogComponent, outcome: MonitorOutcome): void {
    const codes = each.component.monitorStoppedCodes
    if (codes === undefined || codes.some(code => code === outcome)) return
    // A later component may need an earlier one, such as its disk or its engine, to report a stop.
    const unit = this.#context?.catalog.units.get(each.unitDn)
    if (unit?.components.find(({ component }) => component.address === undefined)?.dn !== each.dn) return
    this.#node.cleanups.warn(
      `the monitor of ${each.dn} exits with ${outcome}, which is not in monitor_stopped_codes. If a start fails on this node, no other node can take over`,
    )
  }

  #factsBefore(each: CatalogComponent): Pick<Probed, 'othersBefore' | 'reported'> {
    const context = this.#context
    const known = context?.catalog.components.has(each.dn) ? context.copies.of(each) : undefined
    const isSameBoot = context?.state.nodes.get(this.#nodeDn)?.bootId === this.#host.bootId
    return {
      othersBefore: runsElsewhere(context, each.dn) ? 'active' : isCopy(known) ? 'blocked' : 'idle',
      reported: isCopy(known) && isSameBoot ? known : undefined,
    }
  }

  #factsAfter(each: CatalogComponent, occasion: Occasion): Pick<Probed, 'occasion' | 'othersAfter' | 'mayStop'> {
    const { dn, unitDn, component } = each
    const context = this.#context
    const isActiveElsewhere = runsElsewhere(context, dn)
    const isManaged = context?.catalog.components.has(dn) === true && !context.isMaintained(context.groupOf(unitDn).dn)
    const isOptional = occasion === 'leave' && !context?.copies.of(each)?.isProbeDue && component.address === undefined
    const required = context !== undefined && awaitsStoppedCode(context, each) ? 'moved' : 'required'
    return {
      occasion: occasion === 'period' ? 'periodic' : isOptional ? 'leave' : required,
      othersAfter: isActiveElsewhere ? 'active' : 'idle',
      mayStop: isManaged && this.#node.access.mayReport === true && this.#host.uptimeMs() >= this.#stateOf(dn).stopAt,
    }
  }
}

/** True if the manager runs another component with the same monitor on this node, which a probe would find. */
export function isMonitorShared(
  context: ManagerContext | undefined,
  nodeDn: string,
  { dn, component }: CatalogComponent,
): boolean {
  const keyOf = ({ monitor, environment }: Component): unknown => [
    monitor?.path,
    monitor?.arguments,
    { ...environment, OCF_RESOURCE_INSTANCE: undefined },
  ]
  return (context?.componentsOn(nodeDn) ?? []).some(
    each => each.dn !== dn && !context!.isIdle(each) && isDeepStrictEqual(keyOf(each.component), keyOf(component)),
  )
}

function runsElsewhere(context: ManagerContext | undefined, dn: string): boolean {
  return context === undefined || peersOf(context.catalog, dn).some(each => each.dn !== dn && !context.isIdle(each))
}
