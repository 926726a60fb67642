// The services that a client can attach to, or open a session of.

import type { ClusterHandle } from '../../connection/core/handle.js'
import { checkWord } from '../../connection/core/validation/arguments.js'
import { channelsOf } from '../channels/replica.js'
import { locksOf } from '../locks/replica.js'
import { mapsOf } from '../maps/replica.js'
import { queuesOf } from '../queues/replica.js'
import type { AnyServiceReplica } from '../service/service-replica.js'

const SERVICES: Readonly<Record<string, (cluster: ClusterHandle) => { readonly replica: AnyServiceReplica }>> = {
  locks: locksOf,
  maps: mapsOf,
  queues: queuesOf,
  events: channelsOf,
}
const NAMES = Object.keys(SERVICES)

export const SERVICE_CHECKS = { service: (name: string, value: unknown): void => checkWord(name, value, NAMES) }

export function calledReplica(cluster: ClusterHandle, service: string): AnyServiceReplica {
  return SERVICES[service]!(cluster).replica
}
