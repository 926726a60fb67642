// What the lock service of the SA Forum knows of a resource, and what follows from it for a request: whether it is
// granted, waits or is refused, and whether it would wait for itself (spec: ais 7.3, 7.5). In: a request and the locks
// beside it. Out: a verdict. Changes nothing. Must not know: how commands get here.

import type { Ticket } from '../../coordination/state/tickets.js'
import type { WaitQueue } from '../../coordination/state/wait-queue.js'

/** One initialization of the service by a program. It waits, and is waited for, as a whole. */
export interface LckConnection {
  readonly key: string
  readonly number: number
  /** It is told who waits for its locks. */
  readonly hasCallback: boolean
  readonly opens: Set<LckOpen>
  readonly waiting: Set<LckLock>
  /** Held or waited for. */
  locks: number
}

/** A resource as one program has opened it. */
export interface LckOpen extends Ticket {
  readonly connection: LckConnection
  readonly resource: LckResource
  readonly locks: Set<LckLock>
  /** Held or waited for. */
  exclusive: LckLock | undefined
}

export interface LckLock extends Ticket {
  readonly open: LckOpen
  readonly isExclusive: boolean
  /** It stays when its program dies. */
  readonly isOrphanable: boolean
  /** For the holders that it waits for; 0: they are not told. */
  readonly signal: bigint
  isGranted: boolean
  /** Its place among all requests and grants. */
  order: number
}

export interface LckResource {
  readonly name: string
  readonly opens: Set<LckOpen>
  /** In the order of grants. */
  readonly holders: Set<LckLock>
  /** How many locks each connection holds. */
  readonly holding: Map<LckConnection, number>
  /** The one of the holders that excludes others. */
  exclusive: LckLock | undefined
  /** In the order of requests. */
  readonly waiting: WaitQueue<LckLock>
  readonly waitingExclusive: WaitQueue<LckLock>
  /** Locks whose programs have died: only their number matters. */
  sharedOrphans: number
  exclusiveOrphans: number
}

/** `busy`: it would wait, and has no time. */
export type LckVerdict = 'granted' | 'waiting' | 'duplicate' | 'orphaned' | 'deadlock' | 'not queued' | 'busy'

/** The rules in their order. `isQueued`: it may wait. `contended`: all resources that somebody waits for. */
export function judgeLckRequest(
  request: LckLock,
  isQueued: boolean,
  mayWait: boolean,
  contended: ReadonlySet<LckResource>,
): LckVerdict {
  const { isExclusive, open } = request
  const { resource, connection } = open
  if (isExclusive && open.exclusive !== undefined) return 'duplicate'
  if (isCompatible(request)) {
    // One that waits for an exclusive lock is not passed by others, but a program must not wait for itself.
    const isFirst = resource.waitingExclusive.size === 0
    if (isFirst || (!isExclusive && resource.holding.has(connection))) return 'granted'
  } else if (!conflictsWithHolders(request)) return 'orphaned'
  // Who waits may be many, so that is looked at only if there can be a cycle.
  if (mayBeWaitedFor(request, contended) && closesCycle(request)) return 'deadlock'
  if (!isQueued) return 'not queued'
  return mayWait ? 'waiting' : 'busy'
}

/** With all that is held, by programs or by nobody. */
export function isCompatible(request: LckLock): boolean {
  const { exclusiveOrphans, sharedOrphans } = request.open.resource
  const hasOrphan = exclusiveOrphans > 0 || (request.isExclusive && sharedOrphans > 0)
  return !hasOrphan && !conflictsWithHolders(request)
}

/** Holders are compatible with each other, so it conflicts with all of them or with none. */
export function conflictsWithHolders({ isExclusive, open: { resource } }: LckLock): boolean {
  return isExclusive ? resource.holders.size > 0 : resource.exclusive !== undefined
}

/** Whether a connection would wait for itself. No cycle was there before, so a new one has the request in it. */
function closesCycle(request: LckLock): boolean {
  const { connection } = request.open
  const seen = new Set<LckConnection>()
  /** The last exclusive request of others that was looked at. What blocks earlier ones blocks it, too. */
  const lookedAt = new Map<LckResource, number>()
  const waiting = [request]
  for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) {
    const { resource } = next.open
    if ((lookedAt.get(resource) ?? -1) >= next.order) continue
    if (next.isExclusive && next !== request) lookedAt.set(resource, next.order)
    for (const blocker of blockersOf(next)) {
      if (blocker === next.open.connection) {
        // A program that is told of it can give up the lock that it holds.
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

/** By others, or by the request itself. */
function mayBeWaitedFor({ open: { connection, resource } }: LckLock, contended: ReadonlySet<LckResource>): boolean {
  if (connection.locks === 0) return false
  if (connection.waiting.size > 0 || resource.holding.has(connection)) return true
  // The shorter list says it sooner.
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
