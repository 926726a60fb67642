// Finds the services and channels that have members, so that a listing starts no unused service. In: the process groups
// of the ring. Out: their names, as far as a client may see them.

import { traitsOf } from '../../base/service-traits.js'
import type { CallTable } from '../../connection/call-protocol/session.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { defineCall } from '../../coordination/calls/define.js'
import { longResult } from '../../coordination/calls/long-results.js'
import { visibleItems } from '../../coordination/calls/name-access.js'
import { CHANNEL_GROUP_PREFIX, SHARED_GROUP_PREFIX } from '../../engine/services/cpg/shared-groups.js'
import { LISTED_SERVICES } from './service-listing.js'
import { runningServices } from './services.js'

export interface ServicesInUse {
  readonly services: readonly { readonly service: string }[]
  readonly channels: readonly { readonly name: string; readonly programs: number }[]
}

/** The services in `running` count even if their group is not listed. */
export async function servicesInUse(cluster: ClusterHandle, running: readonly string[] = []): Promise<ServicesInUse> {
  const groups = new Map<string, number>()
  for (const { group } of await cluster.cpg.processes()) groups.set(group, (groups.get(group) ?? 0) + 1)
  const isUsed = (service: string): boolean => running.includes(service) || groups.has(SHARED_GROUP_PREFIX + service)
  return {
    services: LISTED_SERVICES.filter(isUsed).map(service => ({ service })),
    channels: [...groups]
      .filter(([group]) => group.startsWith(CHANNEL_GROUP_PREFIX))
      .map(([group, programs]) => ({ name: group.slice(CHANNEL_GROUP_PREFIX.length), programs })),
  }
}

export const IN_USE_CALLS: CallTable = defineCall('service.inUse', {
  async run(_, { session }) {
    const { cluster, credential } = session
    const { services, channels } = await servicesInUse(cluster, await runningServices(cluster))
    return longResult<object>(session, {
      services: services.filter(({ service }) => credential === undefined || traitsOf(service).hasSessions),
      channels: visibleItems(credential, channels),
    })
  },
})
