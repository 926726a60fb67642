// Lists the clients that have a session, from the replicas of this process. Without a majority it may be stale.

import { SESSION_SERVICES } from '../../base/service-traits.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { wrongArgument } from '../../connection/core/validation/arguments.js'
import { type Owner, SESSION_NODE_ID } from '../claims/tickets.js'
import { loadedReplicas } from '../service/service-replica.js'
import type { StoredSession } from './state.js'

const CHECK_DIGITS = 4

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

/**
 * The id for operators, such as `locks-12-a3f9`. The whole random id would let another client resume the session. Its
 * last digits guard against a typing error, and against a number that is reused after a loss of the state.
 */
export function listedSessionId(service: string, { number, id }: StoredSession): string {
  return `${service}-${number}-${id.toString(16).padStart(CHECK_DIGITS, '0').slice(-CHECK_DIGITS)}`
}

export function parseListedSessionId(id: string): { readonly service: string; readonly owner: Owner } {
  const [, service = '', number] = /^([a-z]+)-(\d{1,10})-[\da-f]{4}$/.exec(id) ?? []
  if (SESSION_SERVICES.includes(service)) return { service, owner: { nodeId: SESSION_NODE_ID, pid: Number(number) } }
  throw wrongArgument('the id', "one that 'session list' shows, such as locks-12-a3f9", id)
}
