// Connects the lease votes (lease-votes.ts) to a replica, and decides whose replies count. In: the presence group, the
// replica's voters and quorum. Out: renewals and proofs of expiry, neither of which waits for a disk.
// It uses the real clock even in a test cluster, as the holders of these leases do.

import { randomInt } from 'node:crypto'
import { encodeWith, tryDecodeWith } from '../../connection/codecs/codecs.js'
import { NoQuorumError } from '../../connection/core/errors.js'
import type { GroupEvent } from '../../connection/core/events.js'
import { SYSTEM_TIMERS } from '../../connection/core/timers.js'
import { countVoters, majorityOf } from '../../replication/consensus/voters.js'
import type { ReplicaDriver } from '../../replication/driver.js'
import type { QuorateRing } from '../../replication/machine/types.js'
import { LEASE_NOTICE } from '../../replication/presence.js'
import type { ServiceVoters } from '../voters/service-voters.js'
import { LEASE_MESSAGE, LeaseVotes, type LeaseVotesOptions } from './lease-votes.js'

const FIRST_ID_MAX = 2 ** 47

export class MemoryLeases {
  readonly #driver: ReplicaDriver<unknown>
  readonly #voters: ServiceVoters
  readonly #now: () => number
  /** Created when this process has joined the presence group, because it hears no renewals before that. */
  #votes: LeaseVotes | undefined
  #wasActive = false

  constructor(nodeId: number, driver: ReplicaDriver<unknown>, voters: ServiceVoters, now = SYSTEM_TIMERS.now) {
    this.#driver = driver
    this.#voters = voters
    this.#now = now
    const options: LeaseVotesOptions = {
      nodeId,
      firstId: randomInt(FIRST_ID_MAX),
      // A message that cannot be sent counts as lost.
      send: message => void driver.presence.notify(encodeWith(LEASE_MESSAGE, message), LEASE_NOTICE).catch(() => {}),
      confirms: nodes => this.#confirms(nodes),
      voters: () => (this.#mayProveExpiry ? this.#loggedVoters : []),
    }
    driver.presence.leases = {
      onNotice: (from, bytes) => {
        const message = tryDecodeWith(LEASE_MESSAGE, bytes)
        if (message !== undefined) this.#votes?.receive(from.nodeId, message, now())
      },
      onMembers: event => {
        this.#votes ??= new LeaseVotes(options, now())
        this.#noteDepartures(event)
      },
    }
  }

  /** Resolves when this node's lease is renewed. It may stay pending, so the caller repeats it on a timer. */
  async renew(): Promise<void> {
    const votes = this.#votes
    if (votes !== undefined && (await new Promise<boolean>(resolve => votes.renew(resolve)))) return
    throw new NoQuorumError(0, majorityOf(this.#loggedVoters), 'too few replicas have acknowledged the heartbeat')
  }

  /** See `LeaseVotes.poll`. */
  poll(holder: number, ms: number, answer: (waitMs: number) => void): void {
    this.#votes?.poll(holder, ms, this.#now(), answer)
  }

  /** Call it when the replica's state changes. */
  review(): void {
    // While this replica was blocked, a minority may have had the cluster's quorum, and renewed leases on its own.
    // rule: blocked-follower-assumes-renewals
    if (this.#voters.followsQuorum && !this.#wasActive) this.#votes?.assumeRenewal(this.#now())
    this.#wasActive = this.#driver.algorithm.state === 'active'
  }

  #noteDepartures(event: GroupEvent): void {
    if (!this.#voters.followsQuorum || event.type !== 'membership') return
    for (const { nodeId, reason } of event.left) {
      if (reason === 'nodedown') this.#votes?.assumeRenewal(this.#now(), nodeId)
    }
  }

  get #loggedVoters(): readonly number[] {
    return this.#driver.algorithm.voters ?? []
  }

  /** The replica and the presence group learn of a ring at different times. Undefined unless they agree. */
  get #quorateRing(): QuorateRing | undefined {
    const { algorithm, presence } = this.#driver
    const ring = algorithm.control?.quorateRing
    // Otherwise 1 could be partitioned, and renew on the quorum decision for its previous ring.
    // rule: renewal-needs-current-decision
    const isCurrent = ring?.seq === presence.ringSeq && ring.nodes.every(node => presence.nodes.includes(node))
    return isCurrent ? ring : undefined
  }

  get #mayProveExpiry(): boolean {
    return this.#wasActive && (!this.#voters.followsQuorum || this.#quorateRing !== undefined)
  }

  #confirms(nodes: ReadonlySet<number>): boolean {
    const logged = this.#loggedVoters
    if (!this.#voters.followsQuorum) return countVoters(logged, nodes) >= majorityOf(logged)
    const { algorithm, presence } = this.#driver
    const primary = algorithm.control?.primary
    // This replica's voters may be those of an earlier primary component.
    if (primary !== undefined)
      return (
        /* rule: renewal-needs-primary */ Boolean(primary.isPrimary(presence.ringSeq)) &&
        countVoters(logged, nodes) >= majorityOf(logged)
      )
    const ring = this.#quorateRing
    const { lists } = this.#voters.configured
    if (ring === undefined || lists === undefined) return false
    const voters = [...logged, ...lists.voters]
    const isComplete = lists.nodes.length > 0 && voters.every(voter => ring.nodes.includes(voter))
    // An absent voter may have taken over, and may not know yet that the quorum has moved back.
    // rule: renewal-needs-sync
    if (!ring.isInSync && !isComplete) return false
    const { members = [] } = this.#driver.presence
    return members.every(({ nodeId }) => nodes.has(nodeId) || !voters.includes(nodeId))
  }
}
