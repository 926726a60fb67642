// Detects that this process did not run for a while. Join messages that waited in the sockets meanwhile are out of
// date: the ring discards them (spec: totem 4.3.3). In: beats, about five in a token timeout. Out: the length of a
// pause.

export class PauseDetector {
  #lastBeat = 0
  /** Time between the last two beats, ms. */
  #gap = 0

  /** The process runs at `now`. */
  beat(now: number): void {
    this.#gap = now - this.#lastBeat
    this.#lastBeat = now
  }

  /** Forgets the gaps so far. */
  restart(now: number): void {
    this.#gap = 0
    this.#lastBeat = now
  }

  /** Whether any call at `now` should count as a beat. A pause that was noticed but not reported yet must be kept. */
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
