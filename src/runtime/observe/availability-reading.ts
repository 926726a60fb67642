// The metrics of services that fail over. In: the figures of the availability manager. Out: metric families.

import type { HostFault, ServiceReport } from './member-report.js'

interface ServiceReading {
  readonly name: string
  readonly application: string
  /** Numbers of units. */
  readonly active: number
  readonly standby: number
  readonly missing: number
  readonly isLocked: boolean
  readonly isMaintained: boolean
  readonly activeOn: readonly string[]
  /** The id of the node that runs it, if no unit on another node is able to. */
  readonly onlyOn?: number | undefined
  readonly failures: number
}

interface NodeReading {
  readonly name: string
  readonly isUp: boolean
  readonly isLost: boolean
  readonly failedCleanups: number
  readonly copies: number
  readonly fences: number
}

/** `unknown`: this node has no quorum, or its agent does not reply. */
export type AvailabilityReading =
  | 'unknown'
  | {
      readonly services: readonly ServiceReading[]
      readonly nodes: readonly NodeReading[]
      readonly violations: number
      /** Set if the model does not say how a lost node is stopped. */
      readonly lacksFencing?: true
      readonly fenceTests: readonly { readonly node: string; readonly from: string; readonly isOk: boolean }[]
    }

export function lacksFencing(reading: AvailabilityReading | undefined): boolean {
  return typeof reading === 'object' && reading.lacksFencing === true
}

/** The facts for `corosync-explain health`. */
export function failoverReport(reading: AvailabilityReading | undefined, nodeId: number): ServiceReport {
  if (reading === 'unknown') return {}
  const soleServices = (reading?.services ?? []).flatMap(({ name, onlyOn }) => (onlyOn === nodeId ? name : []))
  return {
    lacksFencing: lacksFencing(reading),
    faults: availabilityFaults(reading),
    soleServices,
    hasFailover: reading !== undefined,
  }
}

/** A service that an operator has locked, or has in maintenance, has no fault. */
function availabilityFaults(reading: AvailabilityReading | undefined): readonly HostFault[] {
  if (typeof reading !== 'object') return []
  const services = reading.services.filter(({ isLocked, isMaintained }) => !isLocked && !isMaintained)
  const { nodes, fenceTests } = reading
  const faults = (status: HostFault['status'], text: string, found: readonly { name: string }[]): HostFault[] => {
    const summary = `${text} ${[...new Set(found.map(({ name }) => name))].join(', ')}`
    const remedy = 'run corosync-amf check'
    return found.length === 0 ? [] : [{ status, kind: 'failover', summary, remedy, isShared: true }]
  }
  // biome-ignore format: a table
  return [
    ...faults('critical', 'no node runs the service', services.filter(({ active }) => active === 0)),
    ...faults('critical', 'a service could not be stopped on', nodes.filter(({ failedCleanups }) => failedCleanups > 0)),
    ...faults('warning', 'a unit has failed, is locked or is on an absent node, for the service', services.filter(({ active, missing }) => active > 0 && missing > 0)),
    ...faults('warning', 'a stray copy of a service may run on', nodes.filter(({ copies }) => copies > 0)),
    ...faults('warning', 'the fence device fails its test for', fenceTests.flatMap(({ node, isOk }) => (isOk ? [] : { name: node }))),
  ]
}

type Sample = readonly [labels: Readonly<Record<string, string>>, value: number]
type Family = readonly [name: string, type: 'gauge' | 'counter', help: string, samples: readonly Sample[]]

/** The labels avoid `service`, `node` and `instance`, which Prometheus and its operator give to targets. */
export function availabilityFamilies(reading: AvailabilityReading, cluster_name: string): readonly Family[] {
  const isKnown = reading !== 'unknown'
  const { services, nodes, fenceTests } = isKnown ? reading : { services: [], nodes: [], fenceTests: [] }
  const labelsOf = ({ application, name }: ServiceReading): Sample[0] => ({ cluster_name, application, name })
  const ofServices = (key: keyof ServiceReading): Sample[] => services.map(each => [labelsOf(each), Number(each[key])])
  const ofNodes = (key: keyof NodeReading): Sample[] =>
    nodes.map(each => [{ cluster_name, node_name: each.name }, Number(each[key])])
  const places = services.flatMap(each =>
    each.activeOn.map((node_name): Sample => [{ ...labelsOf(each), node_name }, 1]),
  )
  const tests = fenceTests.map(
    ({ node, from, isOk }): Sample => [{ cluster_name, node_name: node, from_node_name: from }, Number(isOk)],
  )
  const violations: Sample[] = isKnown ? [[{}, reading.violations]] : []
  // biome-ignore format: a table
  return [
    ['corosync_amf_up', 'gauge', '1 when this node knows the current state of the services.', [[{}, Number(isKnown)]]],
    ['corosync_amf_service_active_units', 'gauge', 'Units that run the service.', ofServices('active')],
    ['corosync_amf_service_standby_units', 'gauge', 'Units that are ready to take over.', ofServices('standby')],
    ['corosync_amf_service_missing_units', 'gauge', 'Active and standby units that it lacks.', ofServices('missing')],
    ['corosync_amf_service_locked', 'gauge', '1 when an administrator has stopped it.', ofServices('isLocked')],
    ['corosync_amf_service_maintenance', 'gauge', '1 in maintenance mode.', ofServices('isMaintained')],
    ['corosync_amf_service_active_on', 'gauge', '1 for each node that runs the service.', places],
    ['corosync_amf_service_failures', 'counter', 'Failures of its components and commands.', ofServices('failures')],
    ['corosync_amf_node_up', 'gauge', '1 when the agent of the node has joined.', ofNodes('isUp')],
    ['corosync_amf_node_lost', 'gauge', '1 when the node is absent, and may still run components.', ofNodes('isLost')],
    ['corosync_amf_node_failed_cleanups', 'gauge', 'Components that could not be stopped.', ofNodes('failedCleanups')],
    ['corosync_amf_node_copies', 'gauge', 'Units that may have a stray copy or address.', ofNodes('copies')],
    ['corosync_amf_node_fences', 'counter', 'Times that the node was fenced.', ofNodes('fences')],
    ['corosync_amf_fence_device_up', 'gauge', '1 when the fence device of the node passes its test.', tests],
    ['corosync_amf_invariant_violations', 'counter', 'Violated invariants, each of which is a bug.', violations],
  ]
}
