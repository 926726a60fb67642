// Collects the current locks, queues, maps and other objects of the coordination services, for inspection. It does not
// start services that run on no node. Without quorum, it returns this node's local state.

import { CHANNEL_GROUP_PREFIX, SHARED_GROUP_PREFIX } from '../../engine/services/cpg/shared-groups.js'
import type { Cluster } from '../../library/cluster.js'
import { type LockInfo, lockInfosOf } from '../../library/coordination/locks/api.js'
import { LockKind, type LockTable } from '../../library/coordination/locks/state.js'
import type { MapTable } from '../../library/coordination/maps/state.js'
import { jobsOf, type QueueInfo, queueInfoOf } from '../../library/coordination/queues/api.js'
import type { QueueTable } from '../../library/coordination/queues/state.js'
import { NoQuorumError } from '../../library/core/errors.js'
import type { CheckpointTable } from '../../library/saforum/ckpt/state.js'
import type { ChannelTable } from '../../library/saforum/evt/state.js'
import type { LckTable } from '../../library/saforum/lck/state.js'
import type { MsgTable } from '../../library/saforum/msg/state.js'
import { serviceReplica } from '../../library/services.js'
import {
  type CheckpointInfo,
  type EventChannelInfo,
  type LockResourceInfo,
  lockResourceInfosOf,
  type MessageGroupInfo,
  type MessageQueueInfo,
  messageGroupInfosOf,
  messageQueueInfosOf,
} from './sa-overview.js'

export interface SharedOverview {
  readonly locks: readonly LockInfo[]
  /** In each election, the holder is the leader and the waiters are candidates. */
  readonly elections: readonly LockInfo[]
  readonly queues: readonly (QueueInfo & { readonly name: string })[]
  readonly maps: readonly { readonly name: string; readonly entries: number }[]
  /** `retained` counts the events kept for later subscribers. */
  readonly channels: readonly { readonly name: string; readonly programs: number; readonly retained: number }[]
  // This field and the next four describe the SA Forum services.
  readonly checkpoints: readonly CheckpointInfo[]
  readonly lockResources: readonly LockResourceInfo[]
  readonly eventChannels: readonly EventChannelInfo[]
  readonly messageQueues: readonly MessageQueueInfo[]
  readonly messageGroups: readonly MessageGroupInfo[]
  /** The services whose current state this node does not know. */
  readonly uncertain: readonly UncertainService[]
}

export interface UncertainService {
  readonly service: string
  /** True if the overview has a possibly stale state of the service; false if it has none. */
  readonly isKnown: boolean
  readonly reason: string
}

export async function overviewOf(cluster: Cluster): Promise<SharedOverview> {
  const groups = new Map<string, number>()
  for (const { group } of await cluster.cpg.processes()) groups.set(group, (groups.get(group) ?? 0) + 1)
  const uncertain: UncertainService[] = []
  /** Reads a service's state. Returns undefined if no node runs the service or this node has no copy. */
  async function read<Table>(service: string): Promise<Table | undefined> {
    if (!groups.has(`${SHARED_GROUP_PREFIX}${service}`)) return undefined
    const replica = (await serviceReplica(cluster, service))!
    try {
      return await replica.sync()
    } catch (error) {
      if (!(error instanceof NoQuorumError)) throw error
      const known = await replica.open().catch(() => undefined)
      uncertain.push({ service, isKnown: known !== undefined, reason: error.reason })
      return known
    }
  }
  // Read concurrently, because without quorum each read takes several seconds.
  const [locks, queues, maps, events, checkpoints, saLocks, saEvents, saMessages] = await Promise.all([
    read<LockTable>('locks'),
    read<QueueTable>('queues'),
    read<MapTable>('maps'),
    read<MapTable>('events'),
    read<CheckpointTable>('sa checkpoints'),
    read<LckTable>('sa locks'),
    read<ChannelTable>('sa events'),
    read<MsgTable>('sa messages'),
  ])
  return {
    locks: listOf(locks, table => lockInfosOf(table, LockKind.LOCK)),
    elections: listOf(locks, table => lockInfosOf(table, LockKind.ELECTION)),
    queues: listOf(queues, table =>
      table.names.map(name => ({ name, ...queueInfoOf(table, name, jobsOf(cluster).serviceClock()) })),
    ),
    maps: listOf(maps, sizesOf),
    channels: channelsOf(groups, listOf(events, sizesOf)),
    checkpoints: listOf(checkpoints, table => [...table.named()]),
    lockResources: listOf(saLocks, lockResourceInfosOf),
    eventChannels: listOf(saEvents, table => [...table.named()]),
    messageQueues: listOf(saMessages, messageQueueInfosOf),
    messageGroups: listOf(saMessages, messageGroupInfosOf),
    uncertain: uncertain.sort((a, b) => a.service.localeCompare(b.service)),
  }
}

function listOf<Table, Info>(table: Table | undefined, list: (table: Table) => readonly Info[]): readonly Info[] {
  return table === undefined ? [] : list(table)
}

function sizesOf(table: MapTable): SharedOverview['maps'] {
  return table.names.map(name => ({ name, entries: table.entries(name).size }))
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
