// The invariants of locks and elections. They read the tickets themselves, and not the summary from which state.ts
// decides. In: a ticket and the other holders of its lock. Out: the violation as text, or undefined.

import { LockKind } from './kind.js'
import type { LockTicket } from './state.js'

/** For a ticket that is about to get the fencing token `token`. */
export function grantViolation(
  ticket: LockTicket,
  holders: Iterable<LockTicket>,
  token: number,
  lastToken: number,
): string | undefined {
  if (ticket.fence !== 0) return `${subjectOf(ticket)} is granted twice to one request`
  if (token <= lastToken || !Number.isSafeInteger(token))
    return `${subjectOf(ticket)} gets the fencing token ${token} after ${lastToken}`
  return conflictOf(ticket, holders)
}

/** For a holder in a snapshot. */
export function holderViolation(
  ticket: LockTicket,
  holders: Iterable<LockTicket>,
  lastToken: number,
): string | undefined {
  if (ticket.fence > lastToken)
    return `${subjectOf(ticket)} has the fencing token ${ticket.fence}, but the last one issued is ${lastToken}`
  return conflictOf(ticket, holders)
}

/** Each holder was checked when it was added, so the first one stands for all. */
function conflictOf(ticket: LockTicket, [holder]: Iterable<LockTicket>): string | undefined {
  if (holder === undefined || (holder.isShared && ticket.isShared)) return undefined
  return `${subjectOf(ticket)} is exclusive, but process ${ticket.pid} gets it while process ${holder.pid} holds it`
}

function subjectOf({ kind, name }: LockTicket): string {
  return kind === LockKind.ELECTION ? `the leadership of '${name}'` : `the lock '${name}'`
}
