// Tells the membership protocol whether the coordination services can do without some nodes. In: the process groups of
// their replicas, and the configuration map. Out: a prediction for a set of nodes.

import { REPLICATED_SERVICES, traitsOf } from '../../base/service-traits.js'
import { textBytes } from '../../base/wire/text.js'
import { letsMinorityContinue } from '../config/quorum-split.js'
import { commitRule, type SharedStateSetup } from '../config/shared-state.js'
import type { LiveMap } from '../services/cmap/live-map.js'
import type { CpgService } from '../services/cpg/service.js'
import { leaseGroupOf, SHARED_GROUP_PREFIX } from '../services/cpg/shared-groups.js'

const NODE_LIST = 'nodelist.node.'

export class ServicesMajority {
  readonly #cpg: Pick<CpgService, 'members'>
  readonly #map: LiveMap
  readonly #services = REPLICATED_SERVICES.map(name => ({
    kind: traitsOf(name).kind,
    group: textBytes(`replicas of ${SHARED_GROUP_PREFIX}${name}`),
    leaseGroup: traitsOf(name).leaseRenewal === 'none' ? undefined : textBytes(leaseGroupOf(name)),
    /** The voters that had a replica when they left the ring. */
    departed: new Set<number>(),
  }))

  constructor(cpg: Pick<CpgService, 'members'>, map: LiveMap) {
    this.#cpg = cpg
    this.#map = map
  }

  /** Call it for each new ring, before the synchronisation removes the departed nodes from the groups. */
  ringChanged(members: readonly number[]): void {
    for (const service of this.#services) {
      const away = [...service.departed, ...this.#nodesOf(service.group)].filter(id => !members.includes(id))
      service.departed = new Set(away.length === 0 ? [] : votersOf(this.#map).filter(id => away.includes(id)))
    }
  }

  /**
   * True if every service that has a replica in the ring could commit in a ring of exactly `nodeIds`. A node outside
   * the ring counts as it was when it left.
   */
  remainsWith(nodeIds: readonly number[]): boolean {
    const running = this.#services.filter(({ group }) => this.#nodesOf(group).length > 0)
    if (running.length === 0) return true
    const voters = votersOf(this.#map)
    const setup: SharedStateSetup = { list: 'nodelist', voters: voters.length, map: this.#map }
    return running.every(({ kind, group, departed }) => {
      const replicas = [...departed, ...this.#nodesOf(group)]
      // rule: majority-counts-running-voters
      const present = nodeIds.filter(id => voters.includes(id) && replicas.includes(id))
      if (2 * present.length <= voters.length) return false
      if (commitRule(setup, kind) !== 'quorum') return true
      // A removed node cannot tell that the others have continued. It must not get quorum without one of their voters,
      // because it would take over without their writes.
      // rule: removed-follower-cannot-take-over
      return present.length === nodeIds.length && !letsMinorityContinue(setup)
    })
  }

  /** False if a running service may grant the locks of a removed node again before its lease has expired. */
  get haveLeases(): boolean {
    return this.#services.every(({ group, leaseGroup }) => {
      if (leaseGroup === undefined || this.#nodesOf(group).length === 0) return true
      // rule: slow-removal-needs-leases
      return this.#nodesOf(leaseGroup).length > 0
    })
  }

  #nodesOf(group: Uint8Array): readonly number[] {
    return this.#cpg.members(group).map(({ nodeId }) => nodeId)
  }
}

/** Without a nodelist the voters are unknown, and no set of nodes has a majority of them. */
function votersOf(map: LiveMap): readonly number[] {
  return map
    .keys(NODE_LIST)
    .filter(key => key.endsWith('.nodeid') && map.getString(key.replace(/nodeid$/, 'shared_state')) !== 'no')
    .map(key => Number(map.get(key)?.value))
}
