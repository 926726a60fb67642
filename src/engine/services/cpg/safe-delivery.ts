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
    if (this.#kept.length >= KEPT_FOR_DIRECT_MAX) return
    // rule: direct-receipt-waits-for-safe-records
    this.#deliverAt(this.#unsafeRecord, nodeId, pid, buf, off, len)
  }

  /** Position 0 is always safe, so such a message is released together with the event before it. */
  #deliverAt(position: number, nodeId: number, pid: number, buf: Uint8Array, off: number, len: number): void {
    if (this.#kept.isEmpty && position === 0) this.#listener.deliver(nodeId, pid, buf, off, len)
    else this.#kept.message(position, nodeId, pid, buf, off, len)
  }

  /** Releases the events up to `position`, which every node of the ring now has. */
  safeReached(position: number): void {
    if (this.#unsafeRecord <= position) this.#unsafeRecord = 0
    while (!this.#kept.isEmpty && this.#kept.position <= position) this.#kept.tellNext(this.#listener)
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
      if (kind === 'record') this.#unsafeRecord = this.#position()
      // rule: receipt-waits-for-safe-records
      const position = kind === 'receipt' ? this.#unsafeRecord : 0
      this.#deliverAt(position, nodeId, pid, buf, off, len)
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
    if (this.#isCertain) this.#kept.other(this.#position(), listener => listener.membershipChanged(change))
    else this.#listener.membershipChanged(change)
  }

  /** Called when the new ring is synchronised, so that all its nodes are at the same position. */
  ringChanged(ring: RingIdentity, members: readonly number[]): void {
    if (this.#isCertain) this.#kept.other(this.#position(), listener => listener.ringChanged(ring, members))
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
