// Checks that the machine is idle before recording figures, because other load does not slow all engines equally.

import { setTimeout as sleep } from 'node:timers/promises'
import { workingShare } from './readings.js'
import { isTrial } from './record.js'

/** The fraction of CPU that other processes may use. */
const OTHERS_MAX = 0.1
/**
 * The number of consecutive idle one-second samples required, so that a brief pause in other load is not mistaken for
 * idleness.
 */
const QUIET_LOOKS = 3
const PAUSE_MS = 2000

/** Warns if the machine is busy, or throws if figures are to be recorded. A trial run skips the check. */
export async function expectQuiet(isRecorded: boolean): Promise<void> {
  if (isTrial) return
  const others = await workingShare()
  if (others <= OTHERS_MAX) return
  const busy = `other programs take ${(others * 100).toFixed(0)} % of this machine`
  if (isRecorded) throw new Error(`${busy}: nothing is recorded`)
  console.error(`${busy}: these figures are worth little`)
}

/** Waits for an idle machine. Resolves with false after the timeout or when `signal` aborts. */
export async function becomesQuiet(timeoutMs: number, signal: AbortSignal): Promise<boolean> {
  const end = performance.now() + timeoutMs
  for (let looks = 0; ; ) {
    looks = (await workingShare()) <= OTHERS_MAX ? looks + 1 : 0
    if (looks === QUIET_LOOKS) return true
    if (performance.now() > end || signal.aborted) return false
    if (looks === 0) await sleep(PAUSE_MS)
  }
}
