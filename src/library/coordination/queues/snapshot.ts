// The two snapshot formats of job queues. Version 1 is written at feature level 1, and for older clients of a
// coordination server; it has neither delayed jobs nor dead letters. Version 2 has everything.

import {
  BYTES,
  decodeWith,
  encodeWith,
  listOf,
  mapped,
  optional,
  recordOf,
  TEXT,
  U32,
  U53,
  versioned,
} from '../../codecs/codecs.js'
import { FieldReader } from '../../codecs/fields.js'
import { TIMED_TICKET_FIELDS } from '../state/tickets.js'
import { DEDUPLICATION, RETRY_POLICY } from './commands.js'
import type { QueueContent } from './content.js'
import { type JobTicket, newJob, type QueuedJob, type RememberedId } from './records.js'

export interface QueuesSnapshot {
  /** True for version 2. */
  readonly isTimed: boolean
  readonly lastId: number
  readonly clock: number
  /** The service time of the last command. */
  readonly time: number
  readonly pending: readonly QueuedJob[]
  readonly tickets: readonly JobTicket[]
  readonly delayed: readonly QueuedJob[]
  readonly dead: readonly QueuedJob[]
  readonly remembered: readonly (RememberedId & { readonly queue: string })[]
}

const JOB_FIELDS = { id: U53, queue: TEXT, value: BYTES, grants: U32 }
const JOB_V1 = mapped(recordOf(JOB_FIELDS), {
  encode: (job: QueuedJob) => job,
  decode: ({ id, queue, value, grants }): QueuedJob => Object.assign(newJob(id, queue, value), { grants }),
})
const TICKET_V1 = mapped(recordOf({ ...TIMED_TICKET_FIELDS, queue: TEXT, job: optional(JOB_V1) }), {
  encode: (ticket: JobTicket) => ticket,
  decode: (ticket): JobTicket => ({ ...ticket, expiresAt: 0 }),
})
const V1 = versioned(
  1,
  'the queues',
  recordOf({ lastId: U53, clock: U53, pending: listOf(JOB_V1), tickets: listOf(TICKET_V1) }),
)

const JOB = recordOf({
  ...JOB_FIELDS,
  unseen: U32,
  retry: optional(RETRY_POLICY),
  deduplication: optional(DEDUPLICATION),
  lastError: optional(TEXT),
  at: U53,
})
const V2 = versioned(
  2,
  'the queues',
  recordOf({
    lastId: U53,
    clock: U53,
    time: U53,
    pending: listOf(JOB),
    tickets: listOf(recordOf({ ...TIMED_TICKET_FIELDS, queue: TEXT, job: optional(JOB), expiresAt: U53 })),
    delayed: listOf(JOB),
    dead: listOf(JOB),
    remembered: listOf(recordOf({ queue: TEXT, id: TEXT, jobId: U53, until: U53 })),
  }),
)

export function encodeQueues(
  queues: readonly QueueContent[],
  { isTimed, lastId, clock, time }: Pick<QueuesSnapshot, 'isTimed' | 'lastId' | 'clock' | 'time'>,
): Uint8Array {
  const pending = queues.flatMap(storedOrder)
  const tickets = queues.flatMap(({ taken, waiting }) => [...taken, ...waiting])
  if (!isTimed) return encodeWith(V1, { lastId, clock, pending, tickets })
  return encodeWith(V2, {
    lastId,
    clock,
    time,
    pending,
    tickets,
    delayed: queues.flatMap(({ delayed }) => delayed.sorted()),
    dead: queues.flatMap(queue => queue.deadLetters()),
    remembered: queues.flatMap(({ name, remembered }) => remembered.sorted().map(id => ({ queue: name, ...id }))),
  })
}

/** Throws a RangeError for a malformed snapshot. */
export function decodeQueues(bytes: Uint8Array): QueuesSnapshot {
  if (new FieldReader(bytes).u32() !== 1) return { ...decodeWith(V2, bytes), isTimed: true }
  return { ...decodeWith(V1, bytes), isTimed: false, time: 0, delayed: [], dead: [], remembered: [] }
}

/** Readers of version 1 expect the returned jobs in reverse order. */
function storedOrder(queue: QueueContent): readonly QueuedJob[] {
  const jobs = queue.pending()
  return [...jobs.filter(({ grants }) => grants > 0).reverse(), ...jobs.filter(({ grants }) => grants === 0)]
}
