// Chooses the node for the SA Forum services: the daemon of this host, as in C, or a cluster of the application. The
// connection to the daemon opens with the first service and closes with the last. If this process holds a service's
// state, it stays open until the process exits. After a restart of the daemon, a new initialization connects again.

import { existsSync } from 'node:fs'
import { FeatureKey } from '../../connection/core/context.js'
import { ClusterHandle } from '../../connection/core/handle.js'
import { RefCounted } from '../../connection/core/ref-counted.js'
import { connectHandle } from '../../connection/daemon-ipc/connect.js'
import { callingClient } from './client.js'
import { watchOpenais } from './openais.js'
import type { SaSession } from './session.js'

const SA_SESSIONS = new FeatureKey<Set<SaSession>>()

let chosen: ClusterHandle | undefined
let connected: ClusterHandle | undefined
const own = new RefCounted(async () => {
  const cluster = await connectHandle(ClusterHandle)
  const connection = { cluster, isOver: false, users: 0, hasState: false, close: () => cluster.close() }
  connected = cluster
  cluster.once('end', () => {
    connection.isOver = true
    if (connected === cluster) connected = undefined
  })
  return connection
})

/**
 * Makes services that are initialized from now on use this cluster, for example an embedded node. Undefined restores
 * the default, which is the local daemon. It has no effect on the `saAmf` functions.
 *
 * @example
 * ```ts
 * import { startNode } from 'corosync-ts'
 * import { saUseCluster } from 'corosync-ts/sa'
 *
 * saUseCluster(await startNode({ config: '/etc/myapp/corosync.conf' }))
 * ```
 */
export function saUseCluster(cluster: ClusterHandle | undefined): void {
  chosen = cluster
}

export function chosenCluster(): ClusterHandle | undefined {
  return chosen
}

/** The cluster that `acquireCluster` would return, if that needs no new connection. */
export function currentCluster(): ClusterHandle | undefined {
  return chosen ?? connected
}

/** Closes the daemon connection that has no users and is kept open only because this process holds replicated state. */
let closeUnused: (() => Promise<void>) | undefined

/**
 * Acquires the cluster for an SA Forum service; call `release` once. `hasState`: the service's state must outlive its
 * handles. Rejects with the same errors as `connect`.
 */
export async function acquireCluster(
  hasState = false,
): Promise<{ readonly cluster: ClusterHandle; release(): Promise<void> }> {
  const given = callingClient()?.cluster ?? chosen
  if (given !== undefined && hasState) await watchOpenais(given)
  if (given !== undefined) return { cluster: given, release: async () => {} }
  const { kept, release } = await own.acquire()
  const { cluster } = kept
  kept.users++
  kept.hasState ||= hasState
  cluster.context.loopHold?.hold(true)
  closeUnused?.()
  closeUnused = undefined
  const releaseOrKeep = async () => {
    const isLast = --kept.users === 0
    // A coordination server holds the state for all clients on this host.
    if (!isLast || !kept.hasState || kept.isOver || existsSync(cluster.context.serverSocket ?? '')) return release()
    cluster.context.loopHold?.hold(false)
    closeUnused = release
  }
  try {
    if (hasState) await watchOpenais(cluster)
  } catch (error) {
    await releaseOrKeep()
    throw error
  }
  return { cluster, release: releaseOrKeep }
}

/** Notifies the session when its cluster closes. */
export function endingWith<Session extends SaSession>(cluster: ClusterHandle, session: Session): Session {
  const using = cluster.context.feature(SA_SESSIONS, () => {
    const sessions = new Set<SaSession>()
    cluster.once('end', () => {
      for (const each of sessions) each.lose()
    })
    return sessions
  })
  using.add(session)
  session.onFinalize(() => {
    using.delete(session)
  })
  return session
}
