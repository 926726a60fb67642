// Timers without a maximum delay. Node.js timers fire after 1 ms if the delay exceeds 2^31 - 1 ms.

import type { Timer } from '../../../core/timers.js'

const STEP_MS = 2 ** 31 - 1

/** Starts a timer that does not keep the process running. */
export function startLongTimer(ms: number, act: () => void): Pick<Timer, 'cancel'> {
  let timer: NodeJS.Timeout
  const wait = (leftMs: number): void => {
    timer = setTimeout(leftMs > STEP_MS ? () => wait(leftMs - STEP_MS) : act, Math.min(leftMs, STEP_MS)).unref()
  }
  wait(ms)
  return { cancel: () => clearTimeout(timer) }
}

/** Resolves with the result of `work`, or with undefined after `ms`. */
export function resultWithin<Result>(ms: number, work: Promise<Result>): Promise<Result | undefined> {
  return new Promise((resolve, reject) => {
    const timer = startLongTimer(ms, () => resolve(undefined))
    work.then(resolve, reject).finally(timer.cancel)
  })
}
