// Sessions for operators: lists them with what they hold, and ends one. In: the replicas of this process. Out: lists,
// and `revoke` commands. It does not know who may do either.

import { CsError } from '../../base/cs-errors.js'
import { SESSION_SERVICES } from '../../base/service-traits.js'
import { ClusterError, ConnectionLostError, withFate } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import type { ScanTurn } from '../../coordination/calls/event-sink.js'
import { calledReplica } from '../../coordination/calls/services.js'
import { SESSION_NODE_ID } from '../../coordination/claims/tickets.js'
import { LockKind } from '../../coordination/locks/kind.js'
import type { LockTicket } from '../../coordination/locks/state.js'
import type { JobTicket } from '../../coordination/queues/records.js'
import type { LocalReplica } from '../../coordination/service/local-replica.js'
import type { AnyServiceReplica } from '../../coordination/service/service-replica.js'
import { listedSessionId, parseListedSessionId } from '../../coordination/sessions/session-list.js'
import type { SessionTable, StoredSession } from '../../coordination/sessions/state.js'
import { runInSteps, scanInTurn } from '../../coordination/state-machine/background.js'
import { eachOf, type Work } from '../../coordination/state-machine/steps.js'
import { dateOf } from '../../coordination/time/clock.js'
import { servicesInUse } from './in-use.js'
import { runningServices } from './services.js'

/** Enough to recognise a holder. The others are counted, and can be found by their name. */
export const LISTED_HOLDINGS_MAX = 3

export interface ListedHolding {
  readonly kind: 'lock' | 'election' | 'job'
  /** For a job, that of its queue. */
  readonly name: string
  readonly jobId?: number
  readonly since: string
}

export interface Holdings {
  readonly holds: ListedHolding[]
  holdCount: number
}

export interface ListedSession {
  readonly id: string
  readonly service: string
  readonly label: string
  /** Undefined for a client of a Unix socket. */
  readonly credential: string | undefined
  readonly nodeId: number
  readonly leaseMs: number
  /** True from `session.end` until it expires. */
  readonly isEnded: boolean
}

export interface SessionListing {
  readonly sessions: readonly (ListedSession & Holdings)[]
  /** The holders without a session: embedded nodes, and clients that own by their connection to a Unix socket. */
  readonly processes: readonly ({ readonly nodeId: number; readonly pid: number } & Holdings)[]
}

/** Only the locks, elections and queues that `isWanted` accepts count as holdings. */
export async function listSessions(
  cluster: ClusterHandle,
  isWanted: (name: string) => boolean,
  turn: ScanTurn,
): Promise<SessionListing> {
  const { services } = await servicesInUse(cluster, await runningServices(cluster))
  const listings: SessionListing[] = []
  for (const { service } of services.filter(each => SESSION_SERVICES.includes(each.service))) {
    const replica = calledReplica(cluster, service)
    const { sessions } = await upToDate(replica)
    const work = listingOf(service, sessions, replica.machine.held?.() ?? [], isWanted)
    listings.push(await scanInTurn(turn, () => runInSteps(replica.timers, work)))
  }
  return { sessions: listings.flatMap(each => each.sessions), processes: listings.flatMap(each => each.processes) }
}

/** Resolves when the session can no longer be renewed. `onSubmit` is also called if the result will be unknown. */
export async function endSession(
  cluster: ClusterHandle,
  id: string,
  onSubmit: (session: ListedSession) => void,
): Promise<ListedSession> {
  const { service, owner } = parseListedSessionId(id)
  const replica = calledReplica(cluster, service)
  const backend = await upToDate(replica)
  const session = backend.sessions.of(owner)
  if (session === undefined || listedSessionId(service, session) !== id)
    throw withFate(new ClusterError(CsError.NOT_EXIST, `there is no session ${id}; it may have expired`), 'no')
  const listed = describeSession(service, session, true)
  onSubmit(listed)
  await backend.submitForSessions({ kind: 'revoke', id: session.id })
  return listed
}

async function upToDate(replica: AnyServiceReplica): Promise<LocalReplica<unknown>> {
  await replica.sync()
  const backend = replica.clients.replica
  if (backend === undefined) throw new ConnectionLostError('the replica of this server has closed')
  return backend
}

function describeSession(service: string, session: StoredSession, isEnded: boolean): ListedSession {
  const { label, credentialName, nodeId, leaseMs } = session
  const id = listedSessionId(service, session)
  return { id, service, label, credential: credentialName || undefined, nodeId, leaseMs, isEnded }
}

function* listingOf(
  service: string,
  table: SessionTable,
  held: Iterable<LockTicket | JobTicket>,
  isWanted: (name: string) => boolean,
): Work<SessionListing> {
  const sessions = new Map<number, SessionListing['sessions'][number]>()
  const processes = new Map<string, SessionListing['processes'][number]>()
  yield* eachOf(table.values(), session =>
    sessions.set(session.id, {
      ...describeSession(service, session, table.isRevoked(session.id)),
      holds: [],
      holdCount: 0,
    }),
  )
  const holderOf = ({ owner, pid }: LockTicket | JobTicket): Holdings | undefined => {
    // Sessions may open and close between the steps.
    if (owner.nodeId === SESSION_NODE_ID) return sessions.get(table.of(owner)?.id ?? 0)
    const key = `${owner.nodeId} ${pid}`
    if (!processes.has(key)) processes.set(key, { nodeId: owner.nodeId, pid, holds: [], holdCount: 0 })
    return processes.get(key)
  }
  yield* eachOf(held, ticket => {
    const holder = isWanted('queue' in ticket ? ticket.queue : ticket.name) ? holderOf(ticket) : undefined
    if (holder !== undefined && holder.holdCount++ < LISTED_HOLDINGS_MAX) holder.holds.push(holdingOf(ticket))
  })
  return { sessions: [...sessions.values()], processes: [...processes.values()] }
}

function holdingOf(ticket: LockTicket | JobTicket): ListedHolding {
  const since = dateOf(ticket.since).toISOString()
  if ('queue' in ticket) return { kind: 'job', name: ticket.queue, jobId: ticket.job!.id, since }
  return { kind: ticket.kind === LockKind.LOCK ? 'lock' : 'election', name: ticket.name, since }
}
