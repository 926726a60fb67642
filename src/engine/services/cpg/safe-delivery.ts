// Safe delivery for one connection: it gets an event when every node of the ring has it. In: the events of its group,
// how far the ring is safe, the end of a ring. Out: the same events, in the same order, to the listener behind; and the
// word from which on they are uncertain. Must not know: how the ring finds out what is safe.
//
//   certain      Events wait until the ring is safe up to their places.
//   uncertain    The ring has ended. What waited comes now, and what still belongs to that ring at once: other nodes
//                may lack it. Ends with the news of the next ring.

import { earlyKindOf } from '../../../base/wire/cpg-safety-ipc.js'
import type { RingIdentity } from '../../totem/types.js'
import { KeptEvents } from './kept-events.js'
import type { CpgListener, CpgMembershipChange, CpgPartialType } from './types.js'

export class SafeDelivery implements CpgListener {
  readonly #listener: CpgListener
  /** The place of the event being told in the order of the ring. */
  readonly #position: () => number
  readonly #hasEarlyReceipts: boolean
  readonly #kept = new KeptEvents()
  /** The position of the last record that is not safe yet, or 0. */
  #unsafeRecord = 0
  #isCertain = true
  /** The listener knows that earlier messages may be missing. */
  #isTorn = false

  constructor(listener: CpgListener, position: () => number, hasEarlyReceipts = false) {
    this.#listener = listener
    this.#position = position
    this.#hasEarlyReceipts = hasEarlyReceipts
  }

  /** Events wait for the ring to become safe. */
  get isWaiting(): boolean {
    return !this.#kept.isEmpty || this.#unsafeRecord > 0
  }

  /** Every node of the ring has what came up to that place. */
  safeReached(position: number): void {
    if (this.#unsafeRecord <= position) this.#unsafeRecord = 0
    while (!this.#kept.isEmpty && this.#kept.position <= position) this.#kept.tellNext(this.#listener)
  }

  /**
   * The ring ends. `nodes`: those that come along to the next one. Is called again for each ring that ends before its
   * nodes are at the same place.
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
    const kind = this.#isCertain && this.#hasEarlyReceipts ? earlyKindOf(buf, off, len) : undefined
    if (kind !== undefined) {
      if (kind === 'record') this.#unsafeRecord = this.#position()
      // Position 0 is always safe, so the message is released together with the event before it.
      // rule: receipt-waits-for-safe-records
      const position = kind === 'receipt' ? this.#unsafeRecord : 0
      if (this.#kept.isEmpty && position === 0) this.#listener.deliver(nodeId, pid, buf, off, len)
      else this.#kept.message(position, nodeId, pid, buf, off, len)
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

  /** All nodes of the new ring are at the same place. */
  ringChanged(ring: RingIdentity, members: readonly number[]): void {
    if (this.#isCertain) this.#kept.other(this.#position(), listener => listener.ringChanged(ring, members))
    else {
      this.#isCertain = true
      this.#listener.ringChanged(ring, members)
    }
  }

  /** Messages after the end of a ring come from the nodes that come along, and from behind gaps. */
  #tear(): void {
    if (this.#isTorn) return
    this.#isTorn = true
    this.#listener.torn?.()
  }
}
