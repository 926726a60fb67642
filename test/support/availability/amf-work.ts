// Checks assignments against the model: each component's capacity, the roles it may combine, and the order of the parts
// of a service instance. In: running components, and an order for one of them. Throws if the order is invalid.

import assert from 'node:assert/strict'
import type { AmfModel, Component, ServiceInstance } from '../../../src/engine/config/amf/model.js'
import type { AmfOrder } from '../../../src/failover/manager/manager.js'
import type { RunningComponent } from './amf-world.js'

type Assignment = AmfOrder & { readonly kind: 'assign' }

export class AmfWork {
  /** Instances that one unit does at a time. */
  readonly exclusive: string[] = []
  readonly #components = new Map<string, Component>()
  readonly #instances = new Map<string, ServiceInstance>()

  /** Adds a model, keeping the entities of earlier ones. */
  learn({ applications }: AmfModel): void {
    for (const { groups, instances } of applications) {
      for (const { group, name } of instances) {
        const isExclusive = groups.find(each => each.name === group)?.redundancy !== 'nwayactive'
        if (isExclusive && !this.exclusive.includes(name)) this.exclusive.push(name)
      }
    }
    for (const { name: application, groups, instances } of applications) {
      for (const instance of instances) this.#instances.set(`safSi=${instance.name},safApp=${application}`, instance)
      for (const group of groups) {
        for (const unit of group.units) {
          for (const component of unit.components) {
            const around = `safSu=${unit.name},safSg=${group.name},safApp=${application}`
            this.#components.set(`safComp=${component.name},${around}`, component)
          }
        }
      }
    }
  }

  /** `neighbours`: what runs on the same node. `isToBeActive`: for that work, the component becomes active, too. */
  check(
    component: RunningComponent,
    order: Assignment,
    neighbours: ReadonlyMap<string, RunningComponent>,
    isToBeActive: (key: string) => boolean,
  ): void {
    if (order.to === 'active' || order.to === 'standby') this.#checkRoom(component, order, isToBeActive)
    const parts = this.#instances.get(order.instance)!.parts
    const unit = unitOf(component.name)
    const own = [...neighbours.values()].filter(({ name }) => unitOf(name) === unit)
    // A crashed component has no role, but the manager may not know that yet.
    const hasAll = [...this.#components.keys()].filter(name => unitOf(name) === unit).length === own.length
    if (order.to !== 'active' || !hasAll) return
    const roleOf = (part: string) =>
      own.map(({ work }) => work.get(`${order.instance} ${part}`)).find(role => role !== undefined)
    for (const needed of parts.find(({ name }) => name === order.part)?.dependencies ?? [])
      assert.equal(roleOf(needed), 'active', `${order.part} becomes active on ${unit} before ${needed}`)
  }

  #checkRoom(
    { name, work }: RunningComponent,
    { instance, part, to }: Assignment,
    isToBeActive: (key: string) => boolean,
  ): void {
    const { capability, maxActive, maxStandby } = this.#components.get(name)!
    const others = [...work].filter(([key]) => key !== `${instance} ${part}`).map(([, role]) => role)
    const count = others.filter(role => role === to).length + 1
    const max = to === 'active' ? maxActive : maxStandby
    assert.ok(count <= max, `${name} gets ${count} times ${to}, and can take ${max}`)
    if (capability === 'x_active_and_y_standby') return
    const other = to === 'active' ? 'standby' : 'active'
    const isBoth = [...work].some(
      ([key, role]) => key !== `${instance} ${part}` && role === other && !(to === 'active' && isToBeActive(key)),
    )
    assert.ok(!isBoth, `${name} becomes ${to} while it is ${other} for others`)
  }

  /** The units with a component that holds a part of the instance in that role. */
  unitsOf(components: readonly RunningComponent[], instance: string, role: string): readonly string[] {
    const units = components.flatMap(({ name, work }) =>
      [...work].some(([key, is]) => is === role && key.startsWith(`safSi=${instance},`)) ? [unitOf(name)] : [],
    )
    return [...new Set(units)].sort()
  }
}

function unitOf(component: string): string {
  return /safSu=([^,]+)/.exec(component)![1]!
}
