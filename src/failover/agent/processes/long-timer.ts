// Timers without a maximum delay. Node.js timers fire after 1 ms if the delay exceeds 2^31 - 1 ms.

import type { Timer } from '../../../connection/core/timers.js'
import type { HostTime, HostTimer } from '../host/host.js'

const STEP_MS = 2 ** 31 - 1

/** Starts a timer that does not keep the process running. */
export function startLongTimer(host: HostTime, ms: number, act: () => void): Pick<Timer, 'cancel'> {
  let timer: HostTimer
  const wait = (leftMs: number): void => {
    timer = host.setTimeout(leftMs > STEP_MS ? () => wait(leftMs - STEP_MS) : act, Math.min(leftMs, STEP_MS)).unref()
  }
  wait(Math.max(0, ms))
  return { cancel: () => host.clearTimer(timer) }
}

/** Starts no timer if `ms` is undefined, 0, or longer than Node.js supports, which all mean no limit. */
export function startTimeLimit(host: HostTime, ms: number | undefined, act: () => void): HostTimer | undefined {
  return ms === undefined || ms === 0 || ms > STEP_MS ? undefined : host.setTimeout(act, ms)
}

/** Resolves with the result of `work`, or with undefined after `ms`. */
export function resultWithin<Result>(host: HostTime, ms: number, work: Promise<Result>): Promise<Result | undefined> {
  return new Promise((resolve, reject) => {
    const timer = startLongTimer(host, ms, () => resolve(undefined))
    work.then(resolve, reject).finally(timer.cancel)
  })
}
