// Queries on the manager's state, and the primitive changes that all decisions use: orders and timers. Must not know:
// why an order is issued.

import { FEATURE_LEVEL, type FeatureRule, hasRule } from '../../replication/consensus/feature-rules.js'
import { assignmentsOf } from './assignment.js'
import { Level5Copies } from './copies/level-5.js'
import { Observations } from './copies/observations.js'
import type { CopyRecords } from './copies/records.js'
import { dependentParts, isServing } from './dependencies.js'
import { Catalog, type CatalogComponent, type CatalogGroup, type CatalogUnit } from './model/catalog.js'
import { changeBlocker } from './model/model-change.js'
import { diffModels, type ModelDiff } from './model/model-diff.js'
import { endingGroups } from './model/replace-model.js'
import {
  ADMIN_STATES,
  type AdminState,
  type AmfNodeState,
  type AmfState,
  type ComponentOrderKind,
  type ComponentState,
  type HaState,
  type PartState,
  type UnitState,
} from './state.js'

type Owned = Partial<Pick<PartState, 'unit' | 'component' | 'instance'>>

export class ManagerContext {
  readonly catalog: Catalog
  readonly state: AmfState
  /** The groups that are being stopped, because the next model removes or changes them. */
  readonly ending: ReadonlySet<string>
  readonly #diff: ModelDiff | undefined
  /** True if an order or decision was made since this flag was last cleared. */
  isChanged = false
  featureLevel: number
  /** The parts of each unit, component and instance, keyed by distinguished name. */
  readonly #owned = new Map<string, Set<PartState>>()
  /** Copies of those sets, made when they are read. A caller may iterate over one while it drops parts. */
  readonly #lists = new Map<string, readonly PartState[]>()

  constructor(catalog: Catalog, state: AmfState, featureLevel = FEATURE_LEVEL) {
    this.featureLevel = featureLevel
    this.catalog = catalog
    this.state = state
    this.#diff = state.next && state.isNextInPlace && diffModels(catalog, new Catalog(state.next))
    this.ending = state.next === undefined || state.isNextInPlace ? new Set() : endingGroups(state.model, state.next)
    for (const part of state.parts.values()) this.#own(part)
  }

  withState(catalog: Catalog, state: AmfState): ManagerContext {
    return new ManagerContext(catalog, state, this.featureLevel)
  }

  has(rule: FeatureRule): boolean {
    return hasRule(this.featureLevel, rule)
  }

  /** The units and components that stop for a change in place. Undefined while that change is blocked. */
  get stopping(): ModelDiff | undefined {
    return this.#diff && changeBlocker(this, this.#diff) === undefined ? this.#diff : undefined
  }

  /** True if the unit gives up its work for the next model. */
  isEnding({ dn, groupDn }: CatalogUnit): boolean {
    return this.ending.has(groupDn) || (this.#diff?.units.has(dn) === true && this.stopping !== undefined)
  }

  /** True if the component stops for the next model, while its unit keeps its role. */
  isOutdated(dn: string): boolean {
    return this.#diff?.components.has(dn) === true && this.stopping !== undefined
  }

  /** True if the next model needs the component to stop, even while that change is blocked. */
  isStoppedByNextModel({ dn, unitDn }: CatalogComponent): boolean {
    return this.#diff !== undefined && (this.#diff.components.has(dn) || this.#diff.units.has(unitDn))
  }

  get copies(): CopyRecords {
    const { observations } = this.state
    return observations === undefined ? new Level5Copies(this) : new Observations(this, observations)
  }

  groupOf(unitDn: string): CatalogGroup {
    return this.catalog.groups.get(this.catalog.units.get(unitDn)!.groupDn)!
  }

  node({ nodeDn }: CatalogUnit): AmfNodeState {
    return this.state.nodes.get(nodeDn)!
  }

  unit({ dn }: CatalogUnit): UnitState {
    return this.state.units.get(dn)!
  }

  component({ dn }: CatalogComponent): ComponentState {
    return this.state.components.get(dn)!
  }

  unitsOn(nodeDn: string): readonly CatalogUnit[] {
    return [...this.catalog.units.values()].filter(unit => unit.nodeDn === nodeDn)
  }

  componentsOn(nodeDn: string): readonly CatalogComponent[] {
    return this.unitsOn(nodeDn).flatMap(({ components }) => components)
  }

  /** True if the manager decides nothing for the group, in any phase of maintenance mode. */
  isMaintained(groupDn: string): boolean {
    return this.state.maintenance?.has(groupDn) === true
  }

  /** True if the unit may run without a lease, so that neither its expiry nor a clean leave proves a stop. */
  isHeld({ groupDn, nodeDn }: CatalogUnit): boolean {
    const mode = this.state.maintenance?.get(groupDn)
    if (mode === undefined || mode.down.includes(nodeDn)) return false
    // rule: held-until-probed
    return mode.phase !== 'ending' || mode.waiting.includes(nodeDn)
  }

  isComponentHeld(dn: string): boolean {
    const component = this.catalog.components.get(dn)
    return component !== undefined && this.isHeld(this.catalog.units.get(component.unitDn)!)
  }

  /** The node's units that are not in maintenance mode. */
  managedUnitsOn(nodeDn: string): readonly CatalogUnit[] {
    return this.unitsOn(nodeDn).filter(({ groupDn }) => !this.isMaintained(groupDn))
  }

  /** True if the unit's node has an agent. */
  isReachable(unit: CatalogUnit): boolean {
    return this.node(unit).owner !== undefined
  }

  /** The most restrictive administrative state of the named entities. */
  adminOf(...names: readonly string[]): AdminState {
    let most = 0
    for (const name of names) most = Math.max(most, ADMIN_STATES.indexOf(this.state.admin.get(name) ?? 'unlocked'))
    return ADMIN_STATES[most]!
  }

  /** True if the unit is eligible to run. It runs if it is also among the preferred units of its group. */
  isFit(unit: CatalogUnit): boolean {
    const node = this.node(unit)
    const { isEnabled } = this.unit(unit)
    return (
      this.isReachable(unit) &&
      node.isEnabled &&
      !node.isLeaving &&
      !this.isEnding(unit) &&
      isEnabled &&
      this.adminOf(...unit.around) !== 'locked_instantiation'
    )
  }

  /** True for a component that needs no proxy, and for one whose proxy is active on the same node. */
  hasProxy({ component, unitDn }: CatalogComponent): boolean {
    const { category, proxyInstance } = component
    if (category !== 'proxied') return true
    const { nodeDn } = this.catalog.units.get(unitDn)!
    return [...this.state.parts.values()].some(
      ({ unit, part, instance, state }) =>
        state === 'active' &&
        this.catalog.units.get(unit)!.nodeDn === nodeDn &&
        (part === proxyInstance || `safCsi=${part},${instance}` === proxyInstance),
    )
  }

  hasEnded(unit: CatalogUnit): boolean {
    return unit.components.every(component => this.isIdle(component))
  }

  /** True if the manager has not started the component, or has stopped it. */
  isIdle(component: CatalogComponent): boolean {
    const { presence, order } = this.component(component)
    return order === undefined && (presence === 'uninstantiated' || presence === 'instantiation_failed')
  }

  isPlannedActive(instanceDn: string, unitDn: string): boolean {
    const { instance, groupDn } = this.catalog.instances.get(instanceDn)!
    return assignmentsOf(this.state.plans.get(groupDn), instance.name).some(
      each => each.role === 'active' && unitDn === `safSu=${each.unit},${groupDn}`,
    )
  }

  /** The parts that match all given names, in the order in which they were added. */
  partsOf({ unit, component, instance }: Owned): readonly PartState[] {
    // An instance has few parts, while a unit or a component may have parts of all instances.
    const name = instance ?? component ?? unit!
    if (!this.#lists.has(name)) this.#lists.set(name, [...(this.#owned.get(name) ?? [])])
    const parts = this.#lists.get(name)!
    if (name === (unit ?? component ?? instance)) return parts
    return parts.filter(part => part.unit === (unit ?? part.unit) && part.component === (component ?? part.component))
  }

  #own(part: PartState): void {
    for (const name of [part.unit, part.component, part.instance]) {
      this.#owned.set(name, (this.#owned.get(name) ?? new Set<PartState>()).add(part))
      this.#lists.delete(name)
    }
  }

  addPart(part: PartState): void {
    this.state.parts.set(partKey(part), part)
    this.#own(part)
  }

  dropPart(part: PartState): void {
    this.state.parts.delete(partKey(part))
    for (const name of [part.unit, part.component, part.instance]) {
      this.#owned.get(name)?.delete(part)
      this.#lists.delete(name)
    }
  }

  /** True if all parts of the instance are active on one unit. */
  isActive(instance: string): boolean {
    const { instance: configured } = this.catalog.instances.get(instance)!
    const parts = this.partsOf({ instance })
    const units = new Set(parts.map(({ unit }) => unit))
    return [...units].some(unit => {
      const active = parts.filter(part => part.unit === unit && isServing(this, part))
      return active.length === configured.parts.length
    })
  }

  orderComponent(component: CatalogComponent, kind: ComponentOrderKind): void {
    const state = this.component(component)
    state.order = { number: ++this.state.lastNumber, kind }
    state.isDelayed = false
    this.isChanged = true
  }

  /**
   * Orders a component to stop or restart; a restart keeps its work. Plain programs that depend on it are stopped too.
   */
  stop(
    component: CatalogComponent,
    presence: 'restarting' | 'terminating',
    kind: 'cleanup' | 'terminate' = 'cleanup',
  ): void {
    // rule: maintenance-stops-nothing
    if (this.isMaintained(this.catalog.units.get(component.unitDn)!.groupDn)) return
    this.component(component).presence = presence
    for (const part of this.partsOf({ component: component.dn })) part.order = undefined
    this.orderComponent(component, kind)
    if (!this.has('stopOrder')) return
    for (const part of this.partsOf({ component: component.dn }).flatMap(each => dependentParts(this, each))) {
      const dependent = this.catalog.components.get(part.component)!
      const { presence: current, order } = this.component(dependent)
      if (dependent.isPreinstantiable) continue
      // rule: dependents-stop-too
      if (current === 'instantiated' && order === undefined) this.stop(dependent, presence, 'terminate')
      else if (order?.kind === 'instantiate') {
        // The dependent did not cause the failure, so reset its count of start attempts.
        this.component(dependent).attempts = 0
        this.stop(dependent, presence)
      }
    }
  }

  /** Records that a node cannot stop a component that the manager has not started. */
  failCleanup(component: CatalogComponent): void {
    Object.assign(this.component(component), { presence: 'termination_failed', attempts: 0 })
    Object.assign(this.state.units.get(component.unitDn)!, { isEnabled: false, isRepairing: false })
    this.copies.stuck(component)
  }

  /** Forgets the failed cleanup of a component that has stopped or started. */
  endDoubt(component: CatalogComponent): void {
    for (const key of ['doubt', 'isStartDue', 'isRelaunched'] as const) delete this.component(component)[key]
  }

  orderPart(part: PartState, to: HaState, isGraceful = false): void {
    part.order = { number: ++this.state.lastNumber, to, isGraceful }
    if (to === 'active') part.mayBeActive = true
    this.isChanged = true
  }

  /** Drops the assignments of a component that has stopped. */
  forget(component: CatalogComponent): void {
    for (const part of this.partsOf({ component: component.dn })) this.dropPart(part)
  }

  /** Starts the timer unless it is already running. */
  startTimer(purpose: string, ms: number): void {
    if (!this.state.timers.has(purpose)) this.state.timers.set(purpose, { number: ++this.state.lastNumber, ms })
  }

  stopTimer(purpose: string): void {
    this.state.timers.delete(purpose)
  }
}

export function partKey({ unit, instance, part }: Pick<PartState, 'unit' | 'instance' | 'part'>): string {
  return `${unit} ${instance} ${part}`
}
