// Terminates this process by a signal that it has handled, so that its parent sees the usual cause.

import { constants } from 'node:os'

/** Shells and container runtimes report death by signal N as this status plus N. */
export const SIGNAL_STATUS = 128

/** Raises the signal. The caller has removed its listener; if the application has one, that decides instead. */
export function exitBySignal(signal: NodeJS.Signals): void {
  // The kernel discards a signal without a handler for process 1, the first process of a container.
  if (process.pid === 1 && process.listenerCount(signal) === 0) process.exit(SIGNAL_STATUS + constants.signals[signal])
  process.kill(process.pid, signal)
}
