// Tracks the load and remaining capacity of a service unit. In: service instances with a role. Out: which component
// takes which part of them. A unit takes an instance only as a whole.

import type { Component, ServiceInstance, ServiceUnit } from '../../engine/config/amf/model.js'
import { isPreinstantiable } from './model/catalog.js'

export type HaRole = 'active' | 'standby'

/** The assignment of one part of a service instance to one component of the unit. */
export interface PartAssignment {
  readonly component: string
  readonly part: string
}

interface ComponentLoad {
  readonly component: Component
  active: number
  standby: number
}

export class UnitLoad {
  readonly unit: ServiceUnit
  readonly #components: readonly ComponentLoad[]
  readonly #assigned = new Map<string, { readonly role: HaRole; readonly parts: readonly PartAssignment[] }>()
  readonly active: ServiceInstance[] = []
  readonly standby: ServiceInstance[] = []

  constructor(unit: ServiceUnit) {
    this.unit = unit
    this.#components = unit.components.map(component => ({ component, active: 0, standby: 0 }))
  }

  get size(): number {
    return this.active.length + this.standby.length
  }

  roleOf({ name }: ServiceInstance): HaRole | undefined {
    return this.#assigned.get(name)?.role
  }

  /** Which component has which part of an instance that is assigned to this unit. */
  partsOf({ name }: ServiceInstance): readonly PartAssignment[] {
    return this.#assigned.get(name)?.parts ?? []
  }

  /** Assigns the instance to the unit. Returns false, and changes nothing, if a part fits no component. */
  add(instance: ServiceInstance, role: HaRole): boolean {
    if (this.#assigned.has(instance.name)) return false
    const taken: { readonly load: ComponentLoad; readonly part: string }[] = []
    for (const { name, type } of instance.parts) {
      const load = this.#components.find(each => each.component.types.includes(type) && hasRoom(each, role))
      if (load === undefined) {
        for (const each of taken) each.load[role]--
        return false
      }
      load[role]++
      taken.push({ load, part: name })
    }
    const parts = taken.map(({ load, part }) => ({ component: load.component.name, part }))
    this.#assigned.set(instance.name, { role, parts })
    this[role].push(instance)
    return true
  }
}

function hasRoom({ component, active, standby }: ComponentLoad, role: HaRole): boolean {
  const { maxActive, maxStandby } = component
  // A component that runs only while it is active takes one assignment at a time.
  switch (isPreinstantiable(component) ? component.capability : 'one_active_or_one_standby') {
    case 'x_active_and_y_standby':
      return role === 'active' ? active < maxActive : standby < maxStandby
    case 'x_active_or_y_standby':
      return role === 'active' ? standby === 0 && active < maxActive : active === 0 && standby < maxStandby
    case 'one_active_or_y_standby':
      return role === 'active' ? active + standby === 0 : active === 0 && standby < maxStandby
    case 'one_active_or_one_standby':
      return active + standby === 0
    case 'x_active':
      return role === 'active' && active < maxActive
    case '1_active':
    case 'non_preinstantiable':
      return role === 'active' && active === 0
  }
}
