// Collects the current locks, queues, maps and other objects of the coordination services, for inspection. It does not
// start services that run on no node. Without quorum, it returns this node's local state.

import type { CallClient } from '../../connection/call-protocol/client.js'
import { SYSTEM_TIMERS } from '../../connection/core/timers.js'
import { ServerCaller } from '../../coordination/server-connection/server-caller.js'
import type { Cluster } from '../../node/cluster/cluster.js'
import { type ServicesInUse, servicesInUse } from '../../node/operations/in-use.js'
import {
  listOnServer,
  listService,
  type ServiceListing,
  type UncertainService,
} from '../../node/operations/service-listing.js'

export type { UncertainService }

export interface SharedOverview
  extends Required<Omit<ServiceListing, 'events' | 'clients' | 'grantPauses'>>,
    Pick<ServiceListing, 'clients' | 'grantPauses'> {
  /** `retained` counts the events kept for later subscribers. */
  readonly channels: readonly { readonly name: string; readonly programs: number; readonly retained: number }[]
}

export async function overviewOf(cluster: Cluster, maxJobs?: number): Promise<SharedOverview> {
  return collectOverview(await servicesInUse(cluster), service => listService(cluster, service, maxJobs))
}

export async function overviewOnServer(client: CallClient, maxJobs?: number): Promise<SharedOverview> {
  const server = new ServerCaller(client, SYSTEM_TIMERS)
  return collectOverview(await server.list('service.inUse'), service => listOnServer(server, service, maxJobs))
}

async function collectOverview(
  { services, channels }: ServicesInUse,
  list: (service: string) => Promise<ServiceListing>,
): Promise<SharedOverview> {
  // Read concurrently, because without quorum each read takes several seconds.
  const listings = await Promise.all(services.map(({ service }) => list(service)))
  const clients = listings.flatMap(({ clients = [] }) => clients)
  const all: ServiceListing = Object.assign({}, ...listings)
  return {
    locks: all.locks ?? [],
    elections: all.elections ?? [],
    queues: all.queues ?? [],
    maps: all.maps ?? [],
    channels: channelsOf(channels, all.events ?? []),
    checkpoints: all.checkpoints ?? [],
    lockResources: all.lockResources ?? [],
    eventChannels: all.eventChannels ?? [],
    messageQueues: all.messageQueues ?? [],
    messageGroups: all.messageGroups ?? [],
    ...(clients.length > 0 && { clients }),
    ...(all.grantPauses && { grantPauses: all.grantPauses }),
    uncertain: listings.flatMap(({ uncertain = [] }) => uncertain).sort((a, b) => a.service.localeCompare(b.service)),
  }
}

/** `events` has the retained event count of each channel. */
function channelsOf(joined: ServicesInUse['channels'], events: SharedOverview['maps']): SharedOverview['channels'] {
  const programs = new Map(joined.map(({ name, programs }) => [name, programs]))
  const retained = new Map(events.map(({ name, entries }) => [name, entries]))
  return [...new Set([...programs.keys(), ...retained.keys()])].map(name => ({
    name,
    programs: programs.get(name) ?? 0,
    retained: retained.get(name) ?? 0,
  }))
}
