// The availability manager's state as a tree: applications, assignments, and the SA Forum states under their standard
// names (spec: ais 9.3). In: the manager's state. Out: plain data.

import type { RedundancyModel, ServiceGroup, ServiceInstance } from '../../../engine/config/amf/model.js'
import { ManagerContext } from '../context.js'
import { fenceTestLines } from '../fence-tests.js'
import { isLost } from '../fencing.js'
import { fitnessProblemOf } from '../fitness.js'
import { isDoneNow } from '../history.js'
import {
  Catalog,
  type CatalogComponent,
  type CatalogGroup,
  type CatalogInstance,
  type CatalogUnit,
} from '../model/catalog.js'
import { differingFiles } from '../model/model-copies.js'
import { pendingReason } from '../model/model-preview.js'
import { triedUnitOf } from '../model/program-trials.js'
import type { AdminState, AmfEventKind, AmfOwner, AmfState, PartState, Presence } from '../state.js'
import { amfEventLines } from './event-lines.js'

export type OperationalState = 'enabled' | 'disabled'
export type ReadinessState = 'out_of_service' | 'in_service' | 'stopping'
export type AmfHaState = 'active' | 'standby' | 'quiesced' | 'quiescing'
export type InstanceAssignmentState = 'unassigned' | 'partially_assigned' | 'fully_assigned'

/** `dn` is the distinguished name. Timestamps come from the clocks of the nodes that reported them. */
interface NamedThing {
  readonly name: string
  readonly dn: string
}

/** The state of the availability manager: its nodes, what runs on them, and recent events. */
export interface AmfOverview extends NamedThing {
  readonly administrative: AdminState
  /** False during startup, while units may still be starting and no work is assigned. */
  readonly isStarted: boolean
  /** Set while a loaded model is not in force yet: the reason. */
  readonly pendingModel?: string
  /** The ids of the running nodes whose amf.conf is missing, or is not the loaded model. Absent if there are none. */
  readonly differingFiles?: readonly number[]
  readonly nodes: readonly AmfNodeInfo[]
  readonly applications: readonly AmfApplicationInfo[]
  /** The most recent events, oldest first. */
  readonly events: readonly AmfEventInfo[]
}

export interface AmfNodeInfo extends NamedThing {
  readonly administrative: AdminState
  readonly operational: OperationalState
  /** The process that starts and stops the node's components. */
  readonly agent: AmfOwner | undefined
  /** Set while the node has no agent, and may still be running components. */
  readonly isLost?: true
  /** Set while the node's agent is shutting down. */
  readonly isLeaving?: true
  /** Set while the node's fence device fails its periodic test. */
  readonly isFenceFailing?: true
  readonly since: Date | undefined
}

export interface AmfApplicationInfo extends NamedThing {
  readonly administrative: AdminState
  readonly groups: readonly ServiceGroupInfo[]
  readonly instances: readonly ServiceInstanceInfo[]
}

export interface ServiceGroupInfo extends NamedThing {
  readonly administrative: AdminState
  readonly redundancy: RedundancyModel
  /** Set in maintenance mode. The group is then not monitored, and its states are the last known ones. */
  readonly maintenance?: 'beginning' | 'on' | 'ending'
  readonly units: readonly ServiceUnitInfo[]
}

export interface ServiceUnitInfo extends NamedThing {
  readonly node: string
  readonly administrative: AdminState
  readonly operational: OperationalState
  readonly readiness: ReadinessState
  readonly presence: Presence
  readonly assignments: readonly UnitAssignmentInfo[]
  readonly components: readonly ComponentInfo[]
}

export interface UnitAssignmentInfo {
  readonly instance: string
  readonly ha: AmfHaState
  readonly since: Date | undefined
}

export interface ComponentInfo extends NamedThing {
  readonly operational: OperationalState
  readonly readiness: ReadinessState
  readonly presence: Presence
  readonly since: Date | undefined
  /** The component's assignments. `part` is the component service instance. */
  readonly assignments: readonly { readonly instance: string; readonly part: string; readonly ha: AmfHaState }[]
}

export interface ServiceInstanceInfo extends NamedThing {
  readonly group: string
  readonly administrative: AdminState
  readonly assignment: InstanceAssignmentState
  /** The maintenance mode of its group. */
  readonly maintenance?: 'beginning' | 'on' | 'ending'
  /** Since when the instance has been active, or has had no active unit. */
  readonly since: Date | undefined
  /** The names of the instance's active units; `standby` lists its standby units. */
  readonly active: readonly string[]
  readonly standby: readonly string[]
}

export interface AmfEventInfo {
  /** The event's sequence number, which is higher than that of all earlier events. */
  readonly number: number
  readonly at: Date | undefined
  readonly what: AmfEventKind
  /** The distinguished name of the entity. `instance` is a distinguished name too. */
  readonly name: string
  readonly instance?: string
  readonly reason?: string | undefined
  /** @internal */
  readonly isKillDue?: true
  /** A human-readable description of the event. */
  readonly text: string
  /** True if the event reports a failure or an outage. */
  readonly isBad: boolean
}

export function overviewOfAmf(state: AmfState): AmfOverview {
  return new Overview(new ManagerContext(new Catalog(state.model), state)).all()
}

/** How many units should have an instance in each role. */
export function wantedAssignments(
  { redundancy, standbyUnits }: ServiceGroup,
  { activeAssignments, standbyAssignments }: ServiceInstance,
): { readonly active: number; readonly standby: number } {
  if (redundancy === 'nwayactive') return { active: activeAssignments, standby: 0 }
  if (redundancy === 'noredundancy') return { active: 1, standby: 0 }
  return { active: 1, standby: redundancy === 'nway' ? standbyAssignments : Math.min(1, standbyUnits) }
}

class Overview {
  readonly #context: ManagerContext

  constructor(context: ManagerContext) {
    this.#context = context
  }

  all(): AmfOverview {
    const { catalog, state } = this.#context
    const { model } = state
    const pendingModel = pendingReason(this.#context)
    const files = differingFiles(state)
    return {
      name: model.name,
      dn: catalog.clusterDn,
      administrative: this.#admin(catalog.clusterDn),
      isStarted: state.isStarted,
      ...(pendingModel !== undefined && { pendingModel }),
      ...(files.length > 0 && { differingFiles: files }),
      nodes: Array.from(catalog.nodes, ([dn, { name }]) => {
        const { owner, isEnabled, isLeaving } = state.nodes.get(dn)!
        const operational = isEnabled ? 'enabled' : 'disabled'
        return {
          name,
          dn,
          administrative: this.#admin(dn),
          operational,
          agent: owner,
          ...(isLost(this.#context, dn) && { isLost: true }),
          ...(isLeaving && owner && { isLeaving }),
          ...(fenceTestLines(this.#context, dn).length > 0 && { isFenceFailing: true }),
          since: this.since(dn),
        }
      }),
      applications: model.applications.map(({ name }) => {
        const dn = `safApp=${name}`
        const groups = [...catalog.groups.values()].filter(group => group.dn.endsWith(`,${dn}`))
        return {
          name,
          dn,
          administrative: this.#admin(dn),
          groups: groups.map(group => this.#group(group)),
          instances: groups.flatMap(group => group.instances.map(instance => this.#instance(instance, group))),
        }
      }),
      events: amfEventLines(state).map(({ event, ...line }) => ({ ...event, at: dateOfMs(event.at), ...line })),
    }
  }

  #admin(dn: string): AdminState {
    return this.#context.adminOf(dn)
  }

  #maintenance(groupDn: string): Pick<ServiceGroupInfo, 'maintenance'> {
    const phase = this.#context.state.maintenance?.get(groupDn)?.phase
    return phase === undefined ? {} : { maintenance: phase === 'announced' ? 'beginning' : phase }
  }

  since(key: string): Date | undefined {
    return dateOfMs(this.#context.state.facts.get(key)?.since)
  }

  #group({ dn, group, units }: CatalogGroup): ServiceGroupInfo {
    return {
      name: group.name,
      dn,
      administrative: this.#admin(dn),
      redundancy: group.redundancy,
      ...this.#maintenance(dn),
      units: units.map(unit => this.#unit(unit)),
    }
  }

  #unit(unit: CatalogUnit): ServiceUnitInfo {
    const { dn, components } = unit
    const parts = this.#context.partsOf({ unit: dn }).filter(part => isDoneNow(this.#context, part))
    const instances = [...new Set(parts.map(({ instance }) => instance))]
    const readiness = readinessOf(this.#context, unit)
    return {
      name: unit.unit.name,
      dn,
      node: unit.unit.node,
      administrative: this.#admin(dn),
      operational: this.#context.unit(unit).isEnabled ? 'enabled' : 'disabled',
      readiness,
      presence: presenceOf(this.#context, components),
      assignments: instances.flatMap(instance => {
        const ha = wholeStateOf(
          this.#context,
          parts.filter(part => part.instance === instance),
        )
        return ha === undefined ? [] : { instance: nameInDn(instance), ha, since: this.since(`${dn} ${instance}`) }
      }),
      components: components.map(component => this.#component(component, readiness)),
    }
  }

  #component(component: CatalogComponent, ofUnit: ReadinessState): ComponentInfo {
    const { dn } = component
    const { presence } = this.#context.component(component)
    const isEnabled = presence !== 'instantiation_failed' && presence !== 'termination_failed'
    return {
      name: component.component.name,
      dn,
      operational: isEnabled ? 'enabled' : 'disabled',
      readiness: isEnabled ? ofUnit : 'out_of_service',
      presence,
      since: this.since(dn),
      assignments: this.#context.partsOf({ component: dn }).flatMap(part => {
        const ha = isDoneNow(this.#context, part) ? haStateOf([part]) : undefined
        return ha === undefined ? [] : { instance: nameInDn(part.instance), part: part.part, ha }
      }),
    }
  }

  #instance({ dn, instance }: CatalogInstance, { dn: groupDn, group }: CatalogGroup): ServiceInstanceInfo {
    const having = (ha: AmfHaState) => unitsWith(this.#context, dn, ha).map(({ unit }) => unit.name)
    const [active, standby] = [having('active'), having('standby')]
    const wanted = wantedAssignments(group, instance)
    const isFull = active.length >= wanted.active && standby.length >= wanted.standby
    return {
      name: instance.name,
      dn,
      group: nameInDn(groupDn),
      ...this.#maintenance(groupDn),
      administrative: this.#admin(dn),
      assignment: active.length === 0 ? 'unassigned' : isFull ? 'fully_assigned' : 'partially_assigned',
      since: this.since(dn),
      active,
      standby,
    }
  }
}

/** The units that currently serve the instance in that HA state. */
export function unitsWith(context: ManagerContext, instanceDn: string, ha: AmfHaState): readonly CatalogUnit[] {
  const parts = context.partsOf({ instance: instanceDn }).filter(part => isDoneNow(context, part))
  const units = [...new Set(parts.map(({ unit }) => unit))]
  return units
    .filter(
      dn =>
        wholeStateOf(
          context,
          parts.filter(({ unit }) => unit === dn),
        ) === ha,
    )
    .map(dn => context.catalog.units.get(dn)!)
}

/** A unit is active only when all parts of the instance are. */
function wholeStateOf({ catalog }: ManagerContext, parts: readonly PartState[]): AmfHaState | undefined {
  const ha = haStateOf(parts)
  return ha === 'active' && parts.length < catalog.instances.get(parts[0]!.instance)!.instance.parts.length
    ? undefined
    : ha
}

/** The combined HA state of the parts of one instance on a unit or component. Undefined if none is confirmed. */
function haStateOf(parts: readonly PartState[]): AmfHaState | undefined {
  if (parts.some(({ order }) => order?.to === 'quiesced' && order.isGraceful)) return 'quiescing'
  const [{ state }] = parts as [PartState]
  if (parts.every(part => part.state === state)) return state === 'none' ? undefined : state
  return parts.some(part => part.state === 'quiesced') ? 'quiesced' : undefined
}

export function readinessOf(context: ManagerContext, unit: CatalogUnit): ReadinessState {
  const admin = context.adminOf(...unit.around)
  const runs = unit.components.every(component => {
    const { presence } = context.component(component)
    return !component.isPreinstantiable || presence === 'instantiated' || presence === 'restarting'
  })
  if (!runs || !context.isFit(unit) || admin === 'locked') return 'out_of_service'
  if (fitnessProblemOf(context, unit) !== undefined || triedUnitOf(context, unit.dn)) return 'out_of_service'
  return admin === 'shutting_down' ? 'stopping' : 'in_service'
}

function presenceOf(context: ManagerContext, components: readonly CatalogComponent[]): Presence {
  const all = components.map(component => context.component(component).presence)
  const some: readonly Presence[] = ['termination_failed', 'instantiation_failed', 'terminating', 'instantiating']
  const found = some.find(presence => all.includes(presence))
  if (found !== undefined) return found
  if (all.every(presence => presence === 'restarting')) return 'restarting'
  const own = components.filter(component => component.isPreinstantiable)
  const counted = own.length === 0 ? components : own
  const isOff = counted.some(component => context.component(component).presence === 'uninstantiated')
  return isOff ? 'uninstantiated' : 'instantiated'
}

/** Returns the entity's own name: `a` for `safSu=a,safSg=g`. */
export function nameInDn(dn: string): string {
  return /=([^,]*)/.exec(dn)?.[1] ?? dn
}

function dateOfMs(ms: number | undefined): Date | undefined {
  return ms === undefined ? undefined : new Date(ms)
}
