// Collects the current locks, queues, maps and other objects of the coordination services, for inspection. It does not
// start services that run on no node. Without quorum, it returns this node's local state.

import { CHANNEL_GROUP_PREFIX, SHARED_GROUP_PREFIX } from '../../engine/services/cpg/shared-groups.js'
import type { Cluster } from '../../library/cluster/cluster.js'
import {
  LISTED_SERVICES,
  listService,
  type ServiceListing,
  type UncertainService,
} from '../../library/services/service-listing.js'

export type { UncertainService }

export interface SharedOverview extends Required<Omit<ServiceListing, 'events'>> {
  /** `retained` counts the events kept for later subscribers. */
  readonly channels: readonly { readonly name: string; readonly programs: number; readonly retained: number }[]
}

export async function overviewOf(cluster: Cluster): Promise<SharedOverview> {
  const groups = new Map<string, number>()
  for (const { group } of await cluster.cpg.processes()) groups.set(group, (groups.get(group) ?? 0) + 1)
  const running = LISTED_SERVICES.filter(service => groups.has(`${SHARED_GROUP_PREFIX}${service}`))
  // Read concurrently, because without quorum each read takes several seconds.
  const listings = await Promise.all(running.map(service => listService(cluster, service)))
  const all: ServiceListing = Object.assign({}, ...listings)
  return {
    locks: all.locks ?? [],
    elections: all.elections ?? [],
    queues: all.queues ?? [],
    maps: all.maps ?? [],
    channels: channelsOf(groups, all.events ?? []),
    checkpoints: all.checkpoints ?? [],
    lockResources: all.lockResources ?? [],
    eventChannels: all.eventChannels ?? [],
    messageQueues: all.messageQueues ?? [],
    messageGroups: all.messageGroups ?? [],
    uncertain: listings.flatMap(({ uncertain = [] }) => uncertain).sort((a, b) => a.service.localeCompare(b.service)),
  }
}

/** `groups` has the member count of each process group, and `events` the retained event count of each channel. */
function channelsOf(groups: ReadonlyMap<string, number>, events: SharedOverview['maps']): SharedOverview['channels'] {
  const joined = [...groups].filter(([group]) => group.startsWith(CHANNEL_GROUP_PREFIX))
  const programs = new Map(joined.map(([group, members]) => [group.slice(CHANNEL_GROUP_PREFIX.length), members]))
  const retained = new Map(events.map(({ name, entries }) => [name, entries]))
  return [...new Set([...programs.keys(), ...retained.keys()])].map(name => ({
    name,
    programs: programs.get(name) ?? 0,
    retained: retained.get(name) ?? 0,
  }))
}
