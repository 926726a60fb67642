// Which node the programs of SA Forum services talk to: the daemon of this host, as in C, or a cluster that the program
// has. The connection to the daemon opens with the first service. It closes with the last one, unless this program has
// to keep what the services know: then it stays until the program ends. When the daemon has been restarted, services
// that are initialized again get another one.

import { existsSync } from 'node:fs'
import { ClusterHandle } from '../../core/handle.js'
import { RefCounted } from '../../core/ref-counted.js'
import { connectHandle } from '../../remote/connect.js'
import type { SaSession } from './session.js'

let chosen: ClusterHandle | undefined
const own = new RefCounted(async () => {
  const cluster = await connectHandle(ClusterHandle)
  const connection = { cluster, isOver: false, users: 0, hasState: false, close: () => cluster.close() }
  cluster.once('end', () => {
    connection.isOver = true
  })
  return connection
})

/**
 * Services that are initialized from now on use this cluster, for example one with the engine inside the program.
 * Undefined: the daemon of this host, as without this call.
 */
export function saUseCluster(cluster: ClusterHandle | undefined): void {
  chosen = cluster
}

/** Closes the connection that no service uses, unless one has begun to. */
let closeUnused: (() => Promise<void>) | undefined

/** To be released once. `hasState`: of a service whose state has to outlive its handles. Rejects as `connect` does. */
export async function acquireCluster(
  hasState = false,
): Promise<{ readonly cluster: ClusterHandle; release(): Promise<void> }> {
  if (chosen !== undefined) return { cluster: chosen, release: async () => {} }
  const { kept, release } = await own.acquire()
  const { cluster } = kept
  kept.users++
  kept.hasState ||= hasState
  cluster.context.loopHold?.hold(true)
  closeUnused?.()
  closeUnused = undefined
  const releaseOrKeep = async () => {
    const isLast = --kept.users === 0
    // The host of shared services keeps the state for all programs of this machine.
    if (!isLast || !kept.hasState || kept.isOver || existsSync(cluster.context.serverSocket ?? '')) return release()
    cluster.context.loopHold?.hold(false)
    closeUnused = release
  }
  return { cluster, release: releaseOrKeep }
}

/** Notifies the session when its cluster closes. */
export function endingWith<Session extends SaSession>(cluster: ClusterHandle, session: Session): Session {
  const using = cluster.context.feature('sa sessions', () => {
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
