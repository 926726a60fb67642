// The records of copies below feature level 6, in six fields of the state. Stored logs replay under these rules, so
// they must not change. This file also converts the fields to observations.

import { isDeepStrictEqual } from 'node:util'
import type { ManagerContext } from '../context.js'
import { PROBE_WAIT_MS, straysTimer } from '../fencing.js'
import { addressRival, holdsAddresses } from '../fitness.js'
import { type CatalogComponent, type CatalogGroup, type CatalogUnit, nodeDnOf } from '../model/catalog.js'
import type { JoinRequest } from '../node-agents.js'
import { type AmfOwner, isSameOwner, type Observation, type PartState } from '../state.js'
import {
  awaitsProbeReport,
  dropLingering,
  endProbeWait,
  noteProbe,
  probeIdleComponents,
  requireProbes,
  unprobedAtJoin,
} from './level-5-probes.js'
import { hasProbe } from './probe-rounds.js'
import type { CopyRecords, CopyReport, EarlyReport } from './records.js'
import { FAILED_CLEANUP, FOREIGN_ADDRESS, NEVER_STARTED, REPORTED_COPY } from './run-state.js'

export class Level5Copies implements CopyRecords {
  readonly #context: ManagerContext

  constructor(context: ManagerContext) {
    this.#context = context
  }

  of(component: CatalogComponent): Observation | undefined {
    const { dn, unitDn } = component
    const unit = this.#context.catalog.units.get(unitDn)!
    const { strays, copies, lingering, unprobed } = this.#context.node(unit)
    if (this.#context.component(component).isStray) return FAILED_CLEANUP
    if (component.component.address !== undefined && this.hasForeignAddress(unit)) return FOREIGN_ADDRESS
    const copy = strays?.includes(unitDn) || copies?.includes(dn) || lingering?.includes(dn) ? REPORTED_COPY : undefined
    return unprobed?.includes(dn) ? { ...(copy ?? NEVER_STARTED), isProbeDue: true } : copy
  }

  hasForeignAddress(unit: CatalogUnit): boolean {
    return this.#context.unit(unit).fitness?.isTaken === true
  }

  isInDoubt(unit: CatalogUnit): boolean {
    const context = this.#context
    return context.node(unit).strays?.includes(unit.dn) || unit.components.some(each => context.component(each).isStray)
  }

  blocks({ unit, instance }: PartState): boolean {
    const context = this.#context
    const own = context.catalog.units.get(unit)!
    const { dn, group, units } = context.groupOf(unit)
    const isTakeover = group.redundancy !== 'nwayactive' && context.state.instances.get(instance)!.lastUnit !== unit
    if (isTakeover && context.has('nodeFencing') && units.some(each => this.isInDoubt(each))) return true
    return (
      (addressRival(context, dn) !== undefined && !holdsAddresses(context, own)) || awaitsPossibleCopy(context, own)
    )
  }

  awaitsNode(nodeDn: string): boolean {
    const { strays, lingering } = this.#context.state.nodes.get(nodeDn)!
    return strays !== undefined || lingering !== undefined
  }

  needsFence(nodeDn: string): boolean {
    const { nodes, timers } = this.#context.state
    return nodes.get(nodeDn)!.strays !== undefined && !timers.has(straysTimer(nodeDn))
  }

  isNews(nodeDn: string, { copies, probed }: CopyReport): boolean {
    const { state } = this.#context
    const node = state.nodes.get(nodeDn)!
    return (probed !== undefined && awaitsProbeReport(state, node)) || !isDeepStrictEqual(node.copies ?? [], copies)
  }

  reportedEarly({ node: name, components }: EarlyReport): void {
    const context = this.#context
    const nodeDn = nodeDnOf(name)
    const node = context.state.nodes.get(nodeDn)
    if (node === undefined || node.owner !== undefined) return
    const units = context
      .unitsOn(nodeDn)
      .filter(unit => context.hasEnded(unit) && unit.components.some(({ dn }) => components.includes(dn)))
    this.#dropStrays(nodeDn)
    if (units.length === 0) return
    node.strays = units.map(({ dn }) => dn)
    context.startTimer(straysTimer(nodeDn), PROBE_WAIT_MS)
  }

  #dropStrays(nodeDn: string): void {
    delete this.#context.state.nodes.get(nodeDn)!.strays
    this.#context.stopTimer(straysTimer(nodeDn))
  }

  reported({ copies, probed, lingering }: CopyReport, owner: AmfOwner): void {
    notePossibleCopies(this.#context, owner, copies)
    if (probed !== undefined) noteProbe(this.#context, owner, probed, lingering)
  }

  joined({ node: name, failed = [], probed, copies }: JoinRequest, owner: AmfOwner, admit: () => void): void {
    const context = this.#context
    const nodeDn = nodeDnOf(name)
    const node = context.state.nodes.get(nodeDn)!
    this.#dropStrays(nodeDn)
    const stuck = failed.map(({ component }) => component).filter(dn => node.unprobed?.includes(dn))
    admit()
    if (probed !== undefined) node.unprobed = unprobedAtJoin(context, nodeDn, probed, stuck)
    notePossibleCopies(context, owner, copies)
  }

  addressesChecked(unit: CatalogUnit, isTaken: boolean): void {
    const state = this.#context.unit(unit)
    if (isTaken) state.fitness = { ...state.fitness, isTaken }
  }

  stuck(component: CatalogComponent): void {
    this.#context.component(component).isStray = true
  }

  answered(component: CatalogComponent, kind: 'instantiate' | 'cleanup'): void {
    if (kind === 'cleanup') delete this.#context.component(component).isStray
  }

  left(nodeDn: string): void {
    delete this.#context.state.nodes.get(nodeDn)!.copies
    this.#dropStrays(nodeDn)
  }

  leaseExpired(nodeDn: string): void {
    const node = this.#context.state.nodes.get(nodeDn)!
    delete node.copies
    if (node.unprobed !== undefined) endProbeWait(this.#context.state, node)
  }

  unconfirmed(): void {}

  timedOut(): void {}

  down(nodeDn: string): void {
    delete this.#context.state.nodes.get(nodeDn)!.lingering
    this.left(nodeDn)
  }

  releasing(nodeDn: string): void {
    const context = this.#context
    delete context.state.nodes.get(nodeDn)!.unprobed
    for (const unit of context.unitsOn(nodeDn))
      if (!context.isHeld(unit)) for (const each of unit.components) delete context.component(each).isStray
  }

  probeIdle(groups: readonly CatalogGroup[]): void {
    probeIdleComponents(this.#context, groups)
  }

  modelChanged(_before: ManagerContext, isNew: (dn: string) => boolean): void {
    requireProbes(this.#context.state, this.#context.catalog, isNew)
  }

  beforeDecisions(): void {
    dropLingering(this.#context)
  }
}

/** Replaces the six fields by observations. */
export function convertToObservations(context: ManagerContext): void {
  const { state, catalog, copies } = context
  const observations = new Map<string, Observation>()
  for (const component of catalog.components.values()) {
    const observation = copies.of(component)
    const isReachable = context.isReachable(catalog.units.get(component.unitDn)!)
    // No agent would ever report on the finding of a monitor that is no longer probed.
    const isVoid =
      isReachable && observation?.stop !== 'stuck' && !component.component.address && !hasProbe(catalog, component)
    if (observation !== undefined && !isVoid) observations.set(component.dn, observation)
  }
  for (const node of state.nodes.values()) {
    node.reportsProbes = node.unprobed !== undefined
    for (const field of ['strays', 'copies', 'unprobed', 'lingering'] as const) delete node[field]
  }
  for (const component of state.components.values()) delete component.isStray
  for (const { fitness } of state.units.values()) Reflect.deleteProperty(fitness ?? {}, 'isTaken')
  state.observations = observations
}

function notePossibleCopies({ state }: ManagerContext, owner: AmfOwner, copies: readonly string[] = []): void {
  for (const node of state.nodes.values()) {
    if (!isSameOwner(owner, node.owner)) continue
    if (copies.length > 0) node.copies = copies
    else delete node.copies
  }
}

function reportedCopiesOf(context: ManagerContext, unit: CatalogUnit): readonly CatalogComponent[] {
  const { copies } = context.node(unit)
  return copies === undefined ? [] : unit.components.filter(({ dn }) => copies.includes(dn))
}

function unprobedOf(context: ManagerContext, unit: CatalogUnit): readonly CatalogComponent[] {
  return unit.components.filter(({ dn }) => context.node(unit).unprobed?.includes(dn))
}

function lingeringOf(context: ManagerContext, unit: CatalogUnit): readonly CatalogComponent[] {
  return unit.components.filter(({ dn }) => context.node(unit).lingering?.includes(dn))
}

/** True if the unit is planned to be active, and must wait because another node may have a copy. */
function awaitsPossibleCopy(context: ManagerContext, own: CatalogUnit): boolean {
  const { group, units } = context.catalog.groups.get(own.groupDn)!
  // A monitor that also succeeds here after a stop may always succeed.
  const isEvidence = ({ component }: CatalogComponent): boolean =>
    lingeringOf(context, own).every(each => each.component.name !== component.name)
  const copies = units
    .filter(({ nodeDn }) => nodeDn !== own.nodeDn)
    .flatMap(unit => [
      ...reportedCopiesOf(context, unit),
      ...unprobedOf(context, unit),
      ...lingeringOf(context, unit).filter(isEvidence),
    ])
  if (copies.length === 0 || group.redundancy === 'nwayactive') return false
  const plan = context.state.plans.get(own.groupDn) ?? []
  if (!plan.some(({ unit, role }) => unit === own.unit.name && role === 'active')) return false
  // A remote monitor of a component that is active here keeps succeeding while another component restarts.
  const active = context.partsOf({ unit: own.dn }).filter(({ mayBeActive }) => mayBeActive)
  return copies.some(({ component }) => active.every(part => part.component !== `safComp=${component.name},${own.dn}`))
}
