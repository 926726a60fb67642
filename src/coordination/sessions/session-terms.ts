// Lets a lock service that has lost its whole state know how long a session may still hold a lock. In: the settings of
// a listener. Out: a membership in an idle process group, whose name has the longest lease.

import { constants, readFile, rm, writeFile } from 'node:fs/promises'
import { CsError } from '../../base/cs-errors.js'
import type { SessionTerms } from '../../connection/call-protocol/session.js'
import { ClusterError } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { SESSIONS_GROUP_PREFIX } from '../../engine/services/cpg/shared-groups.js'

/** The number in the file never gets shorter, so it needs no truncation. */
const REWRITE = constants.O_WRONLY | constants.O_CREAT | constants.O_NOFOLLOW

export interface SessionListener {
  readonly maxLeaseMs: number
  readonly socket?: string | undefined
  readonly hasNetwork: boolean
}

/**
 * Call it before the replicas of this process start. Clients of a socket share its folder, so a file there shows
 * whether any can hold a lock. Without that file, a new cluster need not wait.
 */
export async function announceSessions(
  cluster: ClusterHandle,
  { maxLeaseMs, socket, hasNetwork }: SessionListener,
): Promise<SessionTerms> {
  const announce = async (ms: number): Promise<void> => {
    await cluster.cpg.join(`${SESSIONS_GROUP_PREFIX}${ms} ms`, { onEvent: () => {}, onEnd: () => {} })
  }
  if (hasNetwork || socket === undefined) {
    await announce(maxLeaseMs)
    return { maxLeaseMs, recordUse: voters => checkVoters(cluster, voters, maxLeaseMs) }
  }
  const marker = markerOf(socket)
  const earlierMs = await readFile(marker, 'utf8').then(
    text => Math.max(Number.parseInt(text, 10) || 0, maxLeaseMs),
    ({ code }: NodeJS.ErrnoException) => (code === 'ENOENT' ? 0 : maxLeaseMs),
  )
  if (earlierMs > 0) await announce(earlierMs)
  let recording: Promise<void> | undefined
  const record = async (): Promise<void> => {
    try {
      await writeFile(marker, `${Math.max(earlierMs, maxLeaseMs)}\n`, { mode: 0o600, flag: REWRITE })
      if (earlierMs === 0) await announce(maxLeaseMs)
    } catch (cause) {
      recording = undefined
      throw new ClusterError(CsError.NO_RESOURCES, `cannot open a session: ${(cause as Error).message}`, { cause })
    }
  }
  return {
    maxLeaseMs,
    async recordUse(voters) {
      await checkVoters(cluster, voters, maxLeaseMs)
      recording ??= record()
      return recording
    },
  }
}

function markerOf(socket: string): string {
  return `${socket}.sessions`
}

/** The next start announces no lease for this socket. */
export function removeSessionMarker(socket: string): Promise<void> {
  return rm(markerOf(socket), { force: true })
}

/** The longest lease that a listener on the current ring offers; 0 if none serves sessions. */
export async function announcedLeaseMs(cluster: ClusterHandle): Promise<number> {
  return (await cluster.cpg.groups()).reduce((ms, group) => Math.max(ms, leaseMsIn(group)), 0)
}

function leaseMsIn(group: string): number {
  return (
    (group.startsWith(SESSIONS_GROUP_PREFIX) && Number.parseInt(group.slice(SESSIONS_GROUP_PREFIX.length), 10)) || 0
  )
}

/** A new state waits for all voters, but could start without the announcement of another node. */
async function checkVoters(
  cluster: ClusterHandle,
  voters: readonly number[] | undefined,
  maxLeaseMs: number,
): Promise<void> {
  if (voters === undefined || voters.includes(cluster.nodeId)) return
  const members = await cluster.cpg.processes()
  if (members.some(({ group, nodeId }) => voters.includes(nodeId) && leaseMsIn(group) >= maxLeaseMs)) return
  const reason = `this node is not a voter, and no voter listens on TCP with a maxLeaseMs of at least ${maxLeaseMs}`
  throw new ClusterError(CsError.TRY_AGAIN, `cannot open a session of locks: ${reason}`)
}
