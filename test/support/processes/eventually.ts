// Polls for a condition in real time, even in a test that mocks the timers.

/** Long enough that only a defect makes a wait time out, even on an overloaded machine. */
export const WAIT_MS = 60_000
const POLL_MS = 5
const INTERVAL_MIN_MS = 50
const INTERVAL_MAX_MS = 1000
const { setTimeout } = globalThis

export function pause(ms: number): Promise<void> {
  return new Promise(resolve => setTimeout(resolve, ms))
}

/**
 * A poll that starts a tool can use more CPU time than the cluster under test. Such polls slow down until they take a
 * tenth of the time, but prolong a wait by at most a quarter.
 */
function intervalMs(pollMs: number, waitedMs: number): number {
  return Math.max(INTERVAL_MIN_MS, Math.min(9 * pollMs, waitedMs / 4, INTERVAL_MAX_MS))
}

/** Returns the first result of `look` other than undefined. `seen` describes the last state after a timeout. */
export async function until<T>(
  what: string,
  timeoutMs: number,
  look: () => T | undefined | Promise<T | undefined>,
  seen: () => string = () => '',
  everyMs?: number,
): Promise<T> {
  const began = performance.now()
  for (;;) {
    const polledAt = performance.now()
    const value = await look()
    if (value !== undefined) return value
    const now = performance.now()
    if (now - began > timeoutMs) {
      const last = seen()
      throw new Error(`gave up after ${timeoutMs} ms waiting for ${what}${last === '' ? '' : `; last seen: ${last}`}`)
    }
    await pause(everyMs ?? intervalMs(now - polledAt, now - began))
  }
}

type Condition = [isTrue: () => unknown, seen?: () => string]

/** `until` with the usual timeout. Without `what`, the error quotes the source of the condition. */
export async function eventually(...args: Condition | [what: string, ...Condition]): Promise<void> {
  const [what, isTrue, seen] = (typeof args[0] === 'string' ? args : [`${args[0]}`, ...args]) as [string, ...Condition]
  await until(what, WAIT_MS, async () => ((await isTrue()) ? true : undefined), seen, POLL_MS)
}
