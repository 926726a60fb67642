// Detects when this node may have missed packets, because it was not scheduled or its socket overflowed. Silence from
// other nodes is then no evidence that they failed. In: timer lateness, and the kernel's count of dropped datagrams.
// Out: how long this node has been receiving without interruption.

/** A timer that fires later than this shows that the process did not run. */
const LATE_MS = 50

/** A single pause is an incident, and is remembered briefly. Repeated pauses describe the host. */
const SINGLE_PAUSE_KEPT_MS = 3000
const REPEATED_PAUSE_KEPT_MS = 10_000

export type DoubtCause = 'paused' | 'overflow'

export class SelfDoubt {
  /** The cause of the most recent interruption. */
  cause: DoubtCause = 'paused'
  readonly #droppedInput: () => number
  #dropped = 0
  #pauses: readonly { readonly endedAt: number; readonly ms: number }[] = []
  #lastGap = Number.NEGATIVE_INFINITY

  /** `droppedInput`: a counter that changes whenever the socket drops a datagram. */
  constructor(droppedInput: () => number) {
    this.#droppedInput = droppedInput
  }

  /** Records that a timer fired `lateMs` after its deadline. */
  woke(now: number, lateMs: number): void {
    if (lateMs <= LATE_MS) return
    this.#noteGap(now, 'paused')
    const kept = this.#pauses.filter(({ endedAt }) => now - endedAt < REPEATED_PAUSE_KEPT_MS)
    this.#pauses = [...kept, { endedAt: now, ms: lateMs }].sort((a, b) => b.ms - a.ms)
  }

  /** Returns the length of this node's own recent pauses, in ms, or 0 if there were none. */
  recentPauseMs(now: number): number {
    const [longest, second] = this.#pauses.filter(({ endedAt }) => now - endedAt < REPEATED_PAUSE_KEPT_MS)
    return longest !== undefined && now - longest.endedAt < SINGLE_PAUSE_KEPT_MS ? longest.ms : (second?.ms ?? 0)
  }

  /** Checks for dropped datagrams, which costs a system call. An overflow is dated to the first check that sees it. */
  checkSocket(now: number): void {
    const dropped = this.#droppedInput()
    if (dropped === this.#dropped) return
    this.#dropped = dropped
    this.#noteGap(now, 'overflow')
  }

  /** Returns how long this node has been running and receiving without interruption, in ms. */
  attentiveMs(now: number): number {
    return now - this.#lastGap
  }

  #noteGap(now: number, cause: DoubtCause): void {
    this.#lastGap = now
    this.cause = cause
  }
}
