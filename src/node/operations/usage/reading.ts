// Reads what applications keep in the coordination services. In: the replicas of this process. Out: a Usage with names.
// It submits nothing and never waits, so it also works without a majority, and then marks its lists as stale.

import { SESSION_SERVICES } from '../../../base/service-traits.js'
import { FeatureKey } from '../../../connection/core/context.js'
import type { ClusterHandle } from '../../../connection/core/handle.js'
import { ownerKey } from '../../../coordination/claims/tickets.js'
import { grantPauseMs } from '../../../coordination/fencing/grant-keeper.js'
import { LockKind, type LockKindCode } from '../../../coordination/locks/kind.js'
import { pausedRequestsOf } from '../../../coordination/locks/paused-requests.js'
import type { LockTable, PausedRequest } from '../../../coordination/locks/state.js'
import { INTERNAL_MAPS } from '../../../coordination/maps/commands.js'
import type { MapTable } from '../../../coordination/maps/state.js'
import type { QueueContent } from '../../../coordination/queues/content.js'
import type { QueueTable } from '../../../coordination/queues/state.js'
import { listenerSourceOf } from '../../../coordination/server/listener-reading.js'
import type { AnyServiceReplica } from '../../../coordination/service/service-replica.js'
import { listedSessionId, sessionsOf } from '../../../coordination/sessions/session-list.js'
import { clock } from '../../../coordination/time/clock.js'
import {
  type LockUsage,
  type MapUsage,
  NAME_LENGTH_MAX,
  type OwnerUsage,
  type QueueUsage,
  type Usage,
  type UsageList,
} from '../../../runtime/observe/usage.js'
import { countsOf, replicaWithState } from './counts.js'
import { EXAMINED_MAX, examine, shortName, topRows } from './rows.js'

/** The holders, and the waiters, that one row names. */
export const OWNERS_MAX = 3
const QUEUE_LABELS = new FeatureKey<QueueLabels>()

type Requests = Iterable<Pick<PausedRequest, 'owner' | 'pid' | 'since'>> & { readonly size: number }

interface ListedLock {
  readonly name: string
  readonly isShared: boolean
  readonly holders: Requests
  readonly waiting: Requests
}

export function usageOf(cluster: ClusterHandle): Usage {
  const [locks, queues, maps] = ['locks', 'queues', 'maps'].map(service => replicaWithState(cluster, service))
  return {
    counts: countsOf(cluster),
    locks: locks && lockList(locks, LockKind.LOCK),
    grantPauseMs: locks && grantPauseMs(locks.clients.replica?.gate),
    elections: locks && lockList(locks, LockKind.ELECTION),
    ...(queues && queueLists(queues)),
    maps: maps && mapList(maps),
    ...clientLists(cluster),
    listener: listenerSourceOf(cluster).read?.(),
  }
}

function lockList(replica: AnyServiceReplica, kind: LockKindCode): UsageList<LockUsage> {
  const list = topRows(
    examine(surveyLocks(replica, kind)),
    (a, b) => b.waiting.size - a.waiting.size,
    ({ isShared, holders, waiting }) => ({
      isShared,
      holderCount: holders.size,
      waiterCount: waiting.size,
      holders: firstOwners(replica, holders),
      waiters: firstOwners(replica, waiting),
    }),
  )
  return { ...list, staleReason: replica.blockingReason }
}

/** While grants are paused, the table is empty and a lock has only waiters. */
function* surveyLocks(replica: AnyServiceReplica, kind: LockKindCode): Generator<ListedLock | undefined, void> {
  const table: LockTable = replica.machine
  yield* table.survey(kind)
  const paused = new Map<string, Set<PausedRequest>>()
  for (const request of pausedRequestsOf(replica.cluster).list(kind))
    paused.set(request.name, (paused.get(request.name) ?? new Set<PausedRequest>()).add(request))
  for (const [name, waiting] of paused) yield { name, isShared: false, holders: new Set(), waiting }
}

function firstOwners({ sessions }: AnyServiceReplica, tickets: Requests): OwnerUsage[] {
  const owners: OwnerUsage[] = []
  for (const { owner, pid, since } of tickets) {
    if (owners.length === OWNERS_MAX) break
    const session = sessions?.of(owner)
    owners.push({
      ...(session && { name: shortName(session.label), sessionId: listedSessionId('locks', session) }),
      hasSession: session !== undefined,
      nodeId: (session ?? owner).nodeId,
      pid,
      since: Math.floor(since / 1000),
    })
  }
  return owners
}

function queueLists(replica: AnyServiceReplica): Pick<Usage, 'queues' | 'queueSeries' | 'oldestWaitMs'> {
  const table: QueueTable = replica.machine
  const { byName } = table
  const time = replica.now() ?? replica.stateTime
  const waitMsOf = (queue: QueueContent): number => queue.oldestWaitMs(time, clock(replica.timers))
  const describe = (name: string): QueueUsage => {
    const queue = byName.get(name)
    if (queue === undefined) return { name, pending: 0, delayed: 0, taken: 0, dead: 0, waiting: 0, oldestWaitMs: 0 }
    return { name, ...queue.countsAt(time), waiting: waitingWorkers(queue), oldestWaitMs: waitMsOf(queue) }
  }
  const examined = examine(table.queues())
  const exists = (name: string): boolean => byName.get(name) !== undefined
  const candidates = [...examined.items].sort(largestFirst).map(({ name }) => name)
  const labels = replica.cluster.context.feature(QUEUE_LABELS, () => new QueueLabels())
  const labelled = labels.update(replica.timers.now(), exists, candidates)
  return {
    queues: { ...topRows(examined, largestFirst, ({ name }) => describe(name)), staleReason: replica.blockingReason },
    oldestWaitMs: Math.max(0, ...examined.items.map(waitMsOf)),
    queueSeries: { rows: labelled.map(describe), unlabelled: byName.size - labelled.filter(exists).length },
  }
}

/** A worker with a concurrency has several requests. Each request beyond the examined ones counts as a worker. */
function waitingWorkers({ waiting }: QueueContent): number {
  const owners = new Set<string>()
  let examined = 0
  for (const { owner } of waiting) {
    owners.add(ownerKey(owner))
    if (++examined === EXAMINED_MAX) break
  }
  return owners.size + waiting.size - examined
}

function largestFirst(a: QueueContent, b: QueueContent): number {
  const jobsOf = (queue: QueueContent): number =>
    queue.pendingCount + queue.delayedCount + queue.taken.size + queue.dead.size
  return jobsOf(b) - jobsOf(a)
}

function mapList(replica: AnyServiceReplica): UsageList<MapUsage> {
  const list = topRows(
    examine(mapsOf(replica.machine)),
    (a, b) => b.bytes - a.bytes,
    map => map,
  )
  return { ...list, staleReason: replica.blockingReason }
}

function* mapsOf({ store }: MapTable): Generator<Required<MapUsage> | undefined, void> {
  for (const name of store.names()) {
    const totals = INTERNAL_MAPS.includes(name) ? undefined : store.mapNamed(name)?.totals
    yield totals && { name, entries: totals.count, bytes: totals.bytes }
  }
}

// The clients for the status page and the metrics. In: the sessions in the replicas of this process. Out: the first
// clients, and the number of sessions of each service.

function clientLists(cluster: ClusterHandle): Pick<Usage, 'clients' | 'sessions'> {
  const sessions: Record<string, number> = {}
  let staleReason: string | undefined
  for (const service of SESSION_SERVICES) {
    const replica = replicaWithState(cluster, service)
    if (replica?.sessions === undefined) continue
    sessions[service] = replica.sessions.size
    staleReason ??= replica.blockingReason
  }
  if (Object.keys(sessions).length === 0) return {}
  const list = topRows(
    examine(sessionsOf(cluster, EXAMINED_MAX + 1).map(client => ({ name: client.label, client }))),
    (a, b) => Number(a.name > b.name) - Number(a.name < b.name),
    ({ client: { credential, nodeId, leaseMs, services } }) => ({
      credentialName: credential,
      isLocal: credential === undefined,
      nodeId,
      leaseMs,
      services,
    }),
  )
  return { clients: { ...list, staleReason }, sessions }
}

// Decides which queues have a label in the metrics. A queue keeps its label, so that a drained queue reports 0, and an
// application with a queue for each request cannot flood Prometheus with series. In: names and the time. Out: names.

/** Each label costs six series on each node. */
export const QUEUE_LABELS_MAX = 100
/** A queue that has not been seen for this long loses its label. */
export const LABEL_KEPT_MS = 3_600_000

export class QueueLabels {
  readonly #seenAt = new Map<string, number>()

  /** Earlier candidates get the free labels first. */
  update(nowMs: number, exists: (name: string) => boolean, candidates: readonly string[]): readonly string[] {
    for (const [name, seenAt] of this.#seenAt) {
      if (exists(name)) this.#seenAt.set(name, nowMs)
      else if (nowMs - seenAt >= LABEL_KEPT_MS) this.#seenAt.delete(name)
    }
    for (const name of candidates) {
      if (this.#seenAt.size < QUEUE_LABELS_MAX && name.length <= NAME_LENGTH_MAX) this.#seenAt.set(name, nowMs)
    }
    return [...this.#seenAt.keys()]
  }
}
