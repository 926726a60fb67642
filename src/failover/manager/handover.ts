// Hands work over between units: the old unit is ordered to stop, and the new one becomes active only when that is
// certain. In: the plan of each group. Out: orders for parts of service instances.

import { isDeepStrictEqual } from 'node:util'
import type { ServiceGroup } from '../../engine/config/amf/model.js'
import { assignmentsOf, type InstanceAssignment, type PlannedAssignment, planAssignments } from './assignment.js'
import { type ManagerContext, partKey } from './context.js'
import { dependentParts, hasDependencies } from './dependencies.js'
import { derived } from './derived.js'
import { doubtfulUnit, lostRival } from './fencing.js'
import { awaitsFitness, fitnessProblemOf, hasActiveRole } from './fitness.js'
import type { CatalogGroup, CatalogInstance, CatalogUnit } from './model/catalog.js'
import { triedUnitOf } from './model/program-trials.js'
import { isRetried, planWithRetries } from './retries.js'
import { mayStart } from './start-gate.js'
import type { HaState, PartState } from './state.js'

/** Automatic failback is disabled in a group once one of its units has failed over more often than this. */
const RETURNS_MAX = 3

const keyOf = derived<PartState, string>(partKey)

export class Handover {
  readonly #context: ManagerContext
  /** The planned HA state of each part in the group being processed. */
  #wants: ReadonlyMap<PartState, HaState> = new Map()
  /** The results of `#hasConflict` in the current phase. */
  readonly #conflicts = new Map<string, boolean>()

  constructor(context: ManagerContext) {
    this.#context = context
  }

  /** `wanted`: units whose components should run. */
  step(group: CatalogGroup, wanted: ReadonlySet<CatalogUnit>): void {
    if (this.#context.isMaintained(group.dn)) return
    this.#plan(group, wanted)
    this.#notePrecedence(group)
    const waiting = new Set(group.instances.filter(instance => !this.#hasWhatItNeeds(instance)))
    this.#wants = new Map(group.instances.flatMap(instance => this.#partsOf(group, instance, waiting.has(instance))))
    this.#stepParts('active')
    // Assign standbys only when no activation is in progress.
    const isActivating = [...this.#wants].some(
      ([{ state, mayBeActive, order }, want]) =>
        state !== 'active' && (mayBeActive || (want === 'active' && order !== undefined)),
    )
    if (!isActivating) this.#stepParts('standby')
  }

  #stepParts(phase: 'active' | 'standby'): void {
    this.#conflicts.clear()
    for (const [part, want] of this.#wants) this.#stepPart(part, want, phase)
  }

  /**
   * Records which unit may restart the work. No unit gains that right while one is in doubt, because the other side of
   * a partition relies on it.
   */
  #notePrecedence(group: CatalogGroup): void {
    this.#endPrecedence(group)
    if (!this.#context.has('nodeFencing') || doubtfulUnit(this.#context, group) || lostRival(this.#context, group))
      return
    for (const { dn } of group.instances) {
      const state = this.#context.state.instances.get(dn)!
      const started = this.#context.partsOf({ instance: dn }).filter(({ mayBeActive }) => mayBeActive)
      const unit = [state.lastUnit, started[0]?.unit].find(
        each => each !== undefined && this.#context.isPlannedActive(dn, each),
      )
      if (unit === undefined) delete state.lastUnit
      else state.lastUnit = unit
    }
  }

  /** A unit that is out of service runs nothing, so an administrator may let the other side take over. */
  #endPrecedence(group: CatalogGroup): void {
    const context = this.#context
    const { instances, units } = group
    if (!context.has('runStates') || lostRival(context, group) === undefined) return
    for (const { dn } of instances) {
      const state = context.state.instances.get(dn)!
      const unit = units.find(each => each.dn === state.lastUnit)
      if (unit === undefined || !context.isReachable(unit)) continue
      const isUsable =
        (context.isFit(unit) || isRetried(context, unit)) && fitnessProblemOf(context, unit) === undefined
      // rule: idle-unit-loses-precedence
      if (!isUsable || context.adminOf(...unit.around, dn) !== 'unlocked') delete state.lastUnit
    }
  }

  #plan(known: CatalogGroup, wanted: ReadonlySet<CatalogUnit>): void {
    const { dn, group, units, instances } = known
    const inService = units.filter(unit => wanted.has(unit) && this.#isInService(unit))
    const unlocked = instances.filter(instance => this.#context.adminOf(instance.dn) === 'unlocked')
    const names = new Set(inService.map(({ unit }) => unit.name))
    const before = this.#context.state.plans.get(dn)
    const plan = planWithRetries(this.#context, known, unlocked, (all, current) =>
      this.#planFor(group, all, names, current),
    )
    const isNew = !isDeepStrictEqual(plan, before)
    this.#context.state.plans.set(dn, plan)
    // Other groups may depend on this group's instances.
    if (isNew) this.#context.isChanged = true
    if (!group.isAdjusted) return
    const timer = `adjust ${dn}`
    const isIdeal = isDeepStrictEqual(plan, this.#planFor(group, unlocked, names))
    // The failback delay restarts with every change of the plan.
    if (isIdeal || isNew) this.#context.stopTimer(timer)
    if (isIdeal) return
    // Do not fail back to a unit that keeps failing, which would loop forever.
    if (units.some(unit => this.#context.unit(unit).failovers > RETURNS_MAX)) this.#context.stopTimer(timer)
    else this.#context.startTimer(timer, group.adjustAfterMs)
  }

  /**
   * Plans the group without instances whose dependencies have no planned active unit, as they would displace others.
   */
  #planFor(
    group: ServiceGroup,
    instances: readonly CatalogInstance[],
    inService: ReadonlySet<string>,
    current?: readonly InstanceAssignment[],
  ): readonly PlannedAssignment[] {
    const configured = instances.map(({ instance }) => instance)
    const plan = planAssignments(group, configured, inService, current)
    const possible = instances.filter(({ needed }) => needed.every(({ dn }) => this.#isPlanned(dn, instances, plan)))
    return possible.length === instances.length ? plan : this.#planFor(group, possible, inService, current)
  }

  /**
   * True if instance `dn` has a planned active unit. For the group of `instances`, `plan` overrides the stored plan.
   */
  #isPlanned(dn: string, instances: readonly CatalogInstance[], plan: readonly PlannedAssignment[]): boolean {
    const { instance, groupDn } = this.#context.catalog.instances.get(dn)!
    const isOfGroup = instances[0]?.groupDn === groupDn
    const known = isOfGroup ? plan : this.#context.state.plans.get(groupDn)
    return assignmentsOf(known, instance.name).some(({ role }) => role === 'active')
  }

  #isInService(unit: CatalogUnit): boolean {
    // rule: unfit-unit-is-not-chosen
    if (fitnessProblemOf(this.#context, unit) !== undefined) return false
    if (triedUnitOf(this.#context, unit.dn) !== undefined) return false
    return (
      this.#context.adminOf(...unit.around) === 'unlocked' &&
      unit.components.every(component => {
        if (this.#context.isOutdated(component.dn)) return true
        const { presence } = this.#context.component(component)
        return !component.isPreinstantiable || presence === 'instantiated' || presence === 'restarting'
      })
    )
  }

  #hasWhatItNeeds({ dn, needed }: CatalogInstance): boolean {
    const state = this.#context.state.instances.get(dn)!
    const isStarted = this.#context.partsOf({ instance: dn }).some(({ mayBeActive }) => mayBeActive)
    const missing = needed.filter(each => !this.#context.isActive(each.dn) || (!isStarted && this.#isLost(each.dn)))
    const timer = `missing ${dn}`
    if (missing.length === 0) {
      this.#context.stopTimer(timer)
      state.isSuspended = false
      return true
    }
    if (state.isSuspended || !isStarted) return false
    const toleranceMs = Math.min(...missing.map(each => each.toleranceMs))
    if (toleranceMs > 0) this.#context.startTimer(timer, toleranceMs)
    else state.isSuspended = true
    return !state.isSuspended
  }

  /**
   * n1 is lost with an application and its disk. The application is released first, because its stop is shorter. The
   * disk still counts as active on n1, but n2 must not start the application without it.
   */
  #isLost(instance: string): boolean {
    const context = this.#context
    if (!context.has('earlyRelease') || context.isMaintained(context.catalog.instances.get(instance)!.groupDn))
      return false
    const active = context.partsOf({ instance }).filter(({ state }) => state === 'active')
    return !active.some(({ unit }) => context.isReachable(context.catalog.units.get(unit)!))
  }

  /**
   * The current and planned parts of an instance, with their target states. An instance that waits for a dependency
   * keeps its place in the plan, but is not assigned.
   */
  #partsOf(
    group: CatalogGroup,
    { dn, instance }: CatalogInstance,
    isWaiting: boolean,
  ): readonly (readonly [PartState, HaState])[] {
    const planned = new Map<string, HaState>()
    const plan = isWaiting ? undefined : this.#context.state.plans.get(group.dn)
    for (const { unit, role, parts: wanted } of assignmentsOf(plan, instance.name)) {
      const unitDn = `safSu=${unit},${group.dn}`
      for (const { component, part } of wanted) {
        const key = partKey({ unit: unitDn, instance: dn, part })
        if (this.#context.isOutdated(`safComp=${component},${unitDn}`)) continue
        planned.set(key, role)
        if (this.#context.state.parts.has(key)) continue
        this.#context.addPart({
          unit: unitDn,
          component: `safComp=${component},${unitDn}`,
          instance: dn,
          part,
          state: 'none',
          order: undefined,
          mayBeActive: false,
        })
      }
    }
    return this.#context.partsOf({ instance: dn }).map(part => [part, planned.get(keyOf(part)) ?? 'none'] as const)
  }

  #stepPart(part: PartState, want: HaState, phase: 'active' | 'standby'): void {
    const component = this.#context.catalog.components.get(part.component)!
    const unit = this.#context.catalog.units.get(part.unit)!
    if (part.order !== undefined || !this.#context.isReachable(unit)) return
    if (part.state === want) {
      if (want === 'none' && !part.mayBeActive) this.#drop(part)
    } else if (!component.isPreinstantiable) this.#stepPassive(part, want, phase)
    else {
      const { presence, order } = this.#context.component(component)
      if (presence === 'instantiated' && order === undefined) this.#orderNext(part, want, phase)
    }
  }

  #orderNext(part: PartState, want: HaState, phase: 'active' | 'standby'): void {
    if (part.state === 'active') {
      if (phase === 'active' && this.#mayStop(part))
        this.#context.orderPart(part, 'quiesced', this.#isShuttingDown(part))
    } else if (want === 'active') {
      if (phase === 'active' && this.#mayActivate(part)) this.#context.orderPart(part, 'active')
    } else if (want === 'none') this.#context.orderPart(part, 'none')
    else if (phase === 'standby' && this.#mayStandBy(part)) this.#context.orderPart(part, 'standby')
  }

  /** Advances a part whose component runs only while it is active; lifecycle.ts starts and stops the component. */
  #stepPassive(part: PartState, want: HaState, phase: 'active' | 'standby'): void {
    if (part.mayBeActive && this.#isCancelled(part, want)) Object.assign(part, { mayBeActive: false, state: 'none' })
    else if (part.mayBeActive) {
      // Quiescing the part stops its component, which has no other work.
      if (part.state !== 'active' || !this.#mayStop(part)) return
      part.state = 'quiesced'
    } else if (want === 'active') {
      if (phase === 'standby' || !this.#mayActivate(part)) return
      part.mayBeActive = true
      part.state = 'none'
    } else part.state = want
    this.#context.isChanged = true
  }

  /** True if the part's component has not started, and must no longer start. */
  #isCancelled(part: PartState, want: HaState): boolean {
    const { presence, order } = this.#context.state.components.get(part.component)!
    const hasStopped = order === undefined && (presence === 'uninstantiated' || presence === 'restarting')
    return this.#context.has('stopOrder') && hasStopped && (want !== 'active' || !hasDependencies(this.#context, part))
  }

  #drop(part: PartState): void {
    this.#context.dropPart(part)
    // The part's component may be able to stop now.
    this.#context.isChanged = true
  }

  #isShuttingDown({ unit, instance }: PartState): boolean {
    return this.#context.adminOf(...this.#context.catalog.units.get(unit)!.around, instance) === 'shutting_down'
  }

  /** True if all parts that depend on this one, in the same instance and unit, have stopped. */
  #mayStop(part: PartState): boolean {
    return dependentParts(this.#context, part).length === 0
  }

  #mayActivate(part: PartState): boolean {
    const { unit, component } = part
    if (!mayStart(this.#context, part)) return false
    const own = this.#context.catalog.units.get(unit)!
    // rule: activation-awaits-fitness
    if (awaitsFitness(this.#context, own) && !hasActiveRole(this.#context, own)) return false
    // rule: dependencies-first
    if (!hasDependencies(this.#context, part)) return false
    // rule: release-other-work-first
    return !this.#mustGiveUpOthers(component)
  }

  /**
   * True if the component must first release other work: active work that it loses, or standby work if it can hold only
   * one role at a time.
   */
  #mustGiveUpOthers(component: string): boolean {
    const hasBothRoles = this.#hasBothRoles(component)
    const isStandby = ({ state, order }: PartState) => state !== 'none' || order !== undefined
    return this.#hasConflict(
      component,
      part => this.#wants.get(part) !== 'active' && (part.mayBeActive || (!hasBothRoles && isStandby(part))),
    )
  }

  #mayStandBy({ component }: PartState): boolean {
    // rule: no-standby-while-active
    return this.#hasBothRoles(component) || !this.#hasConflict(component, part => part.mayBeActive)
  }

  /**
   * Each phase has one test. A preinstantiable component may have thousands of parts, and is tested once: its parts are
   * only ordered here, and no order of a phase changes the result of that phase's test.
   */
  #hasConflict(component: string, test: (part: PartState) => boolean): boolean {
    const result = this.#conflicts.get(component) ?? this.#context.partsOf({ component }).some(test)
    if (this.#context.catalog.components.get(component)!.isPreinstantiable) this.#conflicts.set(component, result)
    return result
  }

  #hasBothRoles(component: string): boolean {
    return this.#context.catalog.components.get(component)!.component.capability === 'x_active_and_y_standby'
  }
}
