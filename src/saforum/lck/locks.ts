// The grant rules of the SA Forum lock service: whether a request is granted, waits or is refused, including deadlock
// detection (spec: ais 7.3, 7.5). In: a request and the other locks. Out: a verdict, without side effects. Must not
// know: how commands get here.

import type { Ticket } from '../../coordination/claims/tickets.js'
import type { WaitQueue } from '../../coordination/claims/wait-queue.js'
import type { ViewedSet } from '../../coordination/state-machine/heap-views.js'

/** One client session, which is a single vertex in the wait-for graph. */
export interface LckConnection {
  readonly key: string
  readonly number: number
  /** True if the session is notified of waiters for its locks. */
  readonly hasCallback: boolean
  readonly opens: Set<LckOpen>
  readonly waiting: Set<LckLock>
  /** The number of locks that the session holds or waits for. */
  locks: number
}

/** One open handle of a resource. */
export interface LckOpen extends Ticket {
  readonly connection: LckConnection
  readonly resource: LckResource
  readonly locks: ViewedSet<LckLock>
  /** The exclusive lock that this handle holds or waits for. */
  exclusive: LckLock | undefined
}

export interface LckLock extends Ticket {
  readonly open: LckOpen
  readonly isExclusive: boolean
  /** True if the lock stays held, as an orphan, when its process dies. */
  readonly isOrphanable: boolean
  /** The value passed to the holders that block this request; with 0 they are not notified. */
  readonly signal: bigint
  isGranted: boolean
  /** The lock's position in the sequence of all requests and grants. */
  order: number
}

export interface LckResource {
  readonly name: string
  readonly opens: ViewedSet<LckOpen>
  /** The granted locks, in grant order. */
  readonly holders: Set<LckLock>
  /** How many locks each connection holds. */
  readonly holding: Map<LckConnection, number>
  /** The granted exclusive lock, if there is one. */
  exclusive: LckLock | undefined
  /** The waiting requests, in request order. */
  readonly waiting: WaitQueue<LckLock>
  readonly waitingExclusive: WaitQueue<LckLock>
  /** The counts of orphaned locks, whose processes have died. */
  sharedOrphans: number
  exclusiveOrphans: number
}

/** `busy`: the request would have to wait, but its timeout is zero. */
export type LckVerdict = 'granted' | 'waiting' | 'duplicate' | 'orphaned' | 'deadlock' | 'not queued' | 'busy'

/** Decides a lock request. `isQueued`: the request may be queued. `contended`: all resources that have waiters. */
export function evaluateLckRequest(
  request: LckLock,
  isQueued: boolean,
  mayWait: boolean,
  contended: ReadonlySet<LckResource>,
): LckVerdict {
  const { isExclusive, open } = request
  const { resource, connection } = open
  if (isExclusive && open.exclusive !== undefined) return 'duplicate'
  if (isCompatible(request)) {
    // Requests do not overtake an exclusive waiter, except a shared one from a holder, which would otherwise wait for
    // itself.
    const isFirst = resource.waitingExclusive.size === 0
    if (isFirst || (!isExclusive && resource.holding.has(connection))) return 'granted'
  } else if (!conflictsWithHolders(request)) return 'orphaned'
  // There may be many waiters, so search the wait-for graph only if a cycle is possible.
  if (mayBeWaitedFor(request, contended) && closesCycle(request)) return 'deadlock'
  if (!isQueued) return 'not queued'
  return mayWait ? 'waiting' : 'busy'
}

/** True if the request is compatible with all held locks, including orphans. */
export function isCompatible(request: LckLock): boolean {
  const { exclusiveOrphans, sharedOrphans } = request.open.resource
  const hasOrphan = exclusiveOrphans > 0 || (request.isExclusive && sharedOrphans > 0)
  return !hasOrphan && !conflictsWithHolders(request)
}

/** Holders are compatible with each other, so a request conflicts with all of them or with none. */
export function conflictsWithHolders({ isExclusive, open: { resource } }: LckLock): boolean {
  return isExclusive ? resource.holders.size > 0 : resource.exclusive !== undefined
}

/** True if the request would deadlock. The graph had no cycle before, so any new cycle contains the request. */
function closesCycle(request: LckLock): boolean {
  const { connection } = request.open
  const seen = new Set<LckConnection>()
  /** For each resource, the latest exclusive waiter visited. Its blockers include those of all earlier waiters. */
  const lookedAt = new Map<LckResource, number>()
  const waiting = [request]
  for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) {
    const { resource } = next.open
    if ((lookedAt.get(resource) ?? -1) >= next.order) continue
    if (next.isExclusive && next !== request) lookedAt.set(resource, next.order)
    for (const blocker of blockersOf(next)) {
      if (blocker === next.open.connection) {
        // A session that waits for its own lock is not deadlocked if it has a waiter callback, where it can release the
        // lock.
        if (next === request && !connection.hasCallback) return true
      } else if (blocker === connection) return true
      else if (!seen.has(blocker)) {
        seen.add(blocker)
        for (const lock of blocker.waiting) waiting.push(lock)
      }
    }
  }
  return false
}

/** True if any request, including this one, may be waiting for the request's connection. */
function mayBeWaitedFor({ open: { connection, resource } }: LckLock, contended: ReadonlySet<LckResource>): boolean {
  if (connection.locks === 0) return false
  if (connection.waiting.size > 0 || resource.holding.has(connection)) return true
  // Scan whichever list is shorter.
  if (contended.size < connection.opens.size) return [...contended].some(({ holding }) => holding.has(connection))
  return [...connection.opens].some(({ locks, resource: { waiting } }) => locks.size > 0 && waiting.size > 0)
}

function* blockersOf(request: LckLock): Generator<LckConnection> {
  const { isExclusive, open, order } = request
  const { holding, waiting, waitingExclusive } = open.resource
  if (conflictsWithHolders(request)) yield* holding.keys()
  for (const earlier of isExclusive ? waiting : waitingExclusive) {
    if (earlier.order >= order) return
    yield earlier.open.connection
  }
}

/** The invariant of a grant. It reads the holders themselves, and not `exclusive`, from which grants are decided. */
export function lckGrantViolation({ isExclusive, open: { resource } }: LckLock): string | undefined {
  const { name, holders, exclusiveOrphans, sharedOrphans } = resource
  const [holder] = holders
  const isHeld = holders.size + exclusiveOrphans + sharedOrphans > 0
  const isConflict = isHeld && (isExclusive || holder?.isExclusive || exclusiveOrphans > 0)
  return isConflict ? `the resource '${name}' gets an exclusive lock together with another lock` : undefined
}
