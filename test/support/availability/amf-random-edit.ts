// Random edits of a model that keep all its work possible. In: random numbers, a model. Out: the edited model.

import type { AmfModel, Component, ServiceUnit } from '../../../src/engine/config/amf/model.js'
import type { Prng } from '../../../src/sim/prng.js'

/** Changes the settings of some components, removes some units, and sometimes the last component of all. */
export function randomEdit(prng: Prng, model: AmfModel): AmfModel {
  const rate = prng.pick([0, 0.3, 1])
  const count = prng.pick([1, 2, 2])
  const editComponent = (component: Component): Component => ({
    ...component,
    ...(prng.chance(rate) && { environment: { MODEL: prng.pick(['one', 'other']) } }),
    stopTimeoutMs: 1 + prng.int(3),
  })
  const editUnit = (unit: ServiceUnit): ServiceUnit => ({
    ...unit,
    components: unit.components.slice(0, count).map(editComponent),
  })
  const applications = model.applications.map(({ name, groups, instances }) => ({
    name,
    groups: groups.map(group => {
      const kept = prng.pick(group.units)
      return { ...group, units: group.units.filter(unit => unit === kept || prng.chance(0.8)).map(editUnit) }
    }),
    instances: instances.map(instance => ({ ...instance, parts: instance.parts.slice(0, count) })),
  }))
  return { ...model, applications }
}
