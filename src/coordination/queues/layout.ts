// The records in a snapshot of job queues, and running totals of their sizes. snapshot.ts arranges them.

import { optional, recordOf, TEXT, U32, U53, VIEW } from '../../connection/codecs/codecs.js'
import { TIMED_TICKET_FIELDS } from '../claims/tickets.js'
import { utf8Length } from '../quota/size-limit.js'
import { DEDUPLICATION, RETRY_POLICY } from './commands.js'
import { type JobTicket, jobBytes, type QueuedJob, rememberedIdBytes } from './records.js'

const JOB_FIELDS = { id: U53, queue: TEXT, value: VIEW, grants: U32 }
const OPTION_FIELDS = {
  unseen: U32,
  retry: optional(RETRY_POLICY),
  deduplication: optional(DEDUPLICATION),
  lastError: optional(TEXT),
  at: U53,
}
export const UNTIMED_JOB = recordOf(JOB_FIELDS)
/** The fields that version 2 adds to a job. */
export const JOB_OPTIONS = recordOf(OPTION_FIELDS)
const HISTORY_FIELDS = { losses: U32, lastErrorDetails: optional(TEXT) }
/** The fields that version 3 adds. */
export const JOB_HISTORY = recordOf(HISTORY_FIELDS)
export const TIMED_JOB = recordOf({ ...JOB_FIELDS, ...OPTION_FIELDS })
export const SAVED_JOB = recordOf({ ...JOB_FIELDS, ...OPTION_FIELDS, ...HISTORY_FIELDS })
/** An optional job follows and, from version 2 on, `expiresAt`. */
export const TICKET_HEAD = recordOf({ ...TIMED_TICKET_FIELDS, queue: TEXT })
export const REMEMBERED_ID = recordOf({ queue: TEXT, id: TEXT, jobId: U53, until: U53 })

export class QueueSizes {
  jobs = 0
  /** The size that counts against the size limit. */
  bytes = 0
  /** The size in a snapshot of version 2. */
  snapshotBytes = 0
  /** The additional size of the error details in version 3. */
  detailsBytes = 0

  add({ jobs, bytes, snapshotBytes, detailsBytes }: QueueSizes, sign: 1 | -1): void {
    this.jobs += sign * jobs
    this.bytes += sign * bytes
    this.snapshotBytes += sign * snapshotBytes
    this.detailsBytes += sign * detailsBytes
  }

  addJob(job: QueuedJob, sign: 1 | -1): void {
    const { queue, value, retry, deduplication, lastError, lastErrorDetails } = job
    let bytes = TIMED_JOB.minBytes + utf8Length(queue) + value.length
    if (retry !== undefined) bytes += RETRY_POLICY.minBytes
    if (retry?.maxAttempts !== undefined) bytes += U32.minBytes
    if (retry?.backoffMs !== undefined) bytes += U53.minBytes
    if (retry?.maxBackoffMs !== undefined) bytes += U53.minBytes
    if (deduplication !== undefined) bytes += DEDUPLICATION.minBytes + utf8Length(deduplication.id)
    if (lastError !== undefined) bytes += TEXT.minBytes + utf8Length(lastError)
    if (lastErrorDetails !== undefined) this.detailsBytes += sign * (TEXT.minBytes + utf8Length(lastErrorDetails))
    this.jobs += sign
    this.bytes += sign * jobBytes(job)
    this.snapshotBytes += sign * bytes
  }

  addTicket({ queue }: JobTicket, sign: 1 | -1): void {
    this.snapshotBytes += sign * (TICKET_HEAD.minBytes + utf8Length(queue) + U32.minBytes + U53.minBytes)
  }

  /** Counts remembered ids with a total length of `idBytes`. Negative numbers subtract them. */
  addIds(queue: string, count: number, idBytes: number): void {
    this.bytes += count * rememberedIdBytes(queue, '') + idBytes
    this.snapshotBytes += count * (REMEMBERED_ID.minBytes + utf8Length(queue)) + idBytes
  }
}
