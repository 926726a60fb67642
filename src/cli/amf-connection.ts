// Connects corosync-amf to the availability manager. In: a function that uses the cluster. Out: its result, or why the
// manager cannot be reached.

import { setTimeout as pause } from 'node:timers/promises'
import { CsError } from '../base/cs-errors.js'
import { blockingCodeOf } from '../base/wire/released-sentences.js'
import { ClusterError, ConnectionError, NoQuorumError } from '../connection/core/errors.js'
import { SHARED_GROUP_PREFIX } from '../engine/services/cpg/shared-groups.js'
import { amfServiceOf } from '../failover/agent/manager-service.js'
import { NO_MODEL } from '../failover/api.js'
import type { Cluster } from '../node/cluster/cluster.js'
import { connect } from '../node/startup/connect.js'
import { Failure, type Terminal } from './tool.js'

const PROGRAM = 'corosync-amf'
const RETRY_MS = 250
const TRANSIENT: readonly number[] = [CsError.TRY_AGAIN, CsError.INTERRUPT, CsError.LIBRARY]
const WAITS_FOR_ALL = 'runtime.votequorum.wait_for_all_status'
const WAIT_FOR_ALL_ADVICE =
  'Since its start, this node waits for all others (wait_for_all, which two_node implies). If they are powered off: ' +
  'corosync-cmapctl -s quorum.cancel_wait_for_all u8 1'
const RECOVERY_ADVICE =
  'If the missing nodes are powered off, and will not return with their state: corosync-services --force-recovery'

/** A failure that is normal while the cluster starts. */
class NotReady extends Failure {}

export async function withManager<Result>(use: (cluster: Cluster) => Promise<Result>): Promise<Result> {
  const cluster = await connect()
  try {
    await checkRunning(cluster)
    return await use(cluster)
  } catch (error) {
    if (!(error instanceof NoQuorumError)) throw error
    if ((await cluster.cmap.get(WAITS_FOR_ALL).catch(() => undefined))?.value)
      throw new NotReady(`${PROGRAM}: ${error.message}\n${WAIT_FOR_ALL_ADVICE}`)
    // These reasons have their own remedy.
    const needsNoAdvice = blockingCodeOf(error.reason) !== undefined
    throw needsNoAdvice ? error : new NotReady(`${error.message}\n${RECOVERY_ADVICE}`)
  } finally {
    await cluster.close()
  }
}

/**
 * Like `withManager`, but retries while the daemon, the agent, the model or the quorum is missing. `use` must be safe
 * to repeat, and gets the time that earlier attempts have taken.
 */
export async function withStartingManager(
  use: (cluster: Cluster, waitedMs: number) => Promise<void>,
  timeoutMs: number,
  terminal: Terminal,
): Promise<void> {
  const since = performance.now()
  const waitedMs = (): number => Math.round(performance.now() - since)
  let printed: string | undefined
  for (;;) {
    try {
      return await withManager(async cluster => {
        // An agent joins the manager's group before it loads the first model.
        if ((await amfServiceOf(cluster).sync()).state === undefined) throw new NotReady(`${PROGRAM}: ${NO_MODEL}`)
        return use(cluster, waitedMs())
      })
    } catch (error) {
      if (!isStarting(error) || waitedMs() + RETRY_MS >= timeoutMs) throw error
      const reason = error.message.replace(`${PROGRAM}: `, '')
      if (reason !== printed) terminal.err(`${PROGRAM}: waiting for the cluster to start: ${reason}`)
      printed = reason
      await pause(RETRY_MS)
    }
  }
}

function isStarting(error: unknown): error is Error {
  if (error instanceof ConnectionError) return error.number !== CsError.ACCESS
  return error instanceof NotReady || (error instanceof ClusterError && TRANSIENT.includes(error.number))
}

/**
 * Fails unless an availability manager is running. Opening the manager would otherwise create it, with this tool as its
 * only replica.
 */
async function checkRunning(cluster: Cluster): Promise<void> {
  if ((await cluster.cpg.groups()).includes(`${SHARED_GROUP_PREFIX}amf`)) return
  const mode = await cluster.cmap.get('amf.mode').catch(() => undefined)
  if (mode?.value === 'enabled')
    throw new NotReady(
      `${PROGRAM}: no availability agent is running on any node yet. See the corosync log for the cause`,
    )
  throw new Failure(
    `${PROGRAM}: this cluster manages no applications. Write 'amf { mode: enabled }' into corosync.conf, as in corosync.conf(5)`,
  )
}
