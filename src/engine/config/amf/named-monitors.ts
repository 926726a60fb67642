// Monitors that reach a floating address of their unit by a host name. In: a model, and the results of lookups. Out:
// the names to look up, the resulting defaults of `probe`, and warnings. Must not know: how names are resolved.

import { parseIp } from '../ip.js'
import { hostNamesOf } from './command-hosts.js'
import { builtInMonitor } from './component-types.js'
import { type AmfModel, allUnits, type Component, type ServiceUnit } from './model.js'
import { floatingAddressesOf, isProbed } from './probe-default.js'

/** A lookup that has succeeded. */
export interface NameLookup {
  readonly name: string
  readonly addresses: readonly string[]
  /** The node whose agent has looked the name up. Absent for the process that has loaded the model. */
  readonly node?: string
}

/** The names on which a default of `probe` depends. */
export function monitorNamesOf(model: AmfModel): readonly string[] {
  return [...new Set(allUnits(model).flatMap(unit => unit.components.flatMap(each => namesOf(each, unit))))]
}

function namesOf(component: Component, unit: ServiceUnit): readonly string[] {
  const { monitor, probe, environment } = component
  if (monitor === undefined || probe !== undefined || builtInMonitor(component) !== undefined) return []
  if (floatingAddressesOf(unit).length === 0 || !isProbed(component, unit)) return []
  return hostNamesOf(monitor, { ...monitor.environment, ...environment })
}

/** The monitor runs on the unit's node, so the lookups of other hosts count only until that node has one. */
function floatingNameOf(component: Component, unit: ServiceUnit, lookups: readonly NameLookup[]): string | undefined {
  const floating = floatingAddressesOf(unit).map(canonical)
  return namesOf(component, unit).find(name => {
    const all = lookups.filter(each => each.name === name)
    const own = all.find(({ node }) => node === unit.node)
    return (own ? [own] : all).some(({ addresses }) => addresses.some(each => floating.includes(canonical(each))))
  })
}

function canonical(address: string): string {
  return parseIp(address)?.text ?? address
}

/** Stopped codes declare that the monitor tests this host, and earlier releases have accepted them beside a name. */
function hasStoppedCodes({ monitorStoppedCodes, monitor }: Component): boolean {
  return (monitorStoppedCodes ?? monitor?.stoppedCodes) !== undefined
}

/** The model with `probe = no` for these monitors. It is never stored, because lookups differ between hosts. */
export function withProbeDefaults(model: AmfModel, lookups: readonly NameLookup[] = []): AmfModel {
  if (lookups.length === 0) return model
  const inUnit = (unit: ServiceUnit): ServiceUnit => ({
    ...unit,
    components: unit.components.map(each =>
      floatingNameOf(each, unit, lookups) === undefined || hasStoppedCodes(each) ? each : { ...each, probe: false },
    ),
  })
  const applications = model.applications.map(application => ({
    ...application,
    groups: application.groups.map(group => ({ ...group, units: group.units.map(inUnit) })),
  }))
  return { ...model, applications }
}

export function namedMonitorWarnings(model: AmfModel, lookups: readonly NameLookup[]): readonly string[] {
  const warnings = allUnits(model).flatMap(unit =>
    unit.components.flatMap(component => {
      const name = floatingNameOf(component, unit, lookups)
      if (name === undefined) return []
      const finding = `the monitor of component ${component.name} uses ${name}, which resolves to the floating address`
      const help = 'test a process or a local address'
      if (hasStoppedCodes(component))
        return `${finding}, but it has monitor_stopped_codes, so standbys may report copies (${help}, or remove the codes)`
      return `${finding}, so the default is probe = no, and it neither finds copies nor confirms stops (${help}, or write probe = no)`
    }),
  )
  return [...new Set(warnings)]
}
