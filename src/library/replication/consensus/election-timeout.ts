// Detects a frozen leader: the winner of an election, the lowest holder of a term, or the donor of a transfer. Its node
// stays in the ring, so no membership change replaces it. In: the leader that this replica waits for, once a second,
// and the senders of messages. Out: when to send a heartbeat, and when to ask for an election.

import { type ReplicaId, sameReplica } from './replica-id.js'

/** Longer than a usual pause of an event loop, and short enough for calls to succeed within their default timeout. */
export const ELECTION_TIMEOUT_TICKS = 5

export class ElectionTimeout {
  #leader: ReplicaId | undefined
  /** The ticks since this replica began to wait, and since the last message of the leader. */
  #waitedTicks = 0
  #silentTicks = 0
  #timeoutTicks = ELECTION_TIMEOUT_TICKS

  /** Most waits end within milliseconds, and need no heartbeat. */
  get needsHeartbeat(): boolean {
    return this.#waitedTicks > 1
  }

  heard(sender: ReplicaId): void {
    // rule: message-resets-election-timeout
    if (this.#leader !== undefined && sameReplica(sender, this.#leader)) this.#silentTicks = 0
  }

  /** Returns true if the timeout has expired. */
  tick(leader: ReplicaId | undefined): boolean {
    const isSame = leader !== undefined && this.#leader !== undefined && sameReplica(leader, this.#leader)
    this.#leader = leader
    this.#waitedTicks = leader === undefined ? 0 : this.#waitedTicks + 1
    this.#silentTicks = isSame ? this.#silentTicks + 1 : Number(leader !== undefined)
    if (this.#silentTicks < this.#timeoutTicks) return false
    this.#silentTicks = 0
    // Every donor may need that long for its snapshot.
    // rule: election-timeout-doubles
    this.#timeoutTicks *= 2
    return true
  }

  /** Call this while the term waits for no leader. */
  settle(): void {
    this.#timeoutTicks = ELECTION_TIMEOUT_TICKS
  }
}
