// The text output of `corosync-amf status`: each application with its assignments, then its units and their faults. In:
// the overview. Out: lines.

import type {
  AmfOverview,
  ServiceGroupInfo,
  ServiceInstanceInfo,
  ServiceUnitInfo,
} from '../failover/manager/explanations/overview.js'

interface Lockable {
  readonly administrative: string
}

/** Formats the overview as lines of text. Normal states, such as unlocked, are omitted. */
export function* availabilityLines(overview: AmfOverview): Generator<string> {
  const { name, nodes, applications, isStarted } = overview
  yield `cluster ${name}${lockOf(overview)}${isStarted ? '' : ': units are starting and have no assignments yet'}`
  for (const node of nodes) {
    const present = node.isLeaving ? 'shutting down' : 'ready'
    const absent = node.isLost ? 'LOST (may still run components)' : 'no agent'
    const state = node.agent === undefined ? absent : node.operational === 'disabled' ? 'GIVEN UP' : present
    yield `  node ${node.name}: ${state}${sinceText(node.since)}${lockOf(node)}${node.isFenceFailing ? ', FENCE TEST FAILED' : ''}`
  }
  for (const application of applications) {
    yield `application ${application.name}${lockOf(application)}`
    for (const instance of application.instances) {
      yield `  instance ${instance.name}: ${rolesOf(instance, application.groups)}${lockOf(instance)}${maintenanceOf(instance)}`
    }
    for (const group of application.groups) {
      yield `  group ${group.name} (${group.redundancy})${lockOf(group)}`
      for (const unit of group.units) yield* unitLines(unit)
    }
  }
  if (overview.pendingModel !== undefined) yield `The loaded file is not in force yet: ${overview.pendingModel}.`
  if (overview.differingFiles !== undefined) {
    const ids = overview.differingFiles.join(', ')
    yield `amf.conf differs from the loaded configuration on node id ${ids}. Copy the loaded file there, or load that one.`
  }
  const odd = applications.flatMap(({ instances, groups }) => [
    ...instances.filter(({ active, maintenance }) => active.length === 0 || maintenance !== undefined),
    ...groups.flatMap(({ units }) => units).filter(unit => unit.readiness === 'out_of_service'),
  ])
  const first = odd[0] ?? nodes.find(({ isFenceFailing }) => isFenceFailing)
  if (first !== undefined) yield `To see why, and what to do: corosync-amf explain ${first.name}`
}

export function localTime(time: Date): string {
  return time.toLocaleString('sv-SE')
}

function sinceText(since: Date | undefined): string {
  return since === undefined ? '' : ` since ${localTime(since)}`
}

function lockOf({ administrative }: Lockable): string {
  return administrative === 'unlocked' ? '' : `, ${administrative.replace('_', ' ').toUpperCase()}`
}

function maintenanceOf({ maintenance }: ServiceInstanceInfo): string {
  return maintenance === undefined ? '' : `, MAINTENANCE (${maintenance === 'on' ? 'not monitored' : maintenance})`
}

function rolesOf({ name, group, active, standby }: ServiceInstanceInfo, groups: readonly ServiceGroupInfo[]): string {
  const units = groups.find(each => each.name === group)?.units ?? []
  const placed = (unit: string) => {
    const { node, assignments } = units.find(each => each.name === unit)!
    return `${unit} on ${node}${sinceText(assignments.find(({ instance }) => instance === name)?.since)}`
  }
  const ready = standby.length === 0 ? '' : `, standby ${standby.join(', ')}`
  return `${active.length === 0 ? 'NO ACTIVE UNIT' : `active ${active.map(placed).join(', ')}`}${ready}`
}

function* unitLines(unit: ServiceUnitInfo): Generator<string> {
  const { name, node, assignments, components, readiness, operational, presence } = unit
  const roles = new Map<string, string[]>()
  for (const { ha, instance } of assignments) roles.set(ha, [...(roles.get(ha) ?? []), instance])
  const work = Array.from(roles, ([ha, instances]) => `${ha} for ${instances.join(', ')}`)
  if (work.length === 0 && unit.administrative === 'unlocked') {
    const idle = presence === 'instantiating' ? 'starting' : presence === 'terminating' ? 'stopping' : 'spare'
    work.push(operational === 'disabled' ? 'FAILED' : readiness === 'in_service' ? idle : 'not in service')
  }
  yield `    unit ${name} on ${node}: ${work.join(', ')}${lockOf(unit)}`.replace(': , ', ': ')
  for (const component of components) {
    // Skip a unit's only component if it is in the same state as the unit.
    if (components.length === 1 && component.presence === presence) continue
    yield `      component ${component.name}: ${component.presence.replace('_', ' ')}${sinceText(component.since)}`
  }
}
