// Runs long work (./steps.ts) between turns of the event loop. Short work finishes without any timer.

import { Fifo } from '../../base/fifo.js'
import type { Timers } from '../../connection/core/timers.js'
import type { ScanTurn } from '../calls/event-sink.js'
import { type Background, STEP_ITEMS, stepsOf, type Work } from './steps.js'

const LAST_SCANS = new WeakMap<ScanTurn, Promise<void>>()

/** The first step runs before this function returns. */
export async function runInSteps<Result>(timers: Timers, work: Work<Result>): Promise<Result> {
  for (const steps = stepsOf(work); ; await timers.pause(0)) {
    const next = steps.next()
    if (next.done) return next.value
  }
}

/** Each client of a coordination server has its own `turn`, and builds one list at a time, which bounds its memory. */
export function scanInTurn<Result>(turn: ScanTurn | undefined, scan: () => Promise<Result>): Promise<Result> {
  if (turn === undefined) return scan()
  const result = Promise.resolve(LAST_SCANS.get(turn))
    .then(turn)
    .then(() => turn.run?.(scan) ?? scan())
  const ignore = (): void => {}
  LAST_SCANS.set(turn, result.then(ignore, ignore))
  return result
}

/** The work must not throw. */
export class BackgroundQueue implements Background {
  readonly #timers: Timers
  readonly #queue = new Fifo<Work>()
  /** Items since the last pause, so that many short pieces of work do not add up to a long step. */
  #items = 0
  isIdle = true
  /** Resolves when the queue is empty. */
  drained: Promise<void> = Promise.resolve()

  constructor(timers: Timers) {
    this.#timers = timers
  }

  add(work: Work): void {
    this.#queue.push(work)
    if (this.isIdle) this.drained = this.#run()
  }

  /** Abandons all work. */
  clear(): void {
    this.#queue.clear()
  }

  async #run(): Promise<void> {
    this.isIdle = false
    for (let work = this.#queue.peek(); work !== undefined; work = this.#queue.peek()) {
      if (work.next().done && work === this.#queue.peek()) this.#queue.shift()
      else if (++this.#items % STEP_ITEMS === 0) await this.#timers.pause(0)
    }
    this.isIdle = true
  }
}
