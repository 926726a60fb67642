// The errors of a planned stop that has failed while the component's processes still run, so that its cleanup must
// force them. The order runner reports `isKillDue` to the manager, whose history stores it.

const KILL_NOTICE = '; its processes still run, and get SIGKILL unless the cleanup stops them first'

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
  const message = `process ${pid} or one of its descendants still runs ${withinMs} ms after ${signal}`
  return Object.assign(new Error(message), { isKillDue: signal === 'SIGTERM' })
}
