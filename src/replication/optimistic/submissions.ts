// The local application's commands, from submission to result. In: commands with their callbacks, and their outcome in
// the stream. Out: the next command to send. Commands are sent in number order, so retries go before new ones.

import { Fifo } from '../../base/fifo.js'

export interface Submission<Result> {
  readonly seq: number
  /** The command's bytes; undefined for a sync. */
  readonly data: Uint8Array | undefined
  readonly resolve: (result: Result) => void
  readonly reject: (error: unknown) => void
  /** True if the command was sent and not applied here, but may have been applied on other replicas. */
  doubtful: boolean
}

export class Submissions<Result> {
  #seq = 0
  /** Submissions to resend, ordered by number. */
  #again: Submission<Result>[] = []
  /** Submissions that have never been sent. */
  readonly #fresh = new Fifo<Submission<Result>>()
  /** The cancelled submissions in `#fresh`. They are skipped when they reach its head. */
  readonly #withdrawn = new Set<Submission<Result>>()
  /** The number of the submission that has left `#fresh` last. */
  #lastTaken = 0
  /** Submissions that were sent and not yet delivered. */
  readonly #inFlight = new Map<number, Submission<Result>>()

  get unsent(): number {
    return this.#again.length + this.#fresh.length - this.#withdrawn.size
  }

  get pending(): number {
    return this.unsent + this.#inFlight.size
  }

  add(
    data: Uint8Array | undefined,
    resolve: (result: Result) => void,
    reject: (error: unknown) => void,
  ): Submission<Result> {
    const submission = { seq: ++this.#seq, data, resolve, reject, doubtful: false }
    this.#fresh.push(submission)
    return submission
  }

  /** Removes a submission that waits to be sent. Returns true if no replica has applied it, or ever will. */
  withdraw(submission: Submission<Result>): boolean {
    if (submission.seq > this.#lastTaken) {
      this.#withdrawn.add(submission)
      // Callers give up in order, so this frees their bytes while nothing is sent.
      while (this.#withdrawn.delete(this.#fresh.peek()!)) this.#lastTaken = this.#fresh.shift()!.seq
      return true
    }
    const at = this.#again.indexOf(submission)
    if (at >= 0) this.#again.splice(at, 1)
    return at >= 0 && !submission.doubtful
  }

  #takeFresh(): Submission<Result> | undefined {
    for (let next = this.#fresh.shift(); next !== undefined; next = this.#fresh.shift()) {
      this.#lastTaken = next.seq
      if (this.#withdrawn.size === 0 || !this.#withdrawn.delete(next)) return next
    }
    return undefined
  }

  /** Returns the next submission to send, if any, and marks it as in flight. */
  send(): Submission<Result> | undefined {
    const next = this.#again.shift() ?? this.#takeFresh()
    if (next !== undefined) this.#inFlight.set(next.seq, next)
    return next
  }

  /** Removes and returns a submission that the ring has delivered. Undefined if none with that number is in flight. */
  delivered(seq: number): Submission<Result> | undefined {
    const submission = this.#inFlight.get(seq)
    this.#inFlight.delete(seq)
    return submission
  }

  /** Queues a submission for resending, after it was delivered but not applied. */
  sendAgain(submission: Submission<Result>): void {
    const at = this.#again.findIndex(other => other.seq > submission.seq)
    this.#again.splice(at < 0 ? this.#again.length : at, 0, submission)
  }

  /** Removes and returns all submissions that are not in flight. */
  takeUnsent(): Submission<Result>[] {
    const unsent = this.#again
    this.#again = []
    for (let next = this.#takeFresh(); next !== undefined; next = this.#takeFresh()) unsent.push(next)
    return unsent
  }

  /** Removes and returns all submissions, in order. */
  takeAll(): Submission<Result>[] {
    const all = [...this.#inFlight.values()]
    this.#inFlight.clear()
    all.push(...this.takeUnsent())
    return all
  }
}
