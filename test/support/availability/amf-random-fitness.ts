// Standby checks for the random histories. In: a model, or a world and random numbers. Out: fitness reports.

import { DEFAULT_MONITOR } from '../../../src/engine/config/amf/component-types.js'
import type { Prng } from '../../../src/sim/prng.js'
import type { RandomModel } from './amf-random-model.js'
import type { AmfWorld } from './amf-world.js'

export function withStandbyChecks(site: RandomModel): RandomModel {
  const applications = site.model.applications.map(application => ({
    ...application,
    groups: application.groups.map(group => ({ ...group, standbyCheck: DEFAULT_MONITOR })),
  }))
  return { ...site, model: { ...site.model, applications } }
}

/** Reports for some of the units with a check. Without `prng`, all of them are fit. */
export function reportFitness(world: AmfWorld, prng?: Prng): void {
  for (const { group, units } of world.manager.catalog!.groups.values()) {
    for (const { dn, nodeDn } of group.standbyCheck === undefined ? [] : units) {
      if (prng?.chance(0.6)) continue
      const problem = prng?.chance(0.2) ? prng.pick([{ link: 'no carrier' }, { check: 'it lags' }]) : {}
      world.tell(`fitness of ${dn}: ${JSON.stringify(problem)}`)
      world.submit({ do: 'fitness', unit: dn, ...problem }, world.manager.state!.nodes.get(nodeDn)?.owner)
    }
  }
}
