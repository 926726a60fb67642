// The clients for the status page and the metrics. In: the sessions in the replicas of this process. Out: the first
// clients, and the number of sessions of each service.

import { SESSION_SERVICES } from '../../../base/service-traits.js'
import type { ClusterHandle } from '../../../connection/core/handle.js'
import { sessionsOf } from '../../../coordination/sessions/session-list.js'
import type { Usage } from '../../../runtime/observe/usage.js'
import { replicaWithState } from './counts.js'
import { EXAMINED_MAX, examine, topRows } from './rows.js'

export function clientLists(cluster: ClusterHandle): Pick<Usage, 'clients' | 'sessions'> {
  const sessions: Record<string, number> = {}
  let staleReason: string | undefined
  for (const service of SESSION_SERVICES) {
    const replica = replicaWithState(cluster, service)
    if (replica?.sessions === undefined) continue
    sessions[service] = replica.sessions.size
    staleReason ??= replica.blockingReason
  }
  if (Object.keys(sessions).length === 0) return {}
  const list = topRows(
    examine(sessionsOf(cluster, EXAMINED_MAX + 1).map(client => ({ name: client.label, client }))),
    (a, b) => Number(a.name > b.name) - Number(a.name < b.name),
    ({ client: { credential, nodeId, leaseMs, services } }) => ({
      credentialName: credential,
      isLocal: credential === undefined,
      nodeId,
      leaseMs,
      services,
    }),
  )
  return { clients: { ...list, staleReason }, sessions }
}
