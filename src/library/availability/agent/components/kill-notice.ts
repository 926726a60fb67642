// The errors of a planned stop that has failed while the component's processes still run, so that its cleanup must
// force them. The order runner reports `isKillDue` to the manager, whose history stores it from feature level 7 on.

import { KILL_NOTICE, survivorSentence } from '../../../../base/wire/released-sentences.js'

export interface KillNotice {
  readonly isKillDue: boolean
}

export function withKillNotice(cause: unknown): Error & KillNotice {
  return Object.assign(new Error(`${(cause as Error).message}${KILL_NOTICE}`, { cause }), { isKillDue: true })
}

/** A process has outlasted its time after a signal. */
export function survivorError(
  pid: number | undefined,
  withinMs: number,
  signal: 'SIGTERM' | 'SIGKILL',
): Error & KillNotice {
  return Object.assign(new Error(survivorSentence(pid, withinMs, signal)), { isKillDue: signal === 'SIGTERM' })
}
