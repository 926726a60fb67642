// Options, checks and timers for the timeouts and leases of library calls.

import { MAX_TIMER_MS } from '../timers.js'
import { checkAmount, wrongArgument } from './arguments.js'

/** Limits or cancels a wait, such as that for a lock or a job. */
export interface WaitOptions {
  /** How long to wait, in milliseconds. 0 means not to wait. The default is to wait indefinitely. */
  readonly waitMs?: number
  /** Cancels the wait when it is aborted. The call then rejects with the signal's reason. */
  readonly signal?: AbortSignal
}

/** The longest delay or time to live, ten years. It keeps service times in microseconds within the safe integers. */
export const DURATION_MAX_MS = 3650 * 86_400_000

export const WAIT_CHECKS = { waitMs: checkAmount, signal: checkSignal }

/** Checks a time to live. Fractions are allowed, as from random jitter: commands round them up. */
export function checkTime(name: string, value: unknown): void {
  if (typeof value === 'number' && value > 0 && value <= DURATION_MAX_MS) return
  throw wrongArgument(name, `a number above 0 and at most ${DURATION_MAX_MS} (ten years)`, value)
}

function checkSignal(name: string, value: unknown): void {
  if (!(value instanceof AbortSignal)) throw wrongArgument(name, 'an AbortSignal', value)
}

/** Starts a timer. Returns undefined if `ms` is undefined, 0, or longer than Node.js supports. */
export function startTimer(ms: number | undefined, act: () => void): NodeJS.Timeout | undefined {
  return ms === undefined || ms === 0 || ms > MAX_TIMER_MS ? undefined : setTimeout(act, ms)
}

/** Resolves when `work` has settled or after `ms` milliseconds, whichever comes first. */
export async function settledWithin(ms: number, work: Promise<unknown>): Promise<void> {
  let timer: NodeJS.Timeout | undefined
  const late = new Promise(resolve => {
    timer = setTimeout(resolve, ms)
  })
  await Promise.race([work.catch(() => {}), late])
  clearTimeout(timer)
}

/** Resolves with the result of `work`, or rejects with the signal's reason if the signal aborts first. */
export async function unlessAborted<Value>(signal: AbortSignal, work: Promise<Value>): Promise<Value> {
  let stop = () => {}
  const aborted = new Promise<never>((_, reject) => {
    stop = () => reject(signal.reason)
    signal.addEventListener('abort', stop)
  })
  try {
    return await Promise.race([work, aborted])
  } finally {
    signal.removeEventListener('abort', stop)
  }
}
