// Detects a frozen leader: the winner of an election, the lowest holder of a term, or the donor of a transfer. Its node
// stays in the ring, so no membership change replaces it. In: the leader that this replica waits for, once a second,
// and the senders of messages. Out: when to send a heartbeat, and when to ask for an election.

import type { ReplicaContext } from './context.js'
import { compareAddresses, type ReplicaAddress, type ReplicaId, sameReplica } from './replica-id.js'
import type { Term } from './term.js'
import { countVoters, majorityOf } from './voters.js'

/** Longer than a usual pause of an event loop, and short enough for calls to succeed within their default timeout. */
export const ELECTION_TIMEOUT_TICKS = 5
/** Most waits end within milliseconds, and need no heartbeat. A live leader is silent for at most this long. */
const HEARTBEAT_TICKS = 2
/** An application's `snapshot()` may be synchronous, and its donor then looks frozen. */
export const SNAPSHOT_TIMEOUT_TICKS = 30
/** A timeout that has doubled is reset after this long with a live leader, and without a transfer. */
export const TIMEOUT_RESET_TICKS = 10

/** The member that a replica waits for, and the state of its term. */
export interface LeaderWait {
  /** Undefined if this replica waits for no member. */
  readonly leader: ReplicaId | undefined
  /** True from the leader's marker of a snapshot until its first chunk. */
  readonly isTakingSnapshot: boolean
  /** True while any member may wait for another. */
  readonly isUnsettled: boolean
  readonly hasTransfer: boolean
}

export class ElectionTimeout {
  readonly #context: ReplicaContext
  #leader: ReplicaId | undefined
  #isTakingSnapshot = false
  /** The ticks since a member began to wait, and since the last message of the leader. */
  #waitedTicks = 0
  #silentTicks = 0
  /** The nodes that have sent a message since the last tick, and in the interval before. */
  #heard = new Set<number>()
  #heardBefore = new Set<number>()
  #timeoutTicks = ELECTION_TIMEOUT_TICKS
  #ticksUntilReset = 0

  constructor(context: ReplicaContext) {
    this.#context = context
  }

  get needsHeartbeat(): boolean {
    // rule: waiting-replicas-send-heartbeats
    return this.#waitedTicks >= HEARTBEAT_TICKS
  }

  heard(sender: ReplicaId): void {
    if (this.#leader === undefined) return
    // rule: message-resets-election-timeout
    if (sameReplica(sender, this.#leader)) this.#silentTicks = 0
    else this.#heard.add(sender.nodeId)
  }

  /** The same for a message that cannot be delivered yet, and so does not show that an election would succeed. */
  noticed(sender: ReplicaAddress): void {
    if (this.#leader !== undefined && compareAddresses(sender, this.#leader) === 0) this.#silentTicks = 0
  }

  silentTicksOf(replica: ReplicaId): number {
    return this.#leader !== undefined && sameReplica(replica, this.#leader) ? this.#silentTicks : 0
  }

  /** How long a leader may be silent. A coordination service takes its snapshots in steps. */
  ticksFor(isTakingSnapshot: boolean): number {
    // Without this rule, a synchronous `snapshot()` that takes 6 s would block one holder after the other.
    // rule: snapshot-extends-timeout
    const isSlow = isTakingSnapshot && !this.#context.rules.isService
    return this.#timeoutTicks * (isSlow ? SNAPSHOT_TIMEOUT_TICKS / ELECTION_TIMEOUT_TICKS : 1)
  }

  roundBegan(): void {
    // The replica that has asked for the election may have heard the leader earlier.
    if (this.#silentTicks + HEARTBEAT_TICKS >= this.ticksFor(this.#isTakingSnapshot)) this.double()
    this.#silentTicks = 0
  }

  /**
   * Doubles the timeout, because every donor may be as slow as the last. If each one blocks for 7 s in every 20, no
   * transfer would complete with a fixed timeout.
   */
  double(): void {
    // rule: election-timeout-doubles
    this.#timeoutTicks *= 2
    this.#ticksUntilReset = TIMEOUT_RESET_TICKS
  }

  /** `term` is the open term, if any. Returns true if this replica should ask for an election. */
  tick({ leader, isTakingSnapshot, isUnsettled, hasTransfer }: LeaderWait, term: Term | undefined): boolean {
    const isSame = leader !== undefined && this.#leader !== undefined && sameReplica(leader, this.#leader)
    this.#leader = leader
    this.#isTakingSnapshot = isTakingSnapshot
    this.#waitedTicks = isUnsettled ? this.#waitedTicks + 1 : 0
    this.#silentTicks = isSame ? this.#silentTicks + 1 : Number(leader !== undefined)
    const isLive =
      term !== undefined && this.#silentTicks <= HEARTBEAT_TICKS && /* rule: transfer-keeps-timeout */ !hasTransfer
    if (isLive && this.#ticksUntilReset > 0 && --this.#ticksUntilReset === 0)
      this.#timeoutTicks = ELECTION_TIMEOUT_TICKS
    const isDue =
      leader !== undefined && this.#silentTicks >= this.ticksFor(isTakingSnapshot) && this.#mayReplace(leader, term)
    this.#heardBefore = this.#heard
    this.#heard = new Set()
    return isDue
  }

  /** False where an election could do worse than the wait. */
  #mayReplace(leader: ReplicaId, term: Term | undefined): boolean {
    const { group, kernel, options, rules } = this.#context
    const { log } = kernel
    if (sameReplica(leader, options.self)) return false
    // A frozen holder still counts for commits in memory, but not for an election. For example, while 3 is down, 2
    // commits locks with the frozen holder 1. An election would stop that, because it needs 1.
    const voters = log.voters.length > 0 ? log.voters : options.voters
    // rule: replacement-needs-majority
    if (countVoters(voters, new Set([...this.#heard, ...this.#heardBefore])) < majorityOf(voters)) return false
    if (rules.waitsForDisks) return true
    // The leader may have the only copy in memory, or a forced recovery that is not committed yet. If 1 pauses after a
    // forced recovery, an election without it would need another one.
    const hasOtherHolder = group.leader !== undefined && !sameReplica(group.leader, leader)
    const hasCopy = kernel.remembers && !kernel.hasRestarted && (term ?? log.point.term).era === log.point.term.era
    // rule: replacement-needs-copy
    return (hasCopy || hasOtherHolder) && !log.votersMayChange
  }
}
