// A node that was not scheduled, or whose socket overflowed, has missed packets. The silence of others then says
// nothing about them. In: how late timers fire, the kernel's count of dropped datagrams. Out: since when this node has
// listened without a gap.

/** A timer that fires later than this shows that the process did not run. */
const LATE_MS = 50

export type DoubtCause = 'paused' | 'overflow'

export class SelfDoubt {
  /** What went wrong last. */
  cause: DoubtCause = 'paused'
  readonly #droppedInput: () => number
  #dropped = 0
  #lastGap = Number.NEGATIVE_INFINITY

  /** `droppedInput`: a counter that changes whenever the socket drops a datagram. */
  constructor(droppedInput: () => number) {
    this.#droppedInput = droppedInput
  }

  /** A timer fires `lateMs` after its deadline. */
  woke(now: number, lateMs: number): void {
    if (lateMs > LATE_MS) this.#noteGap(now, 'paused')
  }

  /** Costs a system call. An overflow counts from the first call after it. */
  checkSocket(now: number): void {
    const dropped = this.#droppedInput()
    if (dropped === this.#dropped) return
    this.#dropped = dropped
    this.#noteGap(now, 'overflow')
  }

  /** For how long this node has run and read everything that came. */
  attentiveMs(now: number): number {
    return now - this.#lastGap
  }

  #noteGap(now: number, cause: DoubtCause): void {
    this.#lastGap = now
    this.cause = cause
  }
}
