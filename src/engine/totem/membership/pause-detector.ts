// Detects that this process was not scheduled for a while. Join messages that were queued in the sockets during the
// pause are stale, and the ring discards them (spec: totem 4.3.3). In: ticks (`beat`), about five per token timeout.
// Out: the length of a pause.

export class PauseDetector {
  #lastBeat = 0
  /** The time between the last two ticks, in ms. */
  #gap = 0

  /** Records a tick: the process is running at `now`. */
  beat(now: number): void {
    this.#gap = now - this.#lastBeat
    this.#lastBeat = now
  }

  /** Restarts pause detection at `now`, discarding any pause measured so far. */
  restart(now: number): void {
    this.#gap = 0
    this.#lastBeat = now
  }

  /** Whether a call at `now` should count as a tick. It must not overwrite a pause that has not been reported yet. */
  wantsBeat(now: number, tokenTimeoutMs: number): boolean {
    return now - this.#lastBeat >= tokenTimeoutMs / 10 && this.#gap <= tokenTimeoutMs / 2
  }

  /** Length of the pause that ended just now, ms; 0 if it was no longer than half a token timeout. Reported once. */
  takePause(now: number, tokenTimeoutMs: number): number {
    const gap = Math.max(this.#gap, now - this.#lastBeat)
    if (gap <= tokenTimeoutMs / 2) return 0
    this.restart(now)
    return gap
  }
}
