// Describes the process behind a ticket for listings. In: the ticket, and the sessions of its service.

import type { SessionTable } from '../state/sessions.js'
import type { TimedTicket } from '../state/tickets.js'
import { dateOf } from './clock.js'

export interface RequesterInfo {
  /** For a client with a session, the node to which it has last connected. */
  readonly nodeId: number
  readonly pid: number
  readonly since: Date
  /** The label of a client with a session. */
  readonly client?: string
}

export function requesterOf({ owner, pid, since }: TimedTicket, sessions: SessionTable | undefined): RequesterInfo {
  const session = sessions?.of(owner)
  if (session === undefined) return { nodeId: owner.nodeId, pid, since: dateOf(since) }
  return { nodeId: session.nodeId, pid, since: dateOf(since), client: session.label }
}
