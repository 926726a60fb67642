// Lists the objects of one coordination service, for inspection. The coordination server does it if there is one, so
// that the caller does not load the state. Without a majority, the listing is that of this node's last state.

import type { CallSession, CallTable } from '../../connection/call-protocol/session.js'
import { ConnectionLostError, NoQuorumError } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { ArgumentError, checkWhole, checkWord } from '../../connection/core/validation/arguments.js'
import { defineCall } from '../../coordination/calls/define.js'
import type { ScanTurn } from '../../coordination/calls/event-sink.js'
import { longResult } from '../../coordination/calls/long-results.js'
import { visibleItems } from '../../coordination/calls/name-access.js'
import { ConnectionShare } from '../../coordination/calls/share.js'
import { grantPauseMs } from '../../coordination/fencing/grant-keeper.js'
import { LockKind } from '../../coordination/locks/kind.js'
import { lockInfosOf } from '../../coordination/locks/local.js'
import { locksOf } from '../../coordination/locks/replica.js'
import type { LockTable } from '../../coordination/locks/state.js'
import type { LockInfo } from '../../coordination/locks/store.js'
import type { MapTable } from '../../coordination/maps/state.js'
import { queueInfosOf } from '../../coordination/queues/local.js'
import type { QueueHeading } from '../../coordination/queues/queue-set.js'
import { queuesOf } from '../../coordination/queues/replica.js'
import type { QueueTable } from '../../coordination/queues/state.js'
import type { QueueInfo } from '../../coordination/queues/store.js'
import { localServerCaller } from '../../coordination/server-connection/connection.js'
import type { ServerCaller } from '../../coordination/server-connection/server-caller.js'
import { SERVER_IS_DOWN } from '../../coordination/service/server-choice.js'
import { type SessionInfo, sessionsOf } from '../../coordination/sessions/session-list.js'
import { runInSteps, scanInTurn } from '../../coordination/state-machine/background.js'
import { collect, eachOf, type Work } from '../../coordination/state-machine/steps.js'
import type { CheckpointTable } from '../../saforum/ckpt/state.js'
import type { ChannelTable } from '../../saforum/evt/state.js'
import type { LckTable } from '../../saforum/lck/state.js'
import type { MsgTable } from '../../saforum/msg/state.js'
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
import { serviceReplica } from './services.js'

/** While a listing waits for a majority, the server shows at this interval that it is not frozen. */
const KEEPALIVE_MS = 1000

export interface UncertainService {
  readonly service: string
  /** True if the overview has a possibly stale state of the service; false if it has none. */
  readonly isKnown: boolean
  readonly reason: string
}

/** Each service fills some of these lists. */
export interface ServiceListing {
  readonly locks?: readonly LockInfo[]
  /** In each election, the holder is the leader and the waiters are candidates. */
  readonly elections?: readonly LockInfo[]
  /** Present while no lock is granted, because holders from before a restart may still run. */
  readonly grantPauses?: readonly { readonly remainingMs: number }[]
  readonly queues?: readonly (QueueInfo & QueueHeading)[]
  readonly maps?: readonly { readonly name: string; readonly entries: number }[]
  /** The number of retained events of each channel. */
  readonly events?: readonly { readonly name: string; readonly entries: number }[]
  readonly checkpoints?: readonly CheckpointInfo[]
  readonly lockResources?: readonly LockResourceInfo[]
  readonly eventChannels?: readonly EventChannelInfo[]
  readonly messageQueues?: readonly MessageQueueInfo[]
  readonly messageGroups?: readonly MessageGroupInfo[]
  /** A client with sessions in several services is listed by one of them. */
  readonly clients?: readonly SessionInfo[]
  /** The services whose current state this node does not know. */
  readonly uncertain?: readonly UncertainService[]
}

function sizesOf(table: MapTable): Work<NonNullable<ServiceListing['maps']>> {
  return collect(table.sizes(), size => size)
}

/** With `maxJobs`, each queue has `counts`, and lists at most that many pending, delayed and dead jobs each. */
type Lister = (table: never, cluster: ClusterHandle, maxJobs: number | undefined) => Work<ServiceListing>

const LISTERS: Readonly<Record<string, Lister>> = {
  *locks(table: LockTable, cluster) {
    const { sessions, clients } = locksOf(cluster).replica
    const remainingMs = grantPauseMs(clients.replica?.gate)
    return {
      ...(remainingMs > 0 && { grantPauses: [{ remainingMs }] }),
      locks: yield* lockInfosOf(table, LockKind.LOCK, sessions),
      elections: yield* lockInfosOf(table, LockKind.ELECTION, sessions),
    }
  },
  *queues(table: QueueTable, cluster, maxJobs) {
    return { queues: yield* queueInfosOf(table, queuesOf(cluster).replica, maxJobs) }
  },
  *maps(table: MapTable) {
    return { maps: yield* sizesOf(table) }
  },
  *events(table: MapTable) {
    return { events: yield* sizesOf(table) }
  },
  *'sa checkpoints'(table: CheckpointTable) {
    return { checkpoints: yield* collect(table.named(), info => info) }
  },
  *'sa locks'(table: LckTable) {
    return { lockResources: yield* lockResourceInfosOf(table) }
  },
  *'sa events'(table: ChannelTable) {
    return { eventChannels: yield* collect(table.named(), info => info) }
  },
  *'sa messages'(table: MsgTable) {
    // There are few enough for one step.
    yield
    return { messageQueues: messageQueueInfosOf(table), messageGroups: messageGroupInfosOf(table) }
  },
}

export const LISTED_SERVICES: readonly string[] = Object.keys(LISTERS)

export async function listService(cluster: ClusterHandle, service: string, maxJobs?: number): Promise<ServiceListing> {
  // A server may start between the first two attempts.
  const listing =
    (await listIfServed(cluster, service, maxJobs)) ??
    (await listCopy(cluster, service, maxJobs)) ??
    (await listIfServed(cluster, service, maxJobs))
  if (listing === undefined) throw new ConnectionLostError(SERVER_IS_DOWN)
  return listing
}

/** Undefined without a coordination server that has this call. */
async function listIfServed(
  cluster: ClusterHandle,
  service: string,
  maxJobs?: number,
): Promise<ServiceListing | undefined> {
  const path = cluster.context.serverSocket
  if (path === undefined) return undefined
  const server = localServerCaller(cluster, path)
  try {
    await server.greet()
    return await listOnServer(server, service, maxJobs)
  } catch (error) {
    if (server.absenceOf(error) !== undefined) return undefined
    if (!(error instanceof NoQuorumError)) throw error
    return { uncertain: [{ service, isKnown: false, reason: error.reason }] }
  } finally {
    server.client.close()
  }
}

export async function listOnServer(server: ServerCaller, service: string, maxJobs?: number): Promise<ServiceListing> {
  const list = (args: object): Promise<ServiceListing & { queueItems: QueueItem[] }> =>
    server.listWithDates('service.list', { service, ...args })
  const result = await list({ maxJobs }).catch(error => {
    // A server of 0.5.0 does not know the argument.
    if (maxJobs === undefined || !(error instanceof ArgumentError)) throw error
    return list({})
  })
  const { queueItems, ...listing } = result
  for (const { queue, list, item } of queueItems) (listing.queues![queue]![list] as unknown as object[]).push(item)
  return listing
}

/** Undefined if this process has become the client of a coordination server, and has no copy. */
async function listCopy(
  cluster: ClusterHandle,
  service: string,
  maxJobs?: number,
  turn?: ScanTurn,
): Promise<ServiceListing | undefined> {
  const replica = (await serviceReplica(cluster, service))!
  const uncertain: UncertainService[] = []
  const table = await replica.sync().catch(async error => {
    if (!(error instanceof NoQuorumError)) throw error
    const known = await replica.open().catch(() => undefined)
    uncertain.push({ service, isKnown: known !== undefined, reason: error.reason })
    return known
  })
  if (table !== undefined && !replica.hasState) return undefined
  return scanInTurn(turn, async () => ({
    ...(table && (await runInSteps(cluster.context.timers, LISTERS[service]!(table as never, cluster, maxJobs)))),
    uncertain,
  }))
}

/** A queue may have millions of jobs, so its items travel in a list of their own, which is sent in parts. */
interface QueueItem {
  /** The index in `queues`. */
  readonly queue: number
  readonly list: keyof QueueInfo
  readonly item: object
}

function* withQueueItems({ queues, ...others }: ServiceListing): Work<Record<string, readonly object[]>> {
  const queueItems: object[] = []
  for (const [queue, { name: _, deduplicationIds: _ids, counts: _counts, ...lists }] of (queues ?? []).entries()) {
    for (const [list, items] of Object.entries(lists))
      yield* eachOf<object>(items, item => queueItems.push({ queue, list, item }))
  }
  const empty: QueueInfo = { jobs: [], delayed: [], taken: [], dead: [], waiting: [] }
  return {
    ...others,
    ...(queues && { queues: yield* collect(queues, queue => ({ ...queue, ...empty })) }),
    queueItems,
  }
}

/** A credential with a prefix sees only its own clients. */
function visibleClients({ cluster, credential: own }: CallSession, service: string): readonly SessionInfo[] {
  return sessionsOf(cluster).filter(
    ({ services, credential }) => services[0] === service && (!own?.prefix || credential === own.name),
  )
}

export const LISTING_CALLS: CallTable = defineCall<{ readonly service: string; readonly maxJobs?: number }>(
  'service.list',
  {
    required: { service: (name, value) => checkWord(name, value, LISTED_SERVICES) },
    optional: { maxJobs: (name, value) => checkWhole(name, value, 1, Number.MAX_SAFE_INTEGER) },
    async run({ service, maxJobs }, { session }) {
      const keepalive = setInterval(() => session.notify({ event: 'busy' }), KEEPALIVE_MS)
      try {
        const listing = await listCopy(session.cluster, service, maxJobs, ConnectionShare.of(session).scanTurn)
        const visible = Object.fromEntries(
          Object.entries(listing!).map(([kind, items]) => [kind, visibleItems(session.credential, items)]),
        )
        const lists = await runInSteps(session.cluster.context.timers, withQueueItems(visible))
        const clients = visibleClients(session, service)
        return longResult(session, clients.length === 0 ? lists : { ...lists, clients })
      } finally {
        clearInterval(keepalive)
      }
    },
  },
)
