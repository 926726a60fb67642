// The next requests of programs that have just got an answer or an event. A program that makes one call after the other
// sends the next request within microseconds; a thread that sleeps takes longer than that to wake. So requests are
// looked for in shared memory, without a system call, and awaited for a moment while the machine has a core to spare.
// In: programs that were given something, the time. Out: programs with a request.

import { SpareCore } from '../../base/sys/spare-core.js'

/** Longest wait for one request. */
export const AWAIT_MS = 0.03
/** After this time the loop looks at its descriptors, however many requests come: the token may be there. */
export const STAY_MS = 0.05
/**
 * The last part of each period passes without waiting, so that the thread sleeps now and then: Linux stops threads of
 * realtime priority that run for 95 % of a second.
 */
const PERIOD_MS = 100
const AWAITING_MS = 80
/** Each wait in vain doubles the number of answers after which there is no wait, up to this. */
const PASSES_MAX = 256
/** Programs looked at. The loop reports the requests of all others. */
export const EXPECTED_MAX = 16

/** A connection, as far as it matters here. */
export interface ExpectedProgram {
  /** In the list of those whose next request is expected. */
  isExpected: boolean
  /** Whether a request seems to be there, which the loop may not have reported yet. */
  readonly hasRequest: boolean
}

export class NextRequests<Program extends ExpectedProgram> {
  readonly #core: Pick<SpareCore, 'isThere'>
  #programs: Program[] = []
  #spare: Program[] = []
  /** A program has got an answer since the last wait. */
  #isAwaited = false
  /** Times in a row that nothing came. */
  #misses = 0
  /** Waits still to be left out. */
  #passes = 0

  constructor(core: Pick<SpareCore, 'isThere'> = new SpareCore()) {
    this.#core = core
  }

  /** After an answer: the next request may be there before a sleeping thread could wake. */
  expectAfterAnswer(program: Program): void {
    this.#isAwaited = true
    this.expect(program)
  }

  /**
   * After an event. What follows is a multicast, as a rule, for which the ring needs its token: that wakes the thread
   * anyway, so nothing is won by waiting.
   */
  expect(program: Program): void {
    if (program.isExpected || this.#programs.length >= EXPECTED_MAX) return
    program.isExpected = true
    this.#programs.push(program)
  }

  get areThere(): boolean {
    const programs = this.#programs
    for (let i = 0; i < programs.length; i++) if (programs[i]!.hasRequest) return true
    return false
  }

  /** Tells whose requests are there. They are expected again when they are given something. */
  collect(ready: (program: Program) => void): void {
    const programs = this.#programs
    if (programs.length === 0) return
    this.#programs = this.#spare
    this.#spare = programs
    for (let i = 0; i < programs.length; i++) {
      const program = programs[i]!
      if (program.hasRequest) {
        program.isExpected = false
        ready(program)
      } else this.#programs.push(program)
    }
    programs.length = 0
  }

  /**
   * Before the thread sleeps: waits a moment for requests. `serve` takes those that are there. Returns true when one
   * came; if it got no answer, the ring has work.
   */
  await(clock: () => number, serve: (now: number) => void): boolean {
    let came = false
    if (this.#isAwaited) {
      this.#isAwaited = false
      const began = clock()
      let until = this.#isWorthwhile(began) ? began + AWAIT_MS : began
      for (let now = began; now < until; now = clock()) {
        if (!this.areThere) continue
        came = true
        this.#misses = 0
        this.#isAwaited = false
        serve(now)
        if (!this.#isAwaited || now - began >= STAY_MS) return true
        until = now + AWAIT_MS
      }
      if (until > began) this.#passes = Math.min(2 ** ++this.#misses - 2, PASSES_MAX)
    }
    this.#forget()
    return came
  }

  #isWorthwhile(now: number): boolean {
    if (this.#passes > 0) {
      this.#passes--
      return false
    }
    return now % PERIOD_MS < AWAITING_MS && this.#core.isThere(now)
  }

  /** The loop reports them from now on. */
  #forget(): void {
    this.#isAwaited = false
    for (const program of this.#programs) program.isExpected = false
    this.#programs.length = 0
  }
}
