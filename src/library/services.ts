// The table of coordination services, and the operations that find a service by its name. A service starts at its first
// use, on every embedded node and coordination server, because a majority of the nodes must hold its state. In: names
// of services and of groups. Out: their replicas.

import { readGroupEvent } from '../base/wire/cpg-groups.js'
import { readText } from '../base/wire/text.js'
import { GROUP_WATCH, SHARED_GROUP_PREFIX } from '../engine/services/cpg/group-watch.js'
import type { AnyServiceReplica } from './coordination/backend/service-replica.js'
import { channelServiceOf } from './coordination/channels/api.js'
import { lockServiceOf } from './coordination/locks/api.js'
import { mapServiceOf } from './coordination/maps/api.js'
import { jobsOf } from './coordination/queues/api.js'
import { ConfiguredNodes } from './core/configured-nodes.js'
import type { ClusterHandle } from './core/handle.js'
import type { ServiceAccess } from './core/service-client.js'

interface Service {
  readonly replica: AnyServiceReplica
}

interface ServiceRow {
  /** Returns the cluster's instance without starting it. Rarely used services load their code here. */
  readonly load: (cluster: ClusterHandle) => Service | Promise<Service>
  /** The coordination server starts it before any client asks, because a first start needs all nodes. */
  readonly isEager?: true
}

/** The names are part of the group names, so they cannot change. */
const SERVICES = new Map<string, ServiceRow>([
  ['locks', { load: lockServiceOf, isEager: true }],
  ['maps', { load: mapServiceOf, isEager: true }],
  ['queues', { load: jobsOf, isEager: true }],
  ['events', { load: cluster => channelServiceOf(cluster).retained, isEager: true }],
  ['amf', { load: async cluster => (await import('./availability/agent/manager-service.js')).amfServiceOf(cluster) }],
  ['sa checkpoints', { load: async cluster => (await import('./saforum/ckpt/replica.js')).ckptStateOf(cluster) }],
  ['sa events', { load: async cluster => (await import('./saforum/evt/replica.js')).evtStateOf(cluster) }],
  ['sa locks', { load: async cluster => (await import('./saforum/lck/replica.js')).lckStateOf(cluster) }],
  ['sa messages', { load: async cluster => (await import('./saforum/msg/replica.js')).msgStateOf(cluster) }],
])

export const SERVICE_NAMES: readonly string[] = [...SERVICES.keys()]

export const EAGER_SERVICES: readonly string[] = [...SERVICES].flatMap(([name, row]) => (row.isEager ? [name] : []))

/** The replica of a service, which may not have started yet. Undefined for an unknown name. */
export async function serviceReplica(cluster: ClusterHandle, name: string): Promise<AnyServiceReplica | undefined> {
  return (await SERVICES.get(name)?.load(cluster))?.replica
}

/** Like `serviceReplica`, and keeps the replica running until the cluster closes. */
export async function keepReplica(cluster: ClusterHandle, name: string): Promise<AnyServiceReplica | undefined> {
  const replica = await serviceReplica(cluster, name)
  replica?.keepRunning()
  return replica
}

/** The names of the services that have a member on any node. */
export async function usedServices(cluster: ClusterHandle): Promise<readonly string[]> {
  const groups = (await cluster.cpg.groups()).filter(group => group.startsWith(SHARED_GROUP_PREFIX))
  return groups.map(group => group.slice(SHARED_GROUP_PREFIX.length))
}

/** From now on, an embedded node that is a voter holds a replica of each service that any node uses. */
export function replicateUsedServices(cluster: ClusterHandle, services: ServiceAccess): void {
  const event = async (buf: Uint8Array, off: number, len: number): Promise<void> => {
    const group = readGroupEvent(buf, off, len)
    const name = readText(group, SHARED_GROUP_PREFIX.length, group.length - SHARED_GROUP_PREFIX.length)
    const configured = await ConfiguredNodes.of(cluster)
    configured.whenVoting(name, () => keepReplica(cluster, name))
  }
  const watch = async (): Promise<unknown> => services.connect(GROUP_WATCH, { event, lost: () => {} })
  watch().catch(() => {})
}

/** Forced recovery of all services that wait for missing nodes. Returns the names of those that needed it. */
export async function forceQuorum(cluster: ClusterHandle): Promise<readonly string[]> {
  const force = async (name: string): Promise<readonly string[]> =>
    (await (await serviceReplica(cluster, name))?.forceQuorum()) ? [name] : []
  return (await Promise.all((await usedServices(cluster)).map(force))).flat().sort()
}
