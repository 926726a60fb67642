// What the coordination server and its clients both know of the calls (spec: coordination-calls): limits, the form of
// events, and results that travel in parts.

import type { CallMessage } from '../../connection/call-protocol/messages.js'
import type { Owner } from '../claims/tickets.js'
import type { StateIdentity } from '../service/service-backend.js'

/** Further calls wait, so that the commands of other clients are not queued behind a flood. */
export const EXECUTING_CALLS_MAX = 4096

export interface EventBatch<Event> {
  readonly events: readonly Event[]
  /** With `progress`: the watch has reported every change up to this revision. */
  readonly revision?: number | undefined
  readonly done?: true
}

/** The reply to `service.attach`: the connection as an owner. */
export interface AttachReply extends Owner {
  /** Without it, a client of 0.5.0 sends all its writes as commands. */
  readonly namedWrites: true
}

/** The fields that a client needs of its request for a lock or a job. */
export interface ClientTicket {
  readonly number: number
  readonly expiresAt?: number | undefined
  readonly fence?: number | undefined
  /** Sent once for each grant. */
  readonly job?: object | undefined
}

export type TicketChanges = {
  /** Applied before `changed`. */
  readonly removed: readonly number[]
  readonly changed: readonly ClientTicket[]
}

/** For a client: updates its tickets, and then calls `onChange` for each one. */
export function applyTicketChanges(
  tickets: Map<number, ClientTicket>,
  { changed, removed }: TicketChanges,
  onChange: (number: number) => void,
): void {
  for (const number of removed) tickets.delete(number)
  for (const ticket of changed) tickets.set(ticket.number, { ...tickets.get(ticket.number), ...ticket })
  for (const number of removed) onChange(number)
  for (const { number } of changed) onChange(number)
}

type AnyEvent =
  | {
      readonly event: 'status'
      /** Why no command is committed. Absent while the replica is active. */
      readonly reason: string | undefined
      readonly keepsOwnership: boolean
      readonly level: number
      readonly leaseMs: number
      readonly identity: StateIdentity | undefined
      readonly nowMicros: number | undefined
    }
  | ({ readonly event: 'tickets'; readonly nowMicros: number | undefined } & TicketChanges)
  | { readonly event: 'stateLost'; readonly message: string }
  | { readonly event: 'detached'; readonly reason?: string | undefined }

export type AttachmentEvent<Name = AnyEvent['event']> = Extract<AnyEvent, { readonly event: Name }>

/** For a client: fetches the remaining parts of a result, and appends them to its lists. */
export async function completeResult<Result extends object>(
  client: { call(call: string, args: object): Promise<CallMessage> },
  first: Result,
): Promise<Result> {
  let { more, ...result } = first as CallMessage
  while (more !== undefined) {
    const part = await client.call('more', { handle: more })
    for (const [name, list] of Object.entries(result)) if (Array.isArray(list)) list.push(...(part[name] as unknown[]))
    more = part.more
  }
  return result as Result
}
