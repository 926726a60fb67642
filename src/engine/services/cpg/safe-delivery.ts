// Safe delivery for one connection: an event is delivered only once every node of the ring has it. In: the group's
// events, the ring's safe position, and the end of a ring. Out: the same events in the same order, and a notification
// when they stop being guaranteed. It does not determine the safe position itself. There are two states:
//
//   certain      Events are held until the ring's safe position reaches them.
//   uncertain    The ring is gone. Held events and the ring's remaining events are delivered immediately, although
//                other nodes may not have them. This state lasts until the next ring is announced.

import { earlyKindOf, isReadBarrier } from '../../../base/wire/cpg-safety-ipc.js'
import type { RingIdentity } from '../../totem/types.js'
import { KeptEvents } from './kept-events.js'
import type { CpgListener, CpgMembershipChange, CpgPartialType } from './types.js'

/** Direct receipts have no flow control, so they are dropped while this many events are held. */
export const KEPT_FOR_DIRECT_MAX = 4096

interface Receipt {
  readonly nodeId: number
  readonly pid: number
  readonly bytes: Uint8Array
}

export class SafeDelivery implements CpgListener {
  readonly #listener: CpgListener
  /** Returns the current event's position in the total order. */
  readonly #position: () => number
  readonly hasEarlyReceipts: boolean
  readonly #nodeId: number
  readonly #kept = new KeptEvents()
  /**
   * The position of the last replicated record that not every node has yet, or 0. Used only with early receipts, which
   * wait for it.
   */
  #unsafeRecord = 0
  /** The same for the records that the listener has received. */
  #deliveredRecord = 0
  /** Direct receipts that wait for `#deliveredRecord`. No held event is released before them. */
  readonly #receipts: Receipt[] = []
  #heldRecords = 0
  /** The last direct receipt that has overtaken held records. It may report them, so it is repeated after them. */
  #overtaker: Receipt | undefined
  #overtakenRecords = 0
  #isCertain = true
  /** True once the listener has been notified that earlier messages may be missing. */
  #isTorn = false

  constructor(listener: CpgListener, position: () => number, hasEarlyReceipts: boolean, nodeId: number) {
    this.#nodeId = nodeId
    this.#listener = listener
    this.#position = position
    this.hasEarlyReceipts = hasEarlyReceipts
  }

  /** Whether any events are waiting to become safe. */
  get isWaiting(): boolean {
    return !this.#kept.isEmpty || this.#unsafeRecord > 0
  }

  /** Delivers a barrier whose round is over. The read must see all earlier events. */
  barrierReturned(pid: number, barrier: Uint8Array): void {
    // rule: barrier-follows-held-events
    this.#deliverAt(this.#unsafeRecord, this.#nodeId, pid, barrier, 0, barrier.length)
  }

  deliverDirect(nodeId: number, pid: number, buf: Uint8Array, off: number, len: number): void {
    // rule: direct-receipt-only-while-certain
    if (!this.#isCertain) return
    // rule: held-direct-receipts-are-bounded
    if (this.#kept.length + this.#receipts.length >= KEPT_FOR_DIRECT_MAX) return
    // rule: direct-receipt-follows-membership
    if (!this.#kept.hasOnlyMessages) this.#kept.message(this.#unsafeRecord, nodeId, pid, buf, off, len)
    else if (this.#heldRecords === 0 && this.#deliveredRecord === 0) this.#listener.deliver(nodeId, pid, buf, off, len)
    // Do not use `slice`, which does not copy when `buf` is a Buffer.
    else this.#overtake({ nodeId, pid, bytes: new Uint8Array(buf.subarray(off, off + len)) })
  }

  /**
   * A direct receipt has no place in the order, so it waits only for the records that the listener has. Suppose that
   * five nodes write in turn. If the receipts of node 1's record waited behind the held record of node 2, they would
   * also wait until that is safe, and node 1 would miss the next visit of the token.
   */
  #overtake(receipt: Receipt): void {
    // rule: overtaking-receipt-is-repeated
    if (this.#heldRecords > 0) this.#overtaker = receipt
    this.#overtakenRecords = this.#heldRecords
    this.#pass(receipt)
  }

  #pass(receipt: Receipt): void {
    // rule: direct-receipt-waits-for-safe-records
    if (this.#deliveredRecord > 0) this.#receipts.push(receipt)
    else this.#tell(receipt)
  }

  #tell({ nodeId, pid, bytes }: Receipt): void {
    this.#listener.deliver(nodeId, pid, bytes, 0, bytes.length)
  }

  /** Holds a membership or ring event. The sender of a receipt may not be a member after it. */
  #keepOther(tell: (listener: CpgListener) => void): void {
    const receipt = this.#overtaker
    this.#overtaker = undefined
    if (receipt !== undefined) this.#kept.other(this.#unsafeRecord, () => this.#tell(receipt))
    this.#kept.other(this.#position(), tell)
  }

  /** Position 0 is always safe, so such a message is released together with the event before it. */
  #deliverAt(position: number, nodeId: number, pid: number, buf: Uint8Array, off: number, len: number): void {
    if (this.#kept.isEmpty && position === 0) this.#listener.deliver(nodeId, pid, buf, off, len)
    else this.#kept.message(position, nodeId, pid, buf, off, len)
  }

  #deliverRecord(nodeId: number, pid: number, buf: Uint8Array, off: number, len: number): void {
    this.#unsafeRecord = this.#position()
    if (this.#kept.isEmpty && this.#receipts.length === 0) {
      this.#deliveredRecord = this.#unsafeRecord
      this.#listener.deliver(nodeId, pid, buf, off, len)
    } else {
      this.#heldRecords++
      this.#kept.record(this.#unsafeRecord, nodeId, pid, buf, off, len)
    }
  }

  /** Releases the events up to `position`, which every node of the ring now has. */
  safeReached(position: number): void {
    if (this.#unsafeRecord <= position) this.#unsafeRecord = 0
    if (this.#deliveredRecord <= position) this.#deliveredRecord = 0
    if (this.#receipts.length > 0) {
      // rule: held-events-follow-direct-receipts
      if (this.#deliveredRecord > 0) return
      for (const receipt of this.#receipts.splice(0)) this.#tell(receipt)
    }
    while (!this.#kept.isEmpty && this.#kept.position <= position) {
      const record = this.#kept.tellNext(this.#listener)
      if (record === 0) continue
      if (record > position) this.#deliveredRecord = record
      this.#heldRecords--
      this.#overtakenRecords--
    }
    const overtaker = this.#overtaker
    if (overtaker === undefined || this.#overtakenRecords > 0) return
    this.#overtaker = undefined
    this.#pass(overtaker)
  }

  /**
   * Called when the ring is replaced. `nodes` is the transitional membership. It is called again for each further ring
   * that fails before synchronisation completes.
   */
  ringEnds(nodes: readonly number[]): void {
    // rule: report-ring-end-first
    this.#listener.uncertain?.(nodes)
    if (!this.#isCertain) return
    this.#isCertain = false
    this.#isTorn = false
    // rule: release-at-ring-end
    this.safeReached(Number.POSITIVE_INFINITY)
  }

  deliver(nodeId: number, pid: number, buf: Uint8Array, off: number, len: number): void {
    if (this.hasEarlyReceipts && nodeId !== this.#nodeId && isReadBarrier(buf, off, len)) return
    const kind = this.#isCertain && this.hasEarlyReceipts ? earlyKindOf(buf, off, len) : undefined
    if (kind !== undefined) {
      if (kind === 'record') this.#deliverRecord(nodeId, pid, buf, off, len)
      else this.#deliverAt(/* rule: receipt-waits-for-safe-records */ this.#unsafeRecord, nodeId, pid, buf, off, len)
      return
    }
    // rule: hold-until-safe
    if (this.#isCertain) this.#kept.message(this.#position(), nodeId, pid, buf, off, len)
    else {
      this.#tear()
      // rule: deliver-after-ring-end
      this.#listener.deliver(nodeId, pid, buf, off, len)
    }
  }

  deliverPartial(
    nodeId: number,
    pid: number,
    type: CpgPartialType,
    total: number,
    buf: Uint8Array,
    off: number,
    len: number,
  ): void {
    if (this.#isCertain) this.#kept.piece(this.#position(), type, nodeId, pid, total, buf, off, len)
    else {
      this.#tear()
      this.#listener.deliverPartial(nodeId, pid, type, total, buf, off, len)
    }
  }

  membershipChanged(change: CpgMembershipChange): void {
    if (this.#isCertain) this.#keepOther(listener => listener.membershipChanged(change))
    else this.#listener.membershipChanged(change)
  }

  /** Called when the new ring is synchronised, so that all its nodes are at the same position. */
  ringChanged(ring: RingIdentity, members: readonly number[]): void {
    if (this.#isCertain) this.#keepOther(listener => listener.ringChanged(ring, members))
    else {
      this.#isCertain = true
      this.#listener.ringChanged(ring, members)
    }
  }

  /**
   * Notifies the listener once that there may be gaps: after a ring change, only messages from the surviving nodes are
   * delivered.
   */
  #tear(): void {
    if (this.#isTorn) return
    this.#isTorn = true
    this.#listener.torn?.()
  }
}
