// The records of copies from feature level 6 on: one observation for each pair of node and component. In: the reports
// of agents, and the fate of their nodes. Out: the observations. Only evidence ends a copy; a lease or a leave does
// not.

import { EVIDENCE_SENTENCES } from '../../../base/wire/released-sentences.js'
import type { ManagerContext } from '../context.js'
import { PROBE_WAIT_MS, straysTimer } from '../fencing.js'
import { type CatalogComponent, type CatalogGroup, type CatalogUnit, nodeDnOf } from '../model/catalog.js'
import type { JoinRequest } from '../node-agents.js'
import { awaitsCopy, isFreeOfCopies } from '../start-gate.js'
import { type AmfOwner, isSameOwner, type Observation, type PartState } from '../state.js'
import { decodeObservation, type ReportedObservation, reportsFailedCleanup } from './evidence-codec.js'
import { hasProbe, isReportable, probeIdOf, startableComponents } from './probe-rounds.js'
import type { CopyRecords, CopyReport, EarlyReport } from './records.js'
import { copyEvidence, FAILED_CLEANUP, FOREIGN_ADDRESS, isCopy, NEVER_STARTED, REPORTED_COPY } from './run-state.js'
import { noteTracking } from './tracking.js'
import { changedFindings, noteFindings } from './unstoppable.js'

const NO_ADDRESS: Observation = { state: 'stopped', evidence: 'the host does not have the address' }
const DOWN: Observation = { state: 'stopped', evidence: EVIDENCE_SENTENCES.node_down, code: 'node_down' }
const PAST_LEASE: Observation = { state: 'stopped', evidence: 'its guard has had the time to stop it' }
const NOTICED: Observation = { state: 'stopped', evidence: 'its guard has reported the stop' }

export class Observations implements CopyRecords {
  readonly #context: ManagerContext
  readonly #all: Map<string, Observation>

  constructor(context: ManagerContext, all: Map<string, Observation>) {
    this.#context = context
    this.#all = all
  }

  of({ dn }: CatalogComponent): Observation | undefined {
    return this.#all.get(dn)
  }

  hasForeignAddress({ components }: CatalogUnit): boolean {
    return components.some(each => each.component.address !== undefined && this.of(each)?.state === 'running')
  }

  isInDoubt(unit: CatalogUnit): boolean {
    const isAbsent = !this.#context.isReachable(unit)
    return unit.components.some(each => isCopy(this.of(each)) && (isAbsent || this.of(each)!.stop === 'stuck'))
  }

  blocks(part: PartState): boolean {
    return !isFreeOfCopies(this.#context, part)
  }

  awaitsNode(nodeDn: string): boolean {
    return this.#on(nodeDn).some(each => isCopy(this.of(each)) || this.of(each)?.isProbeDue)
  }

  needsFence(nodeDn: string): boolean {
    const { nodes, timers } = this.#context.state
    if (nodes.get(nodeDn)!.owner !== undefined || timers.has(straysTimer(nodeDn))) return false
    const isCertain = (each: CatalogComponent): boolean =>
      isCopy(this.of(each)) && this.of(each)!.certainty === undefined
    // rule: suspicion-fences-only-for-a-start
    const isUrgent = (unit: CatalogUnit): boolean =>
      unit.components.some(isCertain) || awaitsCopy(this.#context, unit.groupDn, unit)
    // rule: gate-fences-lost-copy
    return this.#context.managedUnitsOn(nodeDn).some(unit => this.isInDoubt(unit) && isUrgent(unit))
  }

  isNews(nodeDn: string, { observed = {}, probed, unprobed = [], tracking, unstoppable }: CopyReport): boolean {
    if (changedFindings(this.#context, nodeDn, unstoppable).length > 0) return true
    if (this.#newTracking(nodeDn, tracking).length > 0) return true
    if (!this.#context.state.nodes.get(nodeDn)!.reportsProbes) return true
    return this.#monitoredOn(nodeDn).some(each => {
      const [known, next] = [this.of(each), observed[each.dn]]
      if (probed !== undefined && (known?.isProbeDue === true) !== unprobed.includes(each.dn)) return true
      if (next === undefined || known?.stop === 'stuck' || !isReportable(this.#context.catalog, each, next))
        return false
      const decoded = decodeObservation(next, this.#context.featureLevel)
      if (decoded.state !== known?.state || decoded.certainty !== known.certainty) return true
      return copyEvidence(decoded) !== copyEvidence(known) || this.#isNewFailure(each, next)
    })
  }

  reportedEarly({ node, components, observed, isProbing = false }: EarlyReport, owner: AmfOwner): void {
    const nodeDn = nodeDnOf(node)
    const state = this.#context.state.nodes.get(nodeDn)
    if (state === undefined || !isSameOwner(owner, state.owner ?? owner)) return
    // Another host with the same node name cannot rule out a copy.
    const mayClear = (state.lastNodeId ?? owner.nodeId) === owner.nodeId
    for (const each of this.#on(nodeDn).filter(one => this.#context.isIdle(one))) {
      const next = observed?.[each.dn]
      if (components.includes(each.dn) && !isCopy(next)) this.#set(each, REPORTED_COPY)
      else if (next !== undefined && (mayClear || isCopy(next))) this.#set(each, next)
    }
    if (isProbing || state.owner === undefined) this.#setProbesDue(this.#on(nodeDn), isProbing)
    this.#awaitReturn(nodeDn)
  }

  reported(report: CopyReport, owner: AmfOwner): void {
    const context = this.#context
    for (const [nodeDn, node] of context.state.nodes) {
      if (!isSameOwner(owner, node.owner)) continue
      node.reportsProbes = true
      const components = this.#monitoredOn(nodeDn)
      this.#note(components, report)
      noteFindings(context, nodeDn, report.unstoppable)
      for (const each of this.#newTracking(nodeDn, report.tracking))
        noteTracking(context, each, report.tracking![each.dn]!)
      for (const each of components) if (this.#isNewFailure(each, report.observed?.[each.dn])) context.failCleanup(each)
      if (report.probed !== probeIdOf(context.state)) continue
      for (const each of components) this.#setProbesDue([each], report.unprobed?.includes(each.dn) === true)
    }
  }

  joined(request: JoinRequest, _owner: AmfOwner, admit: () => void): void {
    const context = this.#context
    const nodeDn = nodeDnOf(request.node)
    context.stopTimer(straysTimer(nodeDn))
    const components = this.#on(nodeDn).filter(({ dn }) => !context.isComponentHeld(dn))
    // Without a probe, the evidence is that the agent has cleaned up all its run records.
    for (const each of components) if (!hasProbe(context.catalog, each)) this.#all.delete(each.dn)
    for (const each of components) if (this.of(each)?.stop === 'stuck') this.#all.set(each.dn, REPORTED_COPY)
    admit()
    context.state.nodes.get(nodeDn)!.reportsProbes = request.probed !== undefined
    this.#note(components, request)
    // A load may be committed between the probe and the join.
    this.#setProbesDue(components, request.probed !== undefined && request.probed !== probeIdOf(context.state))
  }

  addressesChecked({ components }: CatalogUnit, isTaken: boolean): void {
    for (const each of components)
      if (each.component.address !== undefined) this.#set(each, isTaken ? FOREIGN_ADDRESS : NO_ADDRESS)
  }

  stuck({ dn }: CatalogComponent): void {
    this.#all.set(dn, FAILED_CLEANUP)
  }

  unconfirmed(component: CatalogComponent): void {
    this.#all.set(component.dn, {
      state: 'unknown',
      evidence: 'its stop and its monitor have failed',
      stop: 'unconfirmed',
    })
  }

  answered(component: CatalogComponent, kind: 'instantiate' | 'cleanup'): void {
    // The cleanup after a start that was refused does not stop a copy.
    const { stop } = this.of(component) ?? {}
    if (kind === 'instantiate' || stop === 'stuck' || stop === 'unconfirmed') this.#all.delete(component.dn)
  }

  left(nodeDn: string, report: CopyReport): void {
    if (report.observed !== undefined) this.#note(this.#on(nodeDn), report)
    this.#setProbesDue(this.#on(nodeDn), false)
    this.#awaitReturn(nodeDn)
  }

  leaseExpired(nodeDn: string): void {
    if (!this.#context.state.timers.has(straysTimer(nodeDn))) this.timedOut(nodeDn)
  }

  timedOut(nodeDn: string): void {
    if (this.#context.state.nodes.get(nodeDn)!.owner === undefined) this.#setProbesDue(this.#on(nodeDn), false)
  }

  down(nodeDn: string): void {
    for (const { dn } of this.#on(nodeDn)) this.#all.set(dn, DOWN)
    this.#context.stopTimer(straysTimer(nodeDn))
  }

  releasing(nodeDn: string, units = this.#context.unitsOn(nodeDn)): void {
    const stopped = this.#context.state.nodes.get(nodeDn)!.hasStopNotice ? NOTICED : PAST_LEASE
    for (const each of units.flatMap(({ components }) => components)) {
      const known = this.of(each)
      if (this.#context.isIdle(each) || this.#context.isComponentHeld(each.dn)) continue
      if (known?.code === 'node_down') continue
      // The guard knows of a failed cleanup, so the watchdog covers it.
      if (
        known === undefined ||
        known.stop === 'stuck' ||
        this.#context.component(each).presence === 'termination_failed'
      )
        this.#all.set(each.dn, stopped)
    }
  }

  probeIdle(groups: readonly CatalogGroup[]): void {
    const { state } = this.#context
    const idle = startableComponents(this.#context, groups)
    this.#requireProbes(dn => idle.includes(dn))
    if ([...this.#all.values()].some(({ isProbeDue }) => isProbeDue)) state.probeRound = (state.probeRound ?? 0) + 1
  }

  modelChanged({ catalog: before }: ManagerContext, isNew: (dn: string) => boolean): void {
    const { catalog } = this.#context
    for (const [dn, { stop }] of this.#all) {
      const [old, next] = [before.components.get(dn)!, catalog.components.get(dn)]
      const isSame =
        next !== undefined &&
        old.component.address?.ip === next.component.address?.ip &&
        before.units.get(old.unitDn)!.nodeDn === catalog.units.get(next.unitDn)!.nodeDn
      // With `probe = no`, the administrator declares that the finding means nothing.
      if (!isSame || (stop !== 'stuck' && stop !== 'unconfirmed' && hasProbe(before, old) && !hasProbe(catalog, next)))
        this.#all.delete(dn)
    }
    this.#requireProbes(isNew)
  }

  beforeDecisions(): void {}

  #on(nodeDn: string): readonly CatalogComponent[] {
    return this.#context.componentsOn(nodeDn)
  }

  /** While its agent is joined, the addresses of a node are reported with the fitness of their units. */
  #monitoredOn(nodeDn: string): readonly CatalogComponent[] {
    return this.#on(nodeDn).filter(({ component }) => component.address === undefined)
  }

  #newTracking(nodeDn: string, tracking: CopyReport['tracking'] = {}): readonly CatalogComponent[] {
    const context = this.#context
    const started = this.#on(nodeDn).filter(each => each.dn in tracking && !context.isIdle(each))
    return context.has('reportedCertainty')
      ? started.filter(each => tracking[each.dn] !== context.component(each).tracking)
      : []
  }

  #isNewFailure(component: CatalogComponent, reported: ReportedObservation | undefined): boolean {
    const context = this.#context
    const isManaged = !context.isMaintained(context.groupOf(component.unitDn).dn)
    return reportsFailedCleanup(reported) && isManaged && context.isIdle(component)
  }

  #note(components: readonly CatalogComponent[], { observed, probed, copies = [], lingering = [] }: CopyReport): void {
    for (const each of components) {
      // The lists of an older agent are complete only after a probe.
      const unlisted = probed === undefined ? undefined : NEVER_STARTED
      const listed = copies.includes(each.dn) || lingering.includes(each.dn) ? REPORTED_COPY : unlisted
      const next = observed === undefined ? listed : observed[each.dn]
      if (next !== undefined && isReportable(this.#context.catalog, each, next)) this.#set(each, next)
    }
  }

  /** A failed cleanup ends only with a successful one. */
  #set({ dn }: CatalogComponent, reported: ReportedObservation): void {
    const { stop, isProbeDue } = this.#all.get(dn) ?? {}
    if (stop !== 'stuck')
      this.#all.set(dn, {
        ...decodeObservation(reported, this.#context.featureLevel),
        ...(isProbeDue && { isProbeDue }),
      })
  }

  #requireProbes(isDue: (dn: string) => boolean): void {
    for (const [nodeDn, { owner, reportsProbes }] of this.#context.state.nodes) {
      if (owner !== undefined && reportsProbes)
        this.#setProbesDue(
          this.#on(nodeDn).filter(({ dn }) => isDue(dn)),
          true,
        )
    }
  }

  #setProbesDue(components: readonly CatalogComponent[], isDue: boolean): void {
    for (const each of components) {
      const { isProbeDue, ...known } = this.of(each) ?? NEVER_STARTED
      if (isDue && hasProbe(this.#context.catalog, each)) this.#all.set(each.dn, { ...known, isProbeDue: true })
      else if (isProbeDue) this.#all.set(each.dn, known)
    }
  }

  /** A node that has reported or left by itself has some time to join before it is fenced. */
  #awaitReturn(nodeDn: string): void {
    this.#context.stopTimer(straysTimer(nodeDn))
    if (this.awaitsNode(nodeDn)) this.#context.startTimer(straysTimer(nodeDn), PROBE_WAIT_MS)
  }
}
