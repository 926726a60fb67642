// The interface between locks and their state. local.ts implements it on a copy in this process, and remote.ts with
// calls to the coordination server.

import type { StoreAccess } from '../service/store-access.js'
import type { LockKindCode } from './kind.js'
import type { LockTicket } from './state.js'
import type { LOCK_WRITES } from './writes.js'

/** A process that holds a lock or leadership, or waits for one. */
export interface LockHolder {
  /** The node of the process. For a network client, the node to which it has last connected. */
  readonly nodeId: number
  /** The process id, on the host of that process. */
  readonly pid: number
  /**
   * The time of the grant, or of the request for a waiter, by the clock of the client's node. It can be earlier than
   * the grant if the previous holder's node restarted and rejoined within its lease.
   */
  readonly since: Date
  /** The `label` of a network client. Absent for other processes. */
  readonly client?: string
}

/** A lock that is held, as `locks()` lists it. */
export interface LockInfo {
  /** The name of the lock. */
  readonly name: string
  /** The holders, each with its fencing token. Only a shared lock has several. */
  readonly holders: readonly (LockHolder & { readonly fence: number })[]
  /** The processes that wait for the lock. */
  readonly waiting: readonly LockHolder[]
}

/** The leader of an election, as `leader` and `followLeader` report it. */
export interface Leader<Value = unknown> extends LockHolder {
  /** The leader's term, which increases with every new leader. */
  readonly term: number
  /** The value that the leader has published, if any. */
  readonly value?: Value
}

export type StoredLeader = Leader<Uint8Array>

/** An event of `followLeader`: first the current leader, and then each change. */
export interface LeaderEvent<Value = unknown> {
  /** The current leader. Undefined if there is none, or if this node has no majority and cannot know. */
  readonly leader: Leader<Value> | undefined
}

/** The fields of a ticket that its owner knows. */
export type OwnLockTicket = Pick<LockTicket, 'fence' | 'expiresAt'>

/** Follows the leader of one election, for as long as its store is open. */
export interface LeaderObserver {
  /** False if the other nodes may have elected another leader. */
  readonly isCurrent: boolean
  readonly leader: StoredLeader | undefined
  /** Call it at first, and whenever the service becomes active. */
  start(): Promise<void>
  stop(): Promise<void>
}

export interface LockStore {
  /** The ticket of a request of this process. */
  ticket(number: number): OwnLockTicket | undefined
  /** The locks or elections that are held, with their waiters. */
  list(kind: LockKindCode): Promise<readonly LockInfo[]>
  leader(name: string): Promise<StoredLeader | undefined>
  /** For error messages: who holds the lock. It may be stale, needs no majority, and never rejects. */
  describeHolder(kind: LockKindCode, name: string): Promise<string | undefined>
  /** `known` is the result of `leader`, if there was such a read. `changed` may also be called without a change. */
  observe(name: string, known: StoredLeader | undefined, changed: () => void): LeaderObserver
}

export type LockAccess = StoreAccess<LockStore, typeof LOCK_WRITES>
