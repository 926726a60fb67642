// Polls for the next request of clients that have just received a response or event. A client that makes sequential
// calls sends the next one within microseconds, less than a sleeping thread needs to wake. So requests are polled in
// shared memory, without a system call, and the thread spins briefly while the machine has a spare core. In: clients
// that were just served, the time. Out: clients with a request.

import { SpareCore } from '../../base/sys/spare-core.js'
import { truncate } from './truncate.js'

/** Longest wait for one request. */
export const AWAIT_MS = 0.03
/** After this time, the loop polls its descriptors however many requests arrive, because the token may be waiting. */
export const STAY_MS = 0.05
/**
 * The thread busy-waits for requests only in the first AWAITING_MS of each period, so that it sleeps now and then.
 * Linux throttles realtime threads that run for 95 % of a second.
 */
const PERIOD_MS = 100
const AWAITING_MS = 80
/** Each wasted wait doubles the number of responses after which the wait is skipped, up to this limit. */
const PASSES_MAX = 256
/** Maximum number of clients polled. The loop reports the requests of all others. */
export const EXPECTED_MAX = 16

/** The part of a connection that polling needs. */
export interface ExpectedProgram {
  /** True while the connection is in the list of those whose next request is expected. */
  isExpected: boolean
  /** Whether a request seems to be there, which the loop may not have reported yet. */
  readonly hasRequest: boolean
}

export class NextRequests<Program extends ExpectedProgram> {
  readonly #core: Pick<SpareCore, 'isThere'>
  #programs: Program[] = []
  #spare: Program[] = []
  /** True if a client has received a response since the last wait. */
  #isAwaited = false
  /** The number of consecutive waits without a request. */
  #misses = 0
  /** The number of waits still to be skipped. */
  #passes = 0

  constructor(core: Pick<SpareCore, 'isThere'> = new SpareCore()) {
    this.#core = core
  }

  /** Expects a request after a response, and waits for it: it may arrive before a sleeping thread could wake. */
  expectAfterAnswer(program: Program): void {
    this.#isAwaited = true
    this.expect(program)
  }

  /**
   * Expects a request after an event, without waiting for it. It is usually a multicast, which needs the token, and the
   * token wakes the thread anyway.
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

  /** Reports the clients that have a request. They are expected again after their next response or event. */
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
    truncate(programs)
  }

  /**
   * Spins briefly for requests before the thread sleeps, and passes them to `serve`. Returns true if one arrived. A
   * request that got no immediate response has left work for the ring.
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

  /** Stops polling all clients; the loop reports their requests from now on. */
  #forget(): void {
    this.#isAwaited = false
    while (this.#programs.length > 0) this.#programs.pop()!.isExpected = false
  }
}
