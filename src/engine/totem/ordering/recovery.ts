// The RECOVERY state: members from the same old ring exchange its messages, so that all have the same ones before the
// new ring is installed (spec: totem 4.5). This class chooses the transitional members and the old messages to
// retransmit, and detects when every member has every message. The state transitions are in
// ../membership/membership.ts.

import {
  type CommitEntry,
  type CommitToken,
  type OrfToken,
  type Processor,
  type RingId,
  sameRingId,
} from '../../../base/wire/generation.js'
import type { FramePool } from '../frame.js'
import { seqLess, seqLessOrEqual } from '../sequence.js'
import type { SendQueue } from './send-queue.js'
import { SORT_QUEUE_SIZE, type SortQueue } from './sort-queue.js'

/** The maximum number of old messages that a processor may have to retransmit, which is the size of its sort queue. */
export const RETRANS_QUEUE_SIZE = SORT_QUEUE_SIZE

/** A processor installs the ring after this many consecutive token visits at which every member has every message. */
// rule: rotations-to-install
const ROTATIONS_TO_INSTALL = 2

/**
 * In `retrans_flg` for one rotation: makes every member count its quiet visits from 0 (spec: totem 4.5.5). The value 1
 * would not do, because the member that has set it clears it before counting.
 */
export const RECOUNT_FLAG = 8

export class Recovery {
  /** Members that come from the same old ring as this node, in ring order. */
  transitionalMembers: Processor[] = []
  /** The senders whose messages are delivered even after a gap in the sequence. */
  deliverMembers: Processor[] = []
  /** True if this node has every message of the old ring that any transitional member has. */
  received = true
  #installSeq = 0
  #rotations = 0
  #quietVisits = 0
  #flagSetByMe = false
  #recount: 'none' | 'due' | 'circulating' = 'none'

  /** Resets the counters for a new RECOVERY. `needsRecount` is true if another member may not have reset its own. */
  begin(needsRecount: boolean): void {
    this.#recount = needsRecount ? 'due' : 'none'
    this.#installSeq = 0
    this.#rotations = 0
    this.#quietVisits = 0
    this.#flagSetByMe = false
  }

  /** Chooses the transitional members: old members whose entry in the commit token names the same old ring. */
  chooseMembers(token: CommitToken, oldMembers: readonly Processor[], oldRing: RingId): void {
    this.transitionalMembers = []
    let complete = true
    for (const member of oldMembers) {
      const entry = entryOf(token, member)
      if (entry === null || /* rule: same-old-ring */ !sameRingId(entry.ring, oldRing)) continue
      // rule: transitional-member
      this.transitionalMembers.push(member)
      // rule: member-lacks-messages
      if (entry.receivedFlag === 0) complete = false
    }
    this.deliverMembers = complete ? [] : [...this.transitionalMembers]
  }

  /**
   * Queues the old messages that a transitional member may lack: those above the lowest aru of these members, each in a
   * wrapper. Every node that has a message does so, but sends it only if no other node has sent it before
   * (ReceiveLog.isRecovered).
   */
  queueOldMessages(
    token: CommitToken,
    oldRing: RingId,
    oldHigh: number,
    held: SortQueue,
    into: SendQueue,
    pool: FramePool,
    headerLength: number,
  ): void {
    // rule: recover-old-messages
    if (this.deliverMembers.length === 0) return
    let low = oldHigh
    for (const member of this.transitionalMembers) {
      const entry = entryOf(token, member)
      if (entry !== null && sameRingId(entry.ring, oldRing) && seqLess(entry.aru, low)) low = entry.aru
    }
    const span = (oldHigh - low) >>> 0
    if (span > SORT_QUEUE_SIZE) return
    for (let i = 1; i <= span; i++) {
      const inner = held.get((low + i) >>> 0)
      if (inner === null) continue
      const wrapper = pool.take(headerLength + inner.len)
      wrapper.buf.set(inner.buf.subarray(inner.off, inner.off + inner.len), wrapper.off + headerLength)
      wrapper.len = headerLength + inner.len
      wrapper.wrapper = true
      into.push(wrapper)
    }
  }

  noteInitialFlag(set: boolean): void {
    this.#flagSetByMe = set
  }

  /**
   * Performs the RECOVERY-specific part of a token visit. `queued` is the number of old messages still to send, and
   * `myAru` is this node's aru on the new ring. Returns true if this node should install the ring now.
   */
  visit(token: OrfToken, queued: number, myAru: number): boolean {
    this.#advanceRecount(token)
    if (queued > 0) {
      if (token.retransFlag === 0) {
        token.retransFlag = 1
        this.#flagSetByMe = true
      }
    } else if (token.retransFlag === 1 && this.#flagSetByMe) {
      token.retransFlag = 0
      this.#flagSetByMe = false
    }
    this.#quietVisits = token.retransFlag === 0 ? this.#quietVisits + 1 : 0
    if (this.#quietVisits === 2) this.#installSeq = token.seq
    if (this.#quietVisits >= 2 && !this.received && seqLessOrEqual(this.#installSeq, myAru)) {
      this.received = true
      this.deliverMembers = [...this.transitionalMembers]
    }
    this.#rotations = this.#quietVisits >= 3 && seqLessOrEqual(this.#installSeq, token.aru) ? this.#rotations + 1 : 0
    if (this.#rotations < ROTATIONS_TO_INSTALL) return false
    this.#rotations = 0
    this.#quietVisits = 0
    return true
  }

  /** Sets RECOUNT_FLAG at the first visit, unless an earlier member has, and clears it at the second. */
  #advanceRecount(token: OrfToken): void {
    if (this.#recount === 'due' && (token.retransFlag & RECOUNT_FLAG) === 0) {
      token.retransFlag |= RECOUNT_FLAG
      this.#recount = 'circulating'
      return
    }
    if (this.#recount === 'circulating') token.retransFlag &= ~RECOUNT_FLAG
    this.#recount = 'none'
  }
}

/** A processor's entry in the commit token; null if it is not a member. */
function entryOf(token: CommitToken, member: Processor): CommitEntry | null {
  const index = token.members.indexOf(member)
  return index < 0 ? null : (token.entries[index] ?? null)
}
