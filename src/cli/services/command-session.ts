// The processes of a supervised command: its process group, and the other groups of its session, such as those that
// timeout(1) creates. In: the id of the session's leader. Out: signals, and whether any of them still runs.

import { setTimeout as pause } from 'node:timers/promises'
import { processSessionId } from '../../base/sys/group-kill.js'
import { readProcesses, signalGroup } from '../../library/availability/agent/process-table.js'

const POLL_MS = 20
/** Polling slows down to this interval for a process that cannot be killed, such as one that waits for a disk. */
const POLL_MAX_MS = 500

function liveGroups(session: number): ReadonlySet<number> {
  const members = [...readProcesses()].filter(([pid, { ends }]) => !ends && processSessionId(pid) === session)
  return new Set(members.map(([, { group }]) => group))
}

/** Returns false if no process of the session is left. */
export function signalSession(session: number, signal: NodeJS.Signals): boolean {
  signalGroup(session, signal)
  const groups = liveGroups(session)
  for (const group of groups) if (group !== session) signalGroup(group, signal)
  return groups.size > 0
}

/** Resolves with false if a process of the session still runs after this time. */
export async function sessionExits(session: number, withinMs: number): Promise<boolean> {
  const end = performance.now() + withinMs
  while (liveGroups(session).size > 0) {
    if (performance.now() >= end) return false
    await pause(POLL_MS)
  }
  return true
}

/** Sends SIGKILL until no process of the session is left. */
export async function killSession(session: number): Promise<void> {
  for (let ms = POLL_MS; signalSession(session, 'SIGKILL'); ms = Math.min(2 * ms, POLL_MAX_MS)) await pause(ms)
}
