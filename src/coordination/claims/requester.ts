// Describes the process behind a ticket for listings. In: the ticket, and the sessions of its service.

import type { SessionTable } from '../sessions/state.js'
import { dateOf } from '../time/clock.js'
import type { TimedTicket } from './tickets.js'

/** A process that has taken a job or waits for one, in a listing. */
export interface RequesterInfo {
  /** The node of the process. For a network client, the node to which it has last connected. */
  readonly nodeId: number
  /** The process id, on the host of that process. */
  readonly pid: number
  /** The time of the grant, or of the request for a waiter. */
  readonly since: Date
  /** The `label` of a network client. Absent for other processes. */
  readonly client?: string
}

export function requesterOf({ owner, pid, since }: TimedTicket, sessions: SessionTable | undefined): RequesterInfo {
  const session = sessions?.of(owner)
  if (session === undefined) return { nodeId: owner.nodeId, pid, since: dateOf(since) }
  return { nodeId: session.nodeId, pid, since: dateOf(since), client: session.label }
}
