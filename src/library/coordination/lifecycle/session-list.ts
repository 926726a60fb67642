// Lists the clients that have a session, from the replicas of this process. Without a majority it may be stale.

import type { ClusterHandle } from '../../core/handle.js'
import { loadedReplicas } from './service-replica.js'

export interface SessionInfo {
  /** Chosen by the client. By default, its host name and process id. */
  readonly label: string
  /** Undefined for a client of a Unix socket. */
  readonly credential: string | undefined
  /** The node to which it has last connected. */
  readonly nodeId: number
  readonly leaseMs: number
  readonly services: readonly string[]
}

/** Reads at most `limit` sessions of each service. */
export function sessionsOf(cluster: ClusterHandle, limit = Number.POSITIVE_INFINITY): readonly SessionInfo[] {
  const clients = new Map<string, SessionInfo & { readonly services: string[] }>()
  for (const [service, replica] of loadedReplicas(cluster)) {
    let read = 0
    const counts = new Map<string, number>()
    for (const { label, credentialName, nodeId, leaseMs } of replica.sessions?.values() ?? []) {
      if (read++ === limit) break
      const name = `${nodeId} ${credentialName} ${label}`
      const count = counts.get(name) ?? 0
      counts.set(name, count + 1)
      const key = `${count} ${name}`
      if (!clients.has(key))
        clients.set(key, { label, credential: credentialName || undefined, nodeId, leaseMs, services: [] })
      clients.get(key)!.services.push(service)
    }
  }
  return [...clients.values()]
}
