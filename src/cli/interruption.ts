// Keeps a command that is interrupted from leaving partial files. In: SIGINT, SIGTERM and SIGHUP. Out: the removal of
// the unfinished files (base/sys/unfinished-files.ts), and then the exit by the same signal.

import { constants } from 'node:os'
import { basename } from 'node:path'
import { exitBySignal, SIGNAL_STATUS } from '../base/sys/exit-by-signal.js'
import { removeUnfinished, unfinishedPaths } from '../base/sys/unfinished-files.js'
import { settledWithin } from '../connection/core/validation/wait-options.js'

const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const
/** How long the removal may delay the exit. The disk may hang. */
const REMOVAL_MS = 5000

let guards = 0
let isExiting = false

/**
 * Runs a command that writes files. A signal never interrupts synchronous code, which therefore completes its files.
 * During a wait, it removes the paths of `markUnfinished`, and ends the process.
 */
export async function withoutPartialFiles<Result>(command: () => Result | Promise<Result>): Promise<Result> {
  const release = guardAgainstSignals()
  try {
    return await command()
  } finally {
    release()
  }
}

/** Like `withoutPartialFiles`, until the result is called. A signal that the program handles is left to it. */
export function guardAgainstSignals(): () => void {
  // In process 1, bin/start.cjs has a listener that stands in for the default action.
  const standIns = process.pid === 1 ? 1 : 0
  for (const signal of SIGNALS) if (process.listenerCount(signal) <= standIns) process.on(signal, interrupted)
  guards++
  const release = (): void => {
    if (--guards === 0 && !isExiting) stopListening()
  }
  // A signal that arrived during synchronous code is delivered in the next poll phase, and lost without a listener.
  return () => void setImmediate(() => setImmediate(release))
}

function stopListening(): void {
  for (const signal of SIGNALS) process.off(signal, interrupted)
}

async function interrupted(signal: NodeJS.Signals): Promise<void> {
  // `timeout` and `npx` send the signal twice.
  if (isExiting) return
  isExiting = true
  await settledWithin(REMOVAL_MS, removeUnfinished())
  for (const path of unfinishedPaths())
    process.stderr.write(`${basename(process.argv[1] ?? '')}: interrupted, and cannot remove the incomplete ${path}\n`)
  stopListening()
  // Process 1 may run out of work before the signal is delivered.
  process.exitCode = SIGNAL_STATUS + constants.signals[signal]
  exitBySignal(signal)
}
