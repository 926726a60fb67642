// Assigns work to service units, for each redundancy model (spec: ais 9.6). In: a group, the units in service, and the
// current assignments. Out: the planned assignments; valid ones are kept. Must not know: how and in which order work is
// handed over.

import { isDeepStrictEqual } from 'node:util'
import type { RedundancyModel, ServiceGroup, ServiceInstance } from '../../engine/config/amf/model.js'
import { inRankOrder } from './model/catalog.js'
import { type HaRole, type PartAssignment, UnitLoad } from './unit-load.js'

export interface InstanceAssignment {
  readonly instance: string
  readonly unit: string
  readonly role: HaRole
  /** The standby rank, where 1 is the first to take over. 0 for an active assignment. */
  readonly standbyRank: number
}

export interface PlannedAssignment extends InstanceAssignment {
  readonly parts: readonly PartAssignment[]
}

const BY_INSTANCE = new WeakMap<readonly InstanceAssignment[], Map<string, InstanceAssignment[]>>()

/** The assignments of one instance, in the order of the plan. A plan never changes, so it is indexed once. */
export function assignmentsOf<Assignment extends InstanceAssignment>(
  plan: readonly Assignment[] | undefined,
  instance: string,
): readonly Assignment[] {
  if (plan === undefined) return []
  let index = BY_INSTANCE.get(plan)
  if (index === undefined) {
    index = new Map()
    for (const each of plan) index.set(each.instance, [...(index.get(each.instance) ?? []), each])
    BY_INSTANCE.set(plan, index)
  }
  return (index.get(instance) ?? []) as Assignment[]
}

interface PlanInputs {
  readonly group: ServiceGroup
  readonly instances: readonly ServiceInstance[]
  readonly inService: ReadonlySet<string>
}

/** By plan: the inputs with which planning has reproduced it. A restored replica has no entry, and plans again. */
const STABLE_UNDER = new WeakMap<readonly InstanceAssignment[], PlanInputs>()

function isSameInputs(known: PlanInputs, { group, instances, inService }: PlanInputs): boolean {
  return (
    known.group === group &&
    known.instances.length === instances.length &&
    known.instances.every((each, i) => each === instances[i]) &&
    isDeepStrictEqual(known.inService, inService)
  )
}

/**
 * `instances`: in priority order. `inService`: unit names. `current`: may include units that are no longer in service.
 * The result must depend on the arguments alone, because it is reused while they stay the same.
 */
export function planAssignments(
  group: ServiceGroup,
  instances: readonly ServiceInstance[],
  inService: ReadonlySet<string>,
  current: readonly InstanceAssignment[] = [],
): readonly PlannedAssignment[] {
  const own = instances.filter(instance => instance.group === group.name)
  const inputs: PlanInputs = { group, instances: own, inService: new Set(inService) }
  const known = STABLE_UNDER.get(current)
  if (known !== undefined && isSameInputs(known, inputs)) return current as readonly PlannedAssignment[]
  const plan = new Plan(group, own, inService, current)
  MODELS[group.redundancy](plan)
  const { result } = plan
  if (isDeepStrictEqual(result, current)) STABLE_UNDER.set(result, inputs)
  return result
}

class Plan {
  readonly group: ServiceGroup
  readonly instances: readonly ServiceInstance[]
  /** The loads of the units in service, in order of preference. */
  readonly loads: readonly UnitLoad[]
  readonly #current: readonly InstanceAssignment[]

  constructor(
    group: ServiceGroup,
    instances: readonly ServiceInstance[],
    inService: ReadonlySet<string>,
    current: readonly InstanceAssignment[],
  ) {
    this.group = group
    this.instances = instances
    this.loads = inRankOrder(group.units.filter(({ name }) => inService.has(name))).map(unit => new UnitLoad(unit))
    this.#current = current
  }

  /** True if the unit currently has an assignment in that role. */
  does(load: UnitLoad, role: HaRole): boolean {
    return this.#current.some(each => each.unit === load.unit.name && each.role === role)
  }

  /** The units that currently have the instance in that role, ordered by standby rank. */
  holders({ name }: ServiceInstance, role: HaRole): readonly UnitLoad[] {
    return assignmentsOf(this.#current, name)
      .filter(each => each.role === role)
      .sort((a, b) => a.standbyRank - b.standbyRank)
      .flatMap(({ unit }) => this.loads.find(load => load.unit.name === unit) ?? [])
  }

  /** Sorts the units by the instance's preferences, then by lowest load. */
  bestFor(instance: ServiceInstance, role: HaRole, loads = this.loads): readonly UnitLoad[] {
    const rankOf = ({ unit }: UnitLoad) => instance.rankedUnits[unit.name] ?? Number.POSITIVE_INFINITY
    return loads.toSorted((a, b) => {
      const [first, second] = [rankOf(a), rankOf(b)]
      return first === second ? a[role].length - b[role].length || a.size - b.size : first - second
    })
  }

  /** Assigns the instance to the first of these units that has capacity. */
  give(instance: ServiceInstance, role: HaRole, loads: readonly UnitLoad[]): boolean {
    const max = role === 'active' ? this.group.maxActive : this.group.maxStandby
    return loads.some(load => load[role].length < max && load.add(instance, role))
  }

  get result(): readonly PlannedAssignment[] {
    return this.instances.flatMap(instance => {
      const { name } = instance
      const holders = (role: HaRole) => this.loads.filter(load => load.roleOf(instance) === role)
      const before = this.holders(instance, 'standby')
      const placeOf = (load: UnitLoad) => (before.includes(load) ? before.indexOf(load) : before.length)
      const standbys = holders('standby').sort((a, b) => placeOf(a) - placeOf(b))
      const planned = (load: UnitLoad, role: HaRole, standbyRank: number) => ({
        instance: name,
        unit: load.unit.name,
        role,
        standbyRank,
        parts: load.partsOf(instance),
      })
      return [
        ...holders('active').map(load => planned(load, 'active', 0)),
        ...standbys.map((load, i) => planned(load, 'standby', i + 1)),
      ]
    })
  }
}

const MODELS: Readonly<Record<RedundancyModel, (plan: Plan) => void>> = {
  '2n': planPair,
  nplusm: planNPlusM,
  nway: planNWay,
  nwayactive: planNWayActive,
  noredundancy: planSingles,
}

/** 2N: one unit is active for all instances, and another is their standby. */
function planPair(plan: Plan): void {
  const { loads, group, instances } = plan
  const active =
    loads.find(load => plan.does(load, 'active')) ?? loads.find(load => plan.does(load, 'standby')) ?? loads[0]
  if (active === undefined) return
  const others = loads.filter(load => load !== active)
  const standby = group.standbyUnits === 0 ? undefined : (others.find(load => plan.does(load, 'standby')) ?? others[0])
  for (const instance of instances) {
    active.add(instance, 'active')
    if (standby !== undefined) standby.add(instance, 'standby')
  }
}

/** N+M: some units are active, and the others are standbys for several of them. */
function planNPlusM(plan: Plan): void {
  const { loads, instances } = plan
  const [activeCount, standbyCount] = countUnits(plan.group, instances.length, loads.length)
  // A standby takes over an instance without an active unit, and gives up its other standby assignments.
  const heirs = instances.flatMap(instance =>
    plan.holders(instance, 'active').length > 0 ? [] : plan.holders(instance, 'standby').slice(0, 1),
  )
  const working = loads.filter(load => plan.does(load, 'active'))
  const idle = loads.filter(load => !plan.does(load, 'active') && !plan.does(load, 'standby'))
  const actives = unique([...working, ...heirs, ...idle, ...loads]).slice(0, activeCount)
  const others = loads.filter(load => !actives.includes(load))
  const ready = others.filter(load => plan.does(load, 'standby'))
  const standbys = unique([...ready, ...others]).slice(0, standbyCount)
  spread(plan, 'active', inOrderOf(loads, actives))
  spread(plan, 'standby', inOrderOf(loads, standbys))
}

/**
 * Splits the units into active and standby. As units are lost, spares are dropped first, then standbys, then active
 * units.
 */
function countUnits(group: ServiceGroup, instances: number, units: number): readonly [active: number, standby: number] {
  const { activeUnits, standbyUnits, maxActive, maxStandby } = group
  const leastActive = Math.min(activeUnits, Math.max(1, Math.ceil(instances / maxActive)))
  const leastStandby = Math.min(standbyUnits, Math.max(1, Math.ceil(instances / maxStandby)))
  if (units >= activeUnits + standbyUnits) return [activeUnits, standbyUnits]
  if (units >= activeUnits + leastStandby) return [activeUnits, units - activeUnits]
  if (units >= leastActive + leastStandby) return [units - leastStandby, leastStandby]
  if (units >= leastActive) return [leastActive, units - leastActive]
  return [units, 0]
}

/** Distributes the instances evenly, but keeps existing assignments in place. */
function spread(plan: Plan, role: HaRole, loads: readonly UnitLoad[]): void {
  const left: ServiceInstance[] = []
  for (const instance of plan.instances) {
    const holders = plan.holders(instance, role)
    const successors = role === 'active' ? plan.holders(instance, 'standby') : []
    const known = [...holders, ...successors].filter(load => loads.includes(load))
    if (!plan.give(instance, role, known)) left.push(instance)
  }
  for (const [at, load] of loads.entries()) {
    const total = left.length + loads.slice(at).reduce((sum, each) => sum + each[role].length, 0)
    const share = Math.ceil(total / (loads.length - at))
    for (const instance of [...left]) {
      if (load[role].length >= share) break
      if (plan.give(instance, role, [load])) left.splice(left.indexOf(instance), 1)
    }
  }
  for (const instance of left) plan.give(instance, role, loads)
}

/** N-way: each instance has one active unit and ranked standbys, and any unit can hold either role. */
function planNWay(plan: Plan): void {
  for (const instance of plan.instances) {
    const known = [...plan.holders(instance, 'active'), ...plan.holders(instance, 'standby')]
    plan.give(instance, 'active', unique([...known, ...plan.bestFor(instance, 'active')]))
  }
  for (const instance of plan.instances) {
    const standbys = unique([...plan.holders(instance, 'standby'), ...plan.bestFor(instance, 'standby')])
    for (let i = 0; i < instance.standbyAssignments; i++) if (!plan.give(instance, 'standby', standbys)) break
  }
}

function planNWayActive(plan: Plan): void {
  for (const instance of plan.instances) {
    const units = unique([...plan.holders(instance, 'active'), ...plan.bestFor(instance, 'active')])
    for (let i = 0; i < instance.activeAssignments; i++) if (!plan.give(instance, 'active', units)) break
  }
}

/** No redundancy: each unit has at most one instance. */
function planSingles(plan: Plan): void {
  const free = () => plan.loads.filter(load => load.size === 0)
  const waiting = plan.instances.filter(instance => {
    const known = plan.holders(instance, 'active').filter(load => load.size === 0)
    return !plan.give(instance, 'active', known)
  })
  for (const instance of waiting) plan.give(instance, 'active', plan.bestFor(instance, 'active', free()))
}

function unique<Item>(items: readonly Item[]): readonly Item[] {
  return [...new Set(items)]
}

function inOrderOf<Item>(order: readonly Item[], items: readonly Item[]): readonly Item[] {
  return order.filter(item => items.includes(item))
}
