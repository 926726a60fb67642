// The heartbeats that renew the leases of a replica and its clients (./lease.ts). They usually need only the
// ring, so state transfers and busy replicas cannot delay them. In: requests. Out: messages to all nodes in the group
// of replicas, and reads of the log where those do not prove that the replica keeps what it owns.

import { NoQuorumError } from '../../connection/core/errors.js'
import type { Timer } from '../../connection/core/timers.js'
import { syncReplica } from '../../replication/commands.js'
import { countVoters, majorityOf } from '../../replication/consensus/voters.js'
import type { ReplicaDriver } from '../../replication/driver.js'
import type { Evictor } from './evictor.js'
import { CATCH_UP_MS, type LeaseLength, type Removal } from './lease.js'

export class Heartbeats {
  readonly #driver: ReplicaDriver<unknown>
  readonly #evictor: Evictor
  readonly #lease: LeaseLength
  readonly #followsQuorum: boolean
  /** The heartbeat that has not been sent yet, which all callers share. */
  #next: Promise<void> | undefined
  #last: Promise<unknown> = Promise.resolve()
  /** When the last confirmed heartbeat was sent. */
  #confirmedAt = Number.NEGATIVE_INFINITY
  /** The evictor's `minorityCount` before the last read of the log. */
  #syncedCount = 0

  constructor(driver: ReplicaDriver<unknown>, evictor: Evictor, lease: LeaseLength, followsQuorum: boolean) {
    this.#driver = driver
    this.#evictor = evictor
    this.#lease = lease
    this.#followsQuorum = followsQuorum
  }

  /** Resolves when every node of a ring with a majority has received a message that was sent after the call. */
  send(): Promise<void> {
    if (this.#next === undefined) {
      this.#next = this.#last.then(() => this.#unlessEvicted(this.#send()))
      this.#last = this.#next.catch(() => {})
    }
    return this.#next
  }

  /** Call it when the replica's state changes, so that a later heartbeat need not wait for the log. */
  review(): void {
    if (this.#driver.algorithm.state === 'active' && this.#wasRemoved) this.#sync().catch(() => {})
  }

  get removal(): Removal | undefined {
    if (!this.#wasRemoved) return undefined
    return this.#evictor.hasMajority ? 'returned' : 'in minority'
  }

  get #wasRemoved(): boolean {
    return this.#lease.coversRemovals && this.#evictor.minorityCount !== this.#syncedCount
  }

  /**
   * Refuses a heartbeat that is late if this replica may have been evicted: its lease is over, and it has been in a
   * minority. A holder that was blocked relies on its lock until then, and the ring may be changing for seconds.
   */
  #unlessEvicted(heartbeat: Promise<void>): Promise<void> {
    if (!this.#lease.coversRemovals) return heartbeat
    const { timers } = this.#driver
    return new Promise((resolve, reject) => {
      let timer: Timer
      const look = (): void => {
        // rule: evicted-holder-waits-for-no-ring
        if (this.#wasRemoved && timers.now() >= this.#confirmedAt + this.#lease.ms) reject(this.#notCaughtUp())
        else timer = timers.after(CATCH_UP_MS, look).unref()
      }
      timer = timers.after(CATCH_UP_MS, look).unref()
      heartbeat.then(resolve, reject).finally(() => timer.cancel())
    })
  }

  async #send(): Promise<void> {
    this.#next = undefined
    const { presence, timers } = this.#driver
    const { minorityCount } = this.#evictor
    const ring = presence.nodes
    const sentAt = timers.now()
    // Any node of the ring may evict this replica, and counts the lease from the last message that it has received.
    const reached = (await presence.reachAll()) ?? []
    // A partition ends this replica's ownership, so a heartbeat on the merged ring must not overtake it.
    while (!this.#lease.coversRemovals && this.#driver.hasUnreadRing) await timers.pause(1)
    const { voters = [] } = this.#driver.algorithm
    const present = Math.min(...[reached, presence.nodes].map(nodes => countVoters(voters, new Set(nodes))))
    if (present < majorityOf(voters)) throw new NoQuorumError(present, majorityOf(voters))
    const isSameRing = ring === presence.nodes && minorityCount === this.#evictor.minorityCount
    // rule: return-within-lease-needs-no-log
    const isInTime = isSameRing && timers.now() < this.#confirmedAt + this.#lease.ms
    // Only the log shows whether this replica was evicted while its node was away.
    // rule: heartbeat-after-removal-reads-log
    if (this.#wasRemoved && !isInTime && !(await this.#catchUp())) throw this.#notCaughtUp()
    // This replica's voters may be those of an earlier primary component.
    const primary = this.#driver.algorithm.control?.primary
    // rule: heartbeat-needs-primary
    if (primary !== undefined && !(isSameRing && primary.isPrimary(presence.ringSeq))) await syncReplica(this.#driver)
    // The absent voters may have the cluster's quorum, even if they are a minority.
    // rule: follower-heartbeat-needs-quorum
    if (this.#followsQuorum && primary === undefined && present < voters.length) await syncReplica(this.#driver)
    this.#confirmedAt = sentAt
  }

  #notCaughtUp(): NoQuorumError {
    const { voters = [] } = this.#driver.algorithm
    const present = countVoters(voters, new Set(this.#driver.presence.nodes))
    return new NoQuorumError(present, majorityOf(voters), 'this node has not caught up since its removal')
  }

  #catchUp(): Promise<boolean> {
    return new Promise((resolve, reject) => {
      this.#driver.timers.after(CATCH_UP_MS, () => resolve(false)).unref()
      this.#sync().then(() => resolve(true), reject)
    })
  }

  async #sync(): Promise<void> {
    const { minorityCount } = this.#evictor
    await syncReplica(this.#driver)
    this.#syncedCount = minorityCount
  }
}
