// How long programs wait for something, and how long they may have it: options, their checks, timers.

import { checkAmount, checkWhole, wrongArgument } from './arguments.js'

export interface WaitOptions {
  /** How long to wait: 0 for not at all. Without this option there is no end. */
  readonly waitMs?: number
  /** Ends the waiting when it aborts. */
  readonly signal?: AbortSignal
}

/** The longest timer of Node.js, 24 days. */
const MAX_TIMER_MS = 2 ** 31 - 1

export const WAIT_CHECKS = { waitMs: checkAmount, signal: checkSignal }

export function checkTime(name: string, value: unknown): void {
  checkWhole(name, value, 1, MAX_TIMER_MS)
}

function checkSignal(name: string, value: unknown): void {
  if (!(value instanceof AbortSignal)) throw wrongArgument(name, 'an AbortSignal', value)
}

/** None for a time without end. */
export function startTimer(ms: number | undefined, act: () => void): NodeJS.Timeout | undefined {
  return ms === undefined || ms === 0 || ms > MAX_TIMER_MS ? undefined : setTimeout(act, ms)
}

/** Resolves when the work has settled, or after that time. */
export async function settledWithin(ms: number, work: Promise<unknown>): Promise<void> {
  let timer: NodeJS.Timeout | undefined
  const late = new Promise(resolve => {
    timer = setTimeout(resolve, ms)
  })
  await Promise.race([work.catch(() => {}), late])
  clearTimeout(timer)
}

/** Rejects with the signal's reason if that aborts first. */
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
