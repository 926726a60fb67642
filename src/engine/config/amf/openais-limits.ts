// Resolves a contradiction in the N+M groups of files that were written for openais. It required the assignment limits
// of a component, but applied only those of the group, so such files say 1 for components that take several
// assignments. In: a group and the application's instances. Out: the group with usable limits, and warnings.

import type { Component, ServiceGroup, ServiceInstance, ServiceUnit } from './model.js'

/** Replaces a component's limits of 1 with the group's, but only if an instance could otherwise never be active. */
export function withGroupLimits(
  group: ServiceGroup,
  instances: readonly ServiceInstance[],
  warn: (message: string, help: string) => void,
): ServiceGroup {
  const { redundancy, maxActive, maxStandby, activeUnits } = group
  if (redundancy !== 'nplusm' || maxActive === 1 || !Number.isFinite(maxActive)) return group
  const protectedInstances = instances.filter(instance => instance.group === group.name)

  function isBottleneck(component: Component, unit: ServiceUnit): boolean {
    const { capability, category, types } = component
    if (category !== 'sa_aware' || !capability.startsWith('x_') || component.maxActive !== 1) return false
    const providers = unit.components.filter(other => other.types.some(type => types.includes(type)))
    const served = protectedInstances.filter(({ parts }) => parts.some(({ type }) => types.includes(type)))
    return providers.length === 1 && served.length > activeUnits
  }

  function adjusted(component: Component, unit: ServiceUnit): Component {
    if (!isBottleneck(component, unit)) return component
    warn(
      `saAmfSGMaxActiveSIsperSUs = ${maxActive} overrides the limit of 1 of component ${component.name} in ${unit.name}, as in openais`,
      'raise saAmfCompNumMaxActiveCsi and saAmfCompNumMaxStandbyCsi, or lower the limit of the group to 1',
    )
    return { ...component, maxActive, maxStandby: component.maxStandby === 1 ? maxStandby : component.maxStandby }
  }

  const units = group.units.map(unit => ({ ...unit, components: unit.components.map(each => adjusted(each, unit)) }))
  return { ...group, units }
}
