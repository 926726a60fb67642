// The ring's loop on the portable engine: the turns of loop.ts, scheduled by the event loop of Node.js. Callbacks only
// queue input and call `wake`. In: sockets, timers, messages of the main thread. Out: turns, which never block.

import { Epoll } from '../../base/sys/layout.js'
import { PollSource, PortablePoll } from '../net/portable/poll.js'
import { RingLoop, type RingLoopOptions, SLEEP_MAX_MS } from './loop.js'

/** A turn waits for further input only up to this many datagrams: more than a window, but bounded during a flood. */
const READ_AHEAD_MAX = 1024
/** If a turn is this late, the process may have been paused after Node.js read the sockets. */
const LATE_MS = 20

export class PortableLoop extends RingLoop {
  readonly #options: RingLoopOptions
  readonly #poll: PortablePoll
  /** Set while the loop runs. */
  #run: { shouldStop(): boolean; resolve(): void; reject(error: unknown): void } | undefined
  #isAwake = false
  #wokenAt = 0
  #wasLate = false
  #timer: NodeJS.Timeout | undefined
  #timerAt = Number.POSITIVE_INFINITY
  /** The unread input after the previous step. */
  #pending = 0

  constructor(options: RingLoopOptions) {
    const poll = new PortablePoll()
    poll.onInput = () => this.wake()
    super(options, poll)
    this.#options = options
    this.#poll = poll
  }

  /** Schedules a turn. Node.js reads its sockets first, so no timer expires while its packet is waiting. */
  wake(): void {
    if (this.#isAwake) return
    this.#isAwake = true
    this.#wokenAt = performance.now()
    setImmediate(this.#step)
  }

  /** Returns a function that makes the next turn call `handler`. */
  addSignal(handler: () => void): () => void {
    const source = new PollSource()
    this.addFd(source.fd, Epoll.IN, () => {
      source.pending = 0
      handler()
    })
    return () => source.signal()
  }

  override run(shouldStop: () => boolean): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#run = { shouldStop, resolve, reject }
      this.wake()
    })
  }

  readonly #step = (): void => {
    const run = this.#run
    this.#isAwake = false
    if (run === undefined) return
    try {
      if (this.#mayHaveUnread()) this.wake()
      else this.turn(0)
      this.#pending = this.#poll.pending
      if (!run.shouldStop()) {
        this.#schedule()
        return
      }
      run.resolve()
    } catch (error) {
      run.reject(error)
    }
    this.#run = undefined
    clearTimeout(this.#timer)
  }

  /**
   * Node.js reads only a few datagrams of each socket at a time, so a token could overtake the multicasts before it.
   * The sockets are known to be empty after a round that brought nothing.
   */
  #mayHaveUnread(): boolean {
    const { pending } = this.#poll
    // Never twice in a row, or a slow host would get no turn.
    this.#wasLate = !this.#wasLate && performance.now() - this.#wokenAt > LATE_MS
    return this.#wasLate || (pending > this.#pending && pending < READ_AHEAD_MAX)
  }

  #schedule(): void {
    if (this.#isAwake) return
    const idleMs = this.idleMs(this.#options.sleepMaxMs ?? SLEEP_MAX_MS)
    if (idleMs <= 0 || this.#poll.pending > 0) this.wake()
    else if (this.now + idleMs < this.#timerAt) {
      // A timer that is too early stays, because an empty turn is cheaper than a new timer for each token.
      clearTimeout(this.#timer)
      this.#timerAt = this.now + idleMs
      this.#timer = setTimeout(this.#expired, idleMs)
    }
  }

  readonly #expired = (): void => {
    this.#timerAt = Number.POSITIVE_INFINITY
    this.wake()
  }
}
