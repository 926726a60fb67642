// Which node the programs of SA Forum services talk to: the daemon of this host, as in C, or a cluster that the program
// has. The connection to the daemon opens with the first service. It closes with the last one, unless this program has
// to keep what the services know: then it stays until the program ends. When the daemon has been restarted, services
// that are initialized again get another one.

import { existsSync } from 'node:fs'
import type { Cluster } from '../../cluster.js'
import { connect } from '../../connect.js'
import { hostSocketOf } from '../../coordination/backend/service-backend.js'
import { SharedUse } from '../../core/ref-counted.js'
import { holdProgram } from '../../remote/daemon-access.js'
import type { SaSession } from './session.js'

let chosen: Cluster | undefined
const own = new SharedUse(async () => {
  const cluster = await connect()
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
export function saUseCluster(cluster: Cluster | undefined): void {
  chosen = cluster
}

/** Closes the connection that no service uses, unless one has begun to. */
let closeUnused: (() => Promise<void>) | undefined

/** To be released once. `hasState`: of a service whose state has to outlive its handles. Rejects as `connect` does. */
export async function acquireCluster(
  hasState = false,
): Promise<{ readonly cluster: Cluster; release(): Promise<void> }> {
  if (chosen !== undefined) return { cluster: chosen, release: async () => {} }
  const { kept, release } = await own.acquire()
  const { cluster } = kept
  kept.users++
  kept.hasState ||= hasState
  holdProgram(cluster, true)
  closeUnused?.()
  closeUnused = undefined
  const releaseOrKeep = async () => {
    const isLast = --kept.users === 0
    // The host of shared services keeps the state for all programs of this machine.
    if (!isLast || !kept.hasState || kept.isOver || existsSync(hostSocketOf(cluster) ?? '')) return release()
    holdProgram(cluster, false)
    closeUnused = release
  }
  return { cluster, release: releaseOrKeep }
}

/** By the cluster that they use. */
const sessions = new WeakMap<Cluster, Set<SaSession>>()

/** The session is told when its cluster has ended. */
export function endingWith<Session extends SaSession>(cluster: Cluster, session: Session): Session {
  const using = sessions.get(cluster) ?? new Set()
  if (!sessions.has(cluster)) {
    sessions.set(cluster, using)
    cluster.once('end', () => {
      for (const each of using) each.lose()
    })
  }
  using.add(session)
  session.onFinalize(() => {
    using.delete(session)
  })
  return session
}
