// How two rings find each other without joins (spec: totem 4.12). In: multicasts and merge detect messages of other
// rings, the timer 'call'. Out: the sender in the gather sets, with a new GATHER; calls for absent nodes. Whether an
// outsider is worth the interruption is decided in outsiders.ts.

import { type McastHeader, type MergeDetect, type Processor, sameRingId } from '../../base/wire/generation.js'
import type { RingEnvironment } from './environment.js'
import type { GatherReason } from './events.js'
import type { GatherSets } from './gather-sets.js'
import type { Membership } from './membership.js'
import type { Outsiders } from './outsiders.js'

export class OtherRings {
  readonly #environment: RingEnvironment
  readonly #membership: Membership
  readonly #sets: GatherSets
  readonly #outsiders: Outsiders

  constructor(environment: RingEnvironment, membership: Membership, sets: GatherSets, outsiders: Outsiders) {
    this.#environment = environment
    this.#membership = membership
    this.#sets = sets
    this.#outsiders = outsiders
  }

  receiveMcast(mcast: McastHeader): void {
    const { timers, stats } = this.#environment
    const { state, ring, members } = this.#membership
    const sender = mcast.systemFrom
    if (state === 'gather') {
      this.#admitInGather(sender, 'foreignMessageInGather')
    } else if (
      state === 'operational' &&
      this.#outsiders.admitsMcast(mcast, ring, members, timers.now) &&
      !this.#isRelayed(mcast)
    ) {
      this.#admit(sender, 'foreignMessageInOperational')
    } else {
      stats.rx_msg_dropped++
    }
  }

  receiveMergeDetect({ ring, systemFrom, targetNodeId }: MergeDetect): void {
    const { stats, wire, timers } = this.#environment
    const membership = this.#membership
    stats.memb_merge_detect_rx++
    if (sameRingId(ring, membership.ring)) return
    if (membership.state === 'gather') {
      this.#admitInGather(systemFrom, 'mergeInGather')
    } else if (membership.state === 'operational') {
      const target = targetNodeId === 0 ? 0 : wire.processorOfNode(targetNodeId)
      if (!this.#outsiders.admitsMergeDetect(systemFrom, target, membership.members, timers.now)) return
      // rule: merge-rings
      this.#admit(systemFrom, 'mergeInOperational')
    }
  }

  /**
   * An absent node may wait to hear from this node in particular, so every member announces the ring, not only the
   * representative. A node that refused a member of this ring is named in the message: it is asked to answer.
   */
  callAbsent(): void {
    const { wire, timers } = this.#environment
    const { messages, ring } = this.#membership
    let called = false
    for (const processor of this.#outsiders.awaited()) {
      messages.sendMergeDetect(ring, wire.nodeIdOf(processor))
      called = true
    }
    if (!called) messages.sendMergeDetect(ring, 0)
    timers.startCall()
  }

  /** Another node has sent the message of an absent one again. That does not show that the way from there is open. */
  #isRelayed({ systemFrom, nodeId }: McastHeader): boolean {
    const { lower, timers } = this.#environment
    if (lower.signs === undefined || !this.#outsiders.isAbsent(systemFrom)) return false
    return lower.signs.heardAt(nodeId) < timers.now - timers.parameters.joinMs
  }

  #admitInGather(sender: Processor, reason: GatherReason): void {
    if (!this.#sets.proc.has(sender)) this.#admit(sender, reason)
    // By then it should have answered with a join.
    else if (this.#membership.isRoundHalfOver) this.#sets.didNotAnswer(sender)
  }

  #admit(sender: Processor, reason: GatherReason): void {
    if (this.#sets.admit(sender)) this.#membership.enterGather(reason)
  }
}
