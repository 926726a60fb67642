// Marks a planned stop that has failed while the component's processes still run, so that its cleanup must force them.
// The mark is part of the reason in the manager's history, because every feature level records that text.

const NOTICE = '; its processes still run, and get SIGKILL unless the cleanup stops them first'
/** Agents of all releases report an ignored SIGTERM with these words. */
const IGNORED_SIGTERM = /^process \d+ or one of its descendants still runs \d+ ms after SIGTERM/

export function withKillNotice(cause: unknown): Error {
  return new Error(`${(cause as Error).message}${NOTICE}`, { cause })
}

export function hasKillNotice(reason: string): boolean {
  return reason.includes(NOTICE) || IGNORED_SIGTERM.test(reason)
}
