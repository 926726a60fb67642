// Administrative operations (spec: ais 9.3): lock, unlock, restart, repair, swap and adjust. In: an operation and a
// distinguished name. Out: state changes, or a refusal.

import type { PlannedAssignment } from './assignment.js'
import type { ManagerContext } from './context.js'
import { possibleCopiesOf } from './copies/run-state.js'
import type { Catalog, CatalogComponent, CatalogUnit } from './model/catalog.js'
import { noteRecovery } from './retries.js'
import type { AdminState } from './state.js'

export const AMF_OPERATIONS = [
  'unlock',
  'lock',
  'shutdown',
  'lock-instantiation',
  'unlock-instantiation',
  'restart',
  'repaired',
  'swap',
  'adjust',
] as const
export type AmfOperation = (typeof AMF_OPERATIONS)[number]

/** `no_op`: the entity is already in the requested state. */
export type AmfRefusal = 'not_exist' | 'bad_operation' | 'no_op'

/** For each operation, the reason given when it is refused for an existing entity. */
export const OPERATION_BLOCKERS: Readonly<Record<AmfOperation, string>> = {
  unlock: 'it is locked for instantiation; run unlock-instantiation first',
  lock: 'it is locked for instantiation, or is a component, which cannot be locked',
  shutdown: 'it is locked for instantiation, or is a component, which cannot be locked',
  'lock-instantiation': 'it is not locked; lock it first',
  'unlock-instantiation': 'it is not locked for instantiation',
  restart: 'it has no running component that is not already starting or stopping',
  repaired: 'there is nothing to repair: it has no disabled unit or node',
  swap: 'it has no active unit, or no standby that is ready to take over',
  adjust: 'this operation applies only to service groups',
}

type Locking = Exclude<AmfOperation, 'restart' | 'repaired' | 'swap' | 'adjust'>

/** The administrative state transitions. An operation without an entry is refused. */
const NEXT: Readonly<Record<AdminState, Partial<Record<Locking, AdminState>>>> = {
  unlocked: { unlock: 'unlocked', lock: 'locked', shutdown: 'shutting_down' },
  shutting_down: { unlock: 'unlocked', lock: 'locked', shutdown: 'shutting_down' },
  locked: { unlock: 'unlocked', lock: 'locked', shutdown: 'locked', 'lock-instantiation': 'locked_instantiation' },
  locked_instantiation: { 'lock-instantiation': 'locked_instantiation', 'unlock-instantiation': 'locked' },
}

/** The units that the entity contains, or belongs to. */
export function unitsOf({ units, components }: Catalog, dn: string): readonly CatalogUnit[] {
  const unit = components.get(dn)?.unitDn
  return [...units.values()].filter(each => each.dn === unit || each.around.includes(dn))
}

export class Administration {
  readonly #context: ManagerContext

  constructor(context: ManagerContext) {
    this.#context = context
  }

  /** Returns the refusal, or undefined on success. */
  perform(operation: AmfOperation, dn: string): AmfRefusal | undefined {
    const { catalog } = this.#context
    if (!catalog.lockable.has(dn) && !catalog.components.has(dn)) return 'not_exist'
    switch (operation) {
      case 'restart':
        return this.#restart(dn)
      case 'repaired':
        return this.#repaired(dn)
      case 'swap':
        return this.#swap(dn)
      case 'adjust':
        return this.#adjust(dn)
      default:
        return this.#lock(operation, dn)
    }
  }

  #lock(operation: Locking, dn: string): AmfRefusal | undefined {
    const { admin } = this.#context.state
    const before = admin.get(dn) ?? 'unlocked'
    const next = this.#context.catalog.lockable.has(dn) ? NEXT[before][operation] : undefined
    if (next === undefined) return 'bad_operation'
    if (next === before) return 'no_op'
    if (next === 'unlocked') admin.delete(dn)
    else admin.set(dn, next)
    return undefined
  }

  /** Locks each entity that is shutting down once it has no work left. */
  finishShutdowns(): void {
    for (const [dn, state] of this.#context.state.admin) {
      if (state !== 'shutting_down') continue
      const isBusy = [...this.#context.state.parts.values()].some(
        ({ unit, instance }) => instance === dn || this.#context.catalog.units.get(unit)!.around.includes(dn),
      )
      if (isBusy) continue
      this.#context.state.admin.set(dn, 'locked')
      this.#context.isChanged = true
    }
  }

  #restart(dn: string): AmfRefusal | undefined {
    const one = this.#context.catalog.components.get(dn)
    const components = one === undefined ? this.#componentsOf(dn) : [one]
    const running = components.filter(component => {
      const { presence, order } = this.#context.component(component)
      return presence === 'instantiated' && order === undefined
    })
    if (running.length === 0) return 'bad_operation'
    for (const component of running) this.#context.stop(component, 'restarting', 'terminate')
    return undefined
  }

  #componentsOf(dn: string): readonly CatalogComponent[] {
    return unitsOf(this.#context.catalog, dn).flatMap(unit => unit.components)
  }

  /** Re-enables a unit after `retry_after`. Unlike an administrator, the timer cannot vouch for a copy. */
  retry(unitDn: string): void {
    this.#repaired(unitDn, true)
    noteRecovery(this.#context, this.#context.catalog.units.get(unitDn)!)
  }

  /** Re-enables the entity. Components that may still be running are cleaned up again. */
  #repaired(dn: string, isAutomatic = false): AmfRefusal | undefined {
    const units = unitsOf(this.#context.catalog, dn)
    const node = this.#context.state.nodes.get(dn)
    const copies = units
      .filter(unit => !isAutomatic && this.#context.has('runStates') && this.#context.isReachable(unit))
      .flatMap(unit => possibleCopiesOf(this.#context, unit.components))
    for (const component of copies) this.#cleanUpRepaired(component)
    const broken = units.filter(unit => !this.#context.unit(unit).isEnabled)
    if (broken.length + copies.length === 0 && node?.isEnabled !== false) return 'bad_operation'
    if (node !== undefined) Object.assign(node, { isEnabled: true, isRepairing: false, unitFailovers: 0 })
    for (const unit of broken) {
      Object.assign(this.#context.unit(unit), { isEnabled: true, isRepairing: false, failovers: 0 })
      delete this.#context.unit(unit).hasRecovered
      for (const component of unit.components) {
        const state = this.#context.component(component)
        if (state.presence === 'instantiation_failed') state.presence = 'uninstantiated'
        else if (state.presence === 'termination_failed') {
          if (this.#context.has('cleanupRetries')) state.attempts = 0
          this.#context.stopTimer(`cleanup ${component.dn}`)
          this.#cleanUpRepaired(component)
        }
      }
    }
    return undefined
  }

  #cleanUpRepaired(component: CatalogComponent): void {
    this.#context.stop(component, 'terminating')
    const { order } = this.#context.component(component)
    if (order !== undefined && this.#context.has('runStates')) order.isRepair = true
  }

  /** Swaps the active unit of a service instance with its first standby. */
  #swap(dn: string): AmfRefusal | undefined {
    const instance = this.#context.catalog.instances.get(dn)
    if (instance === undefined) return 'bad_operation'
    const { groupDn } = instance
    const { redundancy } = this.#context.catalog.groups.get(groupDn)!.group
    const plan = this.#context.state.plans.get(groupDn) ?? []
    const own = plan.filter(each => each.instance === instance.instance.name)
    const active = own.find(({ role }) => role === 'active')?.unit
    const standby = own.find(({ standbyRank }) => standbyRank === 1)?.unit
    if (active === undefined || standby === undefined) return 'bad_operation'
    this.#context.state.plans.set(
      groupDn,
      plan.flatMap(each => {
        if (redundancy === 'nway' && each.instance !== instance.instance.name) return each
        if (each.unit === active) return each.role === 'active' ? { ...each, unit: standby } : []
        if (each.unit !== standby) return each
        return redundancy === 'nplusm' ? [] : ({ ...each, unit: active } satisfies PlannedAssignment)
      }),
    )
    return undefined
  }

  /** Discards the group's plan, so that work is reassigned by rank. */
  #adjust(dn: string): AmfRefusal | undefined {
    const group = this.#context.catalog.groups.get(dn)
    if (group === undefined) return 'bad_operation'
    for (const unit of group.units) this.#context.unit(unit).failovers = 0
    this.#context.state.plans.delete(dn)
    return undefined
  }
}
