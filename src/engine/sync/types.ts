// The interfaces of service synchronisation: the steps that each service implements, and the barrier's counters.

import type { RingIdentity } from '../totem/types.js'

/**
 * A service's synchronisation steps. All members process the services in the same order (spec: totem 10, services 1.6).
 */
export interface SyncSteps {
  /**
   * Called when a new ring is installed. `transitional` lists the members that come from this node's previous ring, and
   * is empty for the first ring. The service must discard any state left by an unfinished round.
   */
  init(transitional: readonly number[], members: readonly number[], ring: RingIdentity): void
  /**
   * Sends this node's state. Returns false, for example if the queue is full, to be called again after the next token.
   * `longLists` is true if every member supports CPG groups of any size, which C nodes do not.
   */
  process(longLists: boolean): boolean
  /** Called when all members' state has been delivered. The new state takes effect now. */
  activate(): void
  /** Called when another configuration change interrupts the round. `activate` will not be called for this ring. */
  abort(): void
  /** The members whose messages `process` is waiting for, for the log. */
  awaited?(): readonly number[]
}

export interface SyncService {
  /** The service's id on the wire. */
  readonly id: number
  readonly name: string
  readonly sync: SyncSteps
  /**
   * False for a service that only this node has: it runs its steps without a barrier and sends nothing. Defaults to
   * true.
   */
  readonly listed?: boolean
}

/** The synchronisation counters since startup. */
export interface SyncStats {
  completed: number
  aborted: number
  /** The number of messages discarded because they belong to an old ring, which is normal after a ring change. */
  oldRingMessages: number
  /** The number of messages that were malformed or came from a non-member. */
  rejectedMessages: number
}
