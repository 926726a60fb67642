// Decides when time passes in a test cluster: only while a call waits for it, and only after the nodes have finished
// their work. It counts turns of the event loop and reads no real clock, so the speed of the machine has no effect.
// In: conditions to wait for. Out: steps of the clock and the network.

import type { Timer, Timers } from '../connection/core/timers.js'
import type { MemoryNetwork } from './memory-network.js'
import { VirtualClock } from './virtual-clock.js'

/**
 * The cluster counts as idle after this many event loop turns without activity. The library reacts to an engine's event
 * within three turns.
 */
const QUIET_TURNS = 5
/** The maximum number of turns to wait for idleness, so that a busy application cannot stop the clock. */
const BUSY_TURNS_MAX = 200

const realSetImmediate = globalThis.setImmediate

/**
 * Throws if setImmediate is faked, because the nodes would wait forever. Fake timers of Jest, Vitest and Sinon have a
 * `clock`.
 */
export function checkRealImmediates(): void {
  const current: unknown = globalThis.setImmediate
  if (typeof current === 'function' && current === realSetImmediate && !('clock' in current)) return
  throw new Error("a test cluster needs the real setImmediate: use the environment 'node', and do not fake that timer")
}

interface Waiter {
  readonly untilMs: number
  readonly isMet: () => boolean
  readonly resolve: (isMet: boolean) => void
}

export class Scheduler implements Timers {
  readonly #network: MemoryNetwork
  readonly #clock = new VirtualClock()
  readonly #startTime = Date.now()
  readonly #waiters = new Set<Waiter>()
  #isRunning = false

  constructor(network: MemoryNetwork) {
    this.#network = network
  }

  now(): number {
    return this.#clock.nowMs
  }

  timeOfDay(): number {
    return this.#startTime + this.now()
  }

  after(ms: number, act: () => void): Timer {
    return this.#clock.after(ms, act)
  }

  async pause(ms: number): Promise<void> {
    await this.runUntil(() => false, ms)
  }

  /** Lets time pass until the idle cluster meets the condition. Resolves with false after `limitMs`. */
  runUntil(isMet: () => boolean, limitMs: number): Promise<boolean> {
    return new Promise(resolve => {
      this.#waiters.add({ untilMs: this.now() + Math.ceil(limitMs), isMet, resolve })
      if (!this.#isRunning) this.#run()
    })
  }

  /** Ends all waits without passing time. */
  async stop(): Promise<void> {
    for (const { resolve } of this.#waiters) resolve(false)
    this.#waiters.clear()
    await this.#untilIdle()
  }

  async #run(): Promise<void> {
    this.#isRunning = true
    while (this.#waiters.size > 0) {
      await this.#untilIdle()
      // Do not advance the clock after resolving a waiter, so that its caller resumes at the time of the resolution.
      if (!this.#resolveWaiters() && this.#waiters.size > 0) this.#step()
    }
    this.#isRunning = false
  }

  #resolveWaiters(): boolean {
    const before = this.#waiters.size
    for (const waiter of this.#waiters) {
      const isMet = waiter.isMet()
      if (!isMet && this.now() < waiter.untilMs) continue
      this.#waiters.delete(waiter)
      waiter.resolve(isMet)
    }
    return this.#waiters.size < before
  }

  #step(): void {
    const network = this.#network
    let nextMs = this.#clock.nextDueMs
    for (const { untilMs } of this.#waiters) nextMs = Math.min(nextMs, untilMs)
    if (!network.isStable) nextMs = Math.min(nextMs, this.now() + network.dueInMs)
    const passedMs = nextMs - this.now()
    this.#clock.moveTo(nextMs)
    network.pass(passedMs)
  }

  #untilIdle(): Promise<void> {
    const network = this.#network
    let seen = network.activity
    let quietTurns = 0
    let turns = 0
    return new Promise(resolve => {
      const look = (): void => {
        quietTurns = network.activity === seen ? quietTurns + 1 : 0
        seen = network.activity
        if (quietTurns >= QUIET_TURNS || ++turns >= BUSY_TURNS_MAX) resolve()
        else realSetImmediate(look)
      }
      realSetImmediate(look)
    })
  }
}
