// Decides whether the processes that have left a command's session, such as daemons, outlive the lock or the job.
// In: how the command ended. Out: the reason to stop them, if there is one. Must not know any process.

import type { ReapedChild } from '../../base/sys/child-exit.js'
import type { ShellClaim } from './shell-backend.js'

/** By default these terminate no process. They come from job control, or from resizing the terminal. */
const NOT_TERMINATING: readonly NodeJS.Signals[] = ['SIGWINCH', 'SIGSTOP', 'SIGCONT']

export interface CommandOutcome {
  readonly kind: ShellClaim['kind']
  /** True with `--stop-detached`. */
  readonly stopsDetached: boolean
  readonly exit: ReapedChild
  /** The signals that the wrapper has forwarded. */
  readonly forwarded: Iterable<NodeJS.Signals>
  /** Why the ownership is lost or in doubt. */
  readonly loss: string | undefined
}

/** Returns undefined only if the command has finished by itself, so that it meant to leave these processes running. */
export function reasonToStopDetached(outcome: CommandOutcome): string | undefined {
  const { kind, stopsDetached, exit, forwarded, loss } = outcome
  if (kind !== 'lock' && kind !== 'job') return 'the leadership ends'
  if (stopsDetached) return '--stop-detached is set'
  for (const signal of forwarded) if (!NOT_TERMINATING.includes(signal)) return `${signal} was forwarded`
  if (!('status' in exit)) return `signal ${exit.signal} killed the command`
  return loss
}
