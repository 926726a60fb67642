// Makes messages safe without a rotation. The last frame of a light send asks for acknowledgements. Each member answers
// once it has delivered that frame, and the sender tells all members when it has every answer. In: such frames,
// acknowledgements and notices. Out: the same, and a higher safe line. Frames are still freed only by the token's aru.

import { Probe } from '../../../../base/wire/generation.js'
import { seqLess } from '../../sequence.js'
import type { FastPathContext } from './context.js'

export class Acknowledgements {
  /** When this node's frames last became safe. */
  ownSafeAt = Number.NEGATIVE_INFINITY
  readonly #context: FastPathContext
  /** How far each member has acknowledged, counted like `SafeLine.position`, which neither wraps nor resets. */
  #acknowledged: number[] = []
  /** The frame that each member waits for an acknowledgement of, by position. */
  readonly #owed = new Map<number, number>()
  /** This node's last frame that has asked for acknowledgements, until it is safe. */
  #ownSeq: number | undefined

  constructor(context: FastPathContext) {
    this.#context = context
  }

  get areOwnFramesSafe(): boolean {
    return this.#ownSeq === undefined
  }

  ringInstalled(): void {
    this.#acknowledged = this.#context.members.map(() => 0)
    this.#owed.clear()
    this.#ownSeq = undefined
  }

  frameSent(seq: number): void {
    this.#ownSeq = seq
  }

  frameCame(position: number, seq: number): void {
    this.#owed.set(position, seq)
  }

  /** Sends the acknowledgements and the notice that are due. */
  flush(): void {
    const context = this.#context
    const { log, safe } = context.ordering
    if (this.#owed.size > 0) {
      for (const [position, seq] of this.#owed) {
        // rule: acknowledgement-waits-for-gap
        if (seqLess(log.highDelivered, seq)) continue
        this.#owed.delete(position)
        context.send(position, Probe.acknowledgement, [log.highDelivered])
      }
    }
    if (this.#ownSeq === undefined || seqLess(safe.seq, this.#ownSeq)) return
    this.#ownSeq = undefined
    this.ownSafeAt = context.environment.timers.now
    context.multicast(Probe.safeNotice, [safe.seq])
  }

  /** A member has all messages up to `seq`. Returns whether more messages became safe. */
  came(position: number, seq: number): boolean {
    const { ordering, position: own, counts } = this.#context
    const acknowledged = this.#acknowledged
    const { log, safe } = ordering
    const delivered = (log.highDelivered - safe.seq) >>> 0
    // rule: safe-within-delivered
    let lowest = safe.position + Math.min((seq - safe.seq) | 0, delivered)
    acknowledged[position] = Math.max(acknowledged[position]!, lowest)
    // rule: all-members-acknowledge
    for (let i = 0; i < acknowledged.length; i++) if (i !== own) lowest = Math.min(lowest, acknowledged[i]!)
    if (lowest <= safe.position) return false
    safe.advance((safe.seq + lowest - safe.position) >>> 0)
    if (this.#ownSeq !== undefined && !seqLess(safe.seq, this.#ownSeq)) counts.acknowledgedSends++
    return true
  }

  /** A member has found all messages up to `seq` safe. Returns whether that is news. */
  noticeCame(seq: number): boolean {
    const { log, safe } = this.#context.ordering
    const reach = (seq - safe.seq) >>> 0
    // rule: notice-within-delivered
    if (reach === 0 || reach > (log.highDelivered - safe.seq) >>> 0) return false
    safe.advance(seq)
    return true
  }
}
