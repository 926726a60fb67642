// The messages of replicas that bypass the total order while the ring's fast path is on. In: read barriers and direct
// receipts of local connections, completed rounds, the end of a ring. Out: rounds, direct messages, and the return of
// both kinds of message to this node. It never calls a listener from within a request.

import type { FastPathPort } from '../types.js'

/** Further barriers are ordered, which packs many of them into one frame. */
export const ROUNDS_MAX = 16
/** Further direct receipts are ordered, so one turn of the loop sends a bounded number of datagrams. */
export const LOOPBACKS_MAX = 64

interface Barrier {
  readonly round: number
  readonly deliver: () => void
}

export class UnorderedMessages {
  readonly #port: FastPathPort | undefined
  readonly #loopBack: (message: Uint8Array) => void
  /** Oldest first. */
  readonly #barriers: Barrier[] = []
  #loopbacks: Uint8Array[] = []

  constructor(port: FastPathPort | undefined, loopBack: (message: Uint8Array) => void) {
    this.#port = port
    this.#loopBack = loopBack
  }

  /** False if a barrier must be ordered. */
  get takesBarrier(): boolean {
    return this.#port?.isFastPathOn === true && this.#barriers.length < ROUNDS_MAX
  }

  /** Calls `deliver` after a round that starts now. Requires `takesBarrier`. */
  sendBarrier(deliver: () => void): void {
    this.#barriers.push({ round: this.#port!.startRound(), deliver })
  }

  roundCompleted(round: number): void {
    // rule: barrier-waits-for-own-round
    while (this.#barriers.length > 0 && this.#barriers[0]!.round <= round) this.#barriers.shift()!.deliver()
  }

  /** Sends a CPG multicast that is given in two parts. Returns false if it must be ordered instead. */
  sendReceipt(head: Uint8Array, buf: Uint8Array, off: number, len: number): boolean {
    if (!this.#port?.isFastPathOn || this.#loopbacks.length >= LOOPBACKS_MAX) return false
    const message = new Uint8Array(head.length + len)
    message.set(head)
    message.set(buf.subarray(off, off + len), head.length)
    this.#port.sendDirect(message, 0, message.length)
    this.#loopbacks.push(message)
    return true
  }

  get hasLoopbacks(): boolean {
    return this.#loopbacks.length > 0
  }

  deliverLoopbacks(): void {
    if (!this.hasLoopbacks) return
    const messages = this.#loopbacks
    this.#loopbacks = []
    for (const message of messages) this.#loopBack(message)
  }

  /** Call it once the connections are uncertain: the barriers then return like ordered ones that never became safe. */
  ringEnds(): void {
    this.#loopbacks = []
    // rule: barrier-returns-at-ring-end
    this.roundCompleted(Number.POSITIVE_INFINITY)
  }
}
