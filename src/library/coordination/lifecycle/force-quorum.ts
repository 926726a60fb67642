// Forced recovery of a coordination service, which then continues without the missing nodes. In: the replica in this
// process, or the socket of the coordination server. Out: whether a recovery was needed.

import { CsError } from '../../../base/cs-errors.js'
import { ClusterError } from '../../core/errors.js'
import type { ReplicaDriver } from '../../replication/driver.js'
import { askServer } from '../server-connection/server-requests.js'

/** How long the replicas may take to find out what is missing, and to continue. */
const TIMEOUT_MS = 30_000
/** Replicas that have not answered yet may have a majority, and a needless recovery would replace the voters. */
const ANSWER_MS = 5000
const RETRY_MS = 100

/** Resolves with whether a recovery was needed, or with undefined if no server listens on the socket. */
export async function forceQuorumOnServer(path: string, service: string): Promise<boolean | undefined> {
  const reply = await askServer(path, { kind: 'begin', service })
  if (reply?.kind === 'failed') throw reply.error
  return reply === undefined ? undefined : reply.kind === 'begun' && reply.isNeeded
}

/**
 * Resolves when commands are committed, with false if that needed no recovery. It retries, because replicas that have
 * just joined must first find out which nodes are missing.
 */
export async function forceReplicaQuorum(driver: ReplicaDriver<unknown>): Promise<boolean> {
  let isForced = false
  for (let waitedMs = 0; waitedMs < TIMEOUT_MS; waitedMs += RETRY_MS) {
    const { algorithm } = driver
    if (algorithm.state === 'active' || algorithm.state === 'closed') return isForced
    // The state that a recovery would give up may still be there.
    if (algorithm.blockingReason !== undefined && algorithm.control?.primary?.withOtherFolder.length) break
    const isEarly = algorithm.blockingReason?.kind === 'answers' && waitedMs < ANSWER_MS
    if (!isEarly && algorithm.forceRecovery?.()) isForced = true
    await driver.timers.pause(RETRY_MS)
  }
  const reason = driver.algorithm.blockingReason?.text ?? 'the replicas have not agreed on a state'
  throw new ClusterError(CsError.TRY_AGAIN, `'${driver.name}' cannot continue, even with a forced recovery: ${reason}`)
}
