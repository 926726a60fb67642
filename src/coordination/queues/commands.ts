// The commands of job queues: their layouts, and a function that encodes each. state.ts applies them. `clock` is always
// the sender's time of day in microseconds; it makes job ids and is shown in listings, but sets no deadline.

import {
  type Decoded,
  encodeWith,
  enumOf,
  type FieldCodec,
  FLAG,
  listOf,
  optional,
  REST,
  recordOf,
  TEXT,
  tryDecodeWith,
  U32,
  U53,
  unknownCommand,
  variantOf,
} from '../../connection/codecs/codecs.js'
import { EXPIRED_TICKETS, ONE_TICKET, RELEASED_TICKETS, type TimedTicket } from '../claims/tickets.js'
import { DELIVERY_OUTCOMES, type Deduplication, type DeliveryEnd, FIRST_OUTCOMES, type RetryPolicy } from './records.js'

export interface TakeRequest {
  readonly number: number
  readonly queue: string
  /** True to wait if the queue is empty. */
  readonly mayWait: boolean
  /** The requesting process. */
  readonly pid: number
  /** How long the worker may hold the job before it is redelivered; 0 means no limit. */
  readonly ttlMs: number
  readonly clock: number
}

export const RETRY_POLICY: FieldCodec<RetryPolicy> = recordOf({
  maxAttempts: optional(U32),
  backoffMs: optional(U53),
  maxBackoffMs: optional(U53),
})
export const DEDUPLICATION: FieldCodec<Deduplication> = recordOf({ id: TEXT, windowMs: U53 })

const ADD = recordOf({
  clock: U53,
  queue: TEXT,
  delayMs: U53,
  retry: optional(RETRY_POLICY),
  deduplication: optional(DEDUPLICATION),
  value: REST,
})
export type AddJobRequest = Decoded<typeof ADD>

export type NumberedEnd = DeliveryEnd & { readonly number: number }

const END_FIELDS = {
  number: U53,
  outcome: enumOf<DeliveryEnd['outcome']>(FIRST_OUTCOMES),
  error: optional(TEXT),
  delayMs: optional(U53),
}
const END = recordOf(END_FIELDS)
const DETAILED_END = recordOf({ ...END_FIELDS, outcome: enumOf(DELIVERY_OUTCOMES), details: optional(TEXT) })
/** Command body: a selection of dead letters. Without `ids`, it selects all dead letters of the queue. */
const DEAD_LETTERS = recordOf({ clock: U53, queue: TEXT, ids: optional(listOf(U53)) })

const FIRST_COMMANDS = {
  put: [1, recordOf({ clock: U53, queue: TEXT, value: REST })],
  take: [2, recordOf({ number: U53, queue: TEXT, mayWait: FLAG, pid: U32, ttlMs: U53, clock: U53 })],
  done: [3, ONE_TICKET],
  return: [4, RELEASED_TICKETS],
  renew: [5, ONE_TICKET],
  expire: [6, EXPIRED_TICKETS],
  clear: [7, recordOf({ queue: TEXT })],
} as const

/** The commands of feature level 1. */
export const UNTIMED_QUEUE_COMMAND = variantOf(FIRST_COMMANDS, unknownCommand)
const TIMED_COMMANDS = {
  ...FIRST_COMMANDS,
  add: [8, ADD],
  end: [9, recordOf({ clock: U53, ends: listOf(END) })],
  wake: [10, recordOf({ clock: U53, queues: listOf(TEXT) })],
  requeueDead: [11, DEAD_LETTERS],
  removeDead: [12, DEAD_LETTERS],
} as const
/** The commands of feature level 4. */
export const TIMED_QUEUE_COMMAND = variantOf(TIMED_COMMANDS, unknownCommand)
const REMOVING_COMMANDS = {
  ...TIMED_COMMANDS,
  forget: [13, recordOf({ queue: TEXT })],
  cancel: [14, recordOf({ queue: TEXT, id: U53 })],
} as const
/** The commands of feature level 5. */
export const REMOVING_QUEUE_COMMAND = variantOf(REMOVING_COMMANDS, unknownCommand)
export const QUEUE_COMMAND = variantOf(
  { ...REMOVING_COMMANDS, detailedEnd: [15, recordOf({ clock: U53, ends: listOf(DETAILED_END) })] },
  unknownCommand,
)
export type JobCommand = Decoded<typeof QUEUE_COMMAND>

export function putCommand(queue: string, value: Uint8Array, clock: number): Uint8Array {
  return encodeWith(QUEUE_COMMAND, { kind: 'put', clock, queue, value })
}

export function takeCommand({ number, queue, mayWait, pid, ttlMs, clock }: TakeRequest): Uint8Array {
  return encodeWith(QUEUE_COMMAND, { kind: 'take', number, queue, mayWait, pid, ttlMs: Math.ceil(ttlMs), clock })
}

/** Sent by the owner. Acknowledges the job. */
export function doneCommand(number: number): Uint8Array {
  return encodeWith(QUEUE_COMMAND, { kind: 'done', number })
}

/** Sent by the owner. Restarts the TTL. */
export function renewJobCommand(number: number): Uint8Array {
  return encodeWith(QUEUE_COMMAND, { kind: 'renew', number })
}

/** Sent by the owner. Requeues jobs and cancels waiting requests. */
export function returnCommand(numbers: readonly number[], clock: number): Uint8Array {
  return encodeWith(QUEUE_COMMAND, { kind: 'return', clock, numbers })
}

/** Sent by any replica. Ends deliveries whose TTL has elapsed, unless they have been renewed since. */
export function expireJobsCommand(tickets: readonly TimedTicket[], clock: number): Uint8Array {
  return encodeWith(QUEUE_COMMAND, { kind: 'expire', clock, tickets })
}

/** Deletes the pending and the delayed jobs. Jobs in progress and dead letters are not affected. */
export function clearQueueCommand(queue: string): Uint8Array {
  return encodeWith(QUEUE_COMMAND, { kind: 'clear', queue })
}

// The following commands need feature level 4.

/** Like `putCommand`, with options. */
export function addJobCommand(request: AddJobRequest): Uint8Array {
  return encodeWith(QUEUE_COMMAND, { kind: 'add', ...request })
}

/** Like `returnCommand`, with the outcome of each delivery. Details and `postponed` need feature level 6. */
export function endDeliveriesCommand(ends: readonly NumberedEnd[], clock: number): Uint8Array {
  if (ends.every(({ outcome, details }) => outcome !== 'postponed' && details === undefined))
    return encodeWith(QUEUE_COMMAND, { kind: 'end', clock, ends })
  const detailed = ends.map(end => ({ ...end, details: end.details }))
  return encodeWith(QUEUE_COMMAND, { kind: 'detailedEnd', clock, ends: detailed })
}

/** The same command without the error texts of failed attempts. */
export function withoutErrorTexts(bytes: Uint8Array): Uint8Array {
  const command = tryDecodeWith(QUEUE_COMMAND, bytes)
  if (command?.kind !== 'end' && command?.kind !== 'detailedEnd') return bytes
  const ends = command.ends.map(end => ({ ...end, error: undefined, details: undefined }))
  return endDeliveriesCommand(ends, command.clock)
}

/** Sent by any replica. Delivers the delayed jobs that are due, and forgets expired deduplication ids. */
export function wakeQueuesCommand(queues: readonly string[], clock: number): Uint8Array {
  return encodeWith(QUEUE_COMMAND, { kind: 'wake', clock, queues })
}

export function deadLettersCommand(
  kind: 'requeueDead' | 'removeDead',
  request: Decoded<typeof DEAD_LETTERS>,
): Uint8Array {
  return encodeWith(QUEUE_COMMAND, { kind, ...request })
}

/** Forgets the deduplication ids of jobs that are gone. Needs feature level 5. */
export function forgetIdsCommand(queue: string): Uint8Array {
  return encodeWith(QUEUE_COMMAND, { kind: 'forget', queue })
}

/** Deletes a pending or delayed job. Needs feature level 5. */
export function cancelJobCommand(queue: string, id: number): Uint8Array {
  return encodeWith(QUEUE_COMMAND, { kind: 'cancel', queue, id })
}
