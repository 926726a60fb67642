// What servers and clients both know of sessions (spec: sessions): limits, events, and which errors end a connection.

import { CsError } from '../../base/cs-errors.js'
import { ClusterError, OwnershipLostError, ReplicaFilesError, WriteSkippedError } from '../../connection/core/errors.js'
import { checkWhole } from '../../connection/core/validation/arguments.js'
import { checkName } from '../../connection/core/validation/values.js'
import type { TicketChanges } from '../calls/protocol.js'

export const SESSION_LEASE_MIN_MS = 1000
/** The longest time that a heartbeat with `mayWait` waits for its batch. */
export const HEARTBEAT_BATCH_MS = 500
/** A timer may fire this long before its time of day. */
const EARLY_MS = 10
/** A client sends this long before a batch, which allows for the network and for an offset of its clock. */
const TRAVEL_MS = 350
/** A burst starts with this many calls, and doubles with each round trip, like TCP's slow start. */
export const START_CALLS = 64
export const LABEL_LENGTH_MAX = 128
export const NO_SESSIONS_SERVED = 'this server opens no sessions; see the options of corosync-services serve'

export type SessionEvent = { readonly service: string } & (
  | ({ readonly event: 'tickets' } & TicketChanges)
  | { readonly event: 'blocked'; readonly reason: string }
  | { readonly event: 'overloaded'; readonly window: number }
  | { readonly event: 'stateLost'; readonly message: string }
)

const INTERRUPTIONS: readonly number[] = [
  CsError.TRY_AGAIN,
  CsError.INTERRUPT,
  CsError.LIBRARY,
  CsError.BAD_HANDLE,
  CsError.BAD_OPERATION,
]

/** True if the error is caused by the state of one server, so that the call may succeed on another. */
export function isInterruption(error: unknown): boolean {
  if (!(error instanceof ClusterError) || error instanceof WriteSkippedError || error instanceof OwnershipLostError)
    return false
  return INTERRUPTIONS.includes(error.number) || error instanceof ReplicaFilesError
}

/** Servers whose clocks agree send their batches together, which then share token rotations and disk writes. */
export function batchDelayMs(timeOfDay: number): number {
  const delayMs = HEARTBEAT_BATCH_MS - (timeOfDay % HEARTBEAT_BATCH_MS)
  return delayMs > EARLY_MS ? delayMs : HEARTBEAT_BATCH_MS
}

/** True at the batch on each whole second, which periodic work prefers, so that the other batch is often empty. */
export function isPreferredBatch(timeOfDay: number): boolean {
  return Math.round(timeOfDay / HEARTBEAT_BATCH_MS) % 2 === 0
}

/** How much earlier a heartbeat that is due at this time must be sent to join a preferred batch. Less than 1 s. */
export function heartbeatLeadMs(dueTimeOfDay: number): number {
  return (dueTimeOfDay + TRAVEL_MS) % (2 * HEARTBEAT_BATCH_MS)
}

export function checkLabel(name: string, value: unknown): void {
  checkName(name, value)
  checkWhole(`the length of ${name}`, (value as string).length, 0, LABEL_LENGTH_MAX)
}
