// The calls of job queues (spec: coordination-calls 5), on the queue service of the coordination server.

import type { CallSession, CallTable } from '../../calls/session.js'
import { checkAmount, checkText } from '../../core/arguments.js'
import { STRICT } from '../../core/ignored-input.js'
import { unchecked } from '../../core/options.js'
import { checkName } from '../../core/values.js'
import { checkTime } from '../../core/wait-options.js'
import { isBaseLevel } from '../../replication/consensus/features.js'
import { deadLettersOf, jobsOf, queueInfoOf } from '../queues/api.js'
import {
  DEAD_LETTER_CHECKS,
  type DeadLetterOptions,
  type DeadLetterSelection,
  FAIL_CHECKS,
  type FailOptions,
  failureOf,
  jobSettingsOf,
  PUT_CHECKS,
  type PutOptions,
  selectedIds,
  type TakeOptions,
} from '../queues/options.js'
import { attemptsOf, type JobTicket, PUT_BACK } from '../queues/records.js'
import type { JobClaim, Jobs } from '../queues/service.js'
import { DEPARTED, type QueueTable } from '../queues/state.js'
import {
  CALL_VALUES,
  type CallValue,
  checkCallValue,
  defineCall,
  HANDLE_CHECKS,
  type HandleArguments,
} from './define.js'
import { longResult } from './long-results.js'
import { ServedClaim } from './ownership.js'
import { ConnectionShare } from './share.js'

interface InQueue {
  readonly queue: string
}

const QUEUE = { queue: checkName }

class ServedJob extends ServedClaim<JobClaim['request'], JobTicket> {
  readonly #jobs: Jobs

  constructor(jobs: Jobs, claim: JobClaim) {
    super(jobs, claim)
    this.#jobs = jobs
  }

  override close(): Promise<void> {
    return this.finish(() => this.#jobs.end(this.claim, DEPARTED))
  }
}

/** Closes the handle of a job, and ends its delivery. */
function endJob(
  session: CallSession,
  handle: number,
  end: (jobs: Jobs, claim: JobClaim) => Promise<void>,
): Promise<void> {
  const served = session.get(handle, ServedJob)
  session.remove(handle)
  return served.finish(() => end(jobsOf(session.cluster), served.claim))
}

async function tableToScan(session: CallSession): Promise<QueueTable> {
  const table = await jobsOf(session.cluster).replica.sync()
  await ConnectionShare.of(session).turn()
  return table
}

function deadLetterCall(kind: 'requeueDead' | 'removeDead'): CallTable {
  return defineCall<InQueue & { readonly ids: DeadLetterSelection }>(`queue.${kind}Letters`, {
    required: { ...QUEUE, ids: unchecked },
    async run({ queue, ids }, { session }) {
      return { count: await jobsOf(session.cluster).changeDead(kind, queue, selectedIds(ids)) }
    },
  })
}

export const QUEUE_CALLS: CallTable = {
  ...defineCall<InQueue & PutOptions & { readonly value: CallValue }>('queue.put', {
    required: { ...QUEUE, value: checkCallValue },
    optional: PUT_CHECKS,
    async run({ queue, value, ...options }, { session }) {
      return { id: await jobsOf(session.cluster).put(queue, CALL_VALUES.encode(value), jobSettingsOf(options, STRICT)) }
    },
  }),
  ...defineCall<InQueue & TakeOptions>('queue.take', {
    required: QUEUE,
    optional: { waitMs: checkAmount, ttlMs: checkTime },
    kind: 'claim',
    async run({ queue, ...options }, { session, signal }) {
      const jobs = jobsOf(session.cluster)
      const served = await jobs.take(
        queue,
        { ...options, signal },
        claim => new ServedJob(jobs, claim),
        session.peer.pid,
      )
      const validMs = served.promiseMs()
      const job = served.claim.ticket!.job!
      const { id, value, lastError } = job
      return { handle: session.add(served), id, value, attempts: attemptsOf(job), lastError, validMs }
    },
  }),
  ...defineCall<HandleArguments>('job.done', {
    required: HANDLE_CHECKS,
    run: ({ handle }, { session }) => endJob(session, handle, (jobs, claim) => jobs.acknowledge(claim)),
  }),
  ...defineCall<HandleArguments & FailOptions & { readonly error?: string }>('job.fail', {
    required: HANDLE_CHECKS,
    optional: { ...FAIL_CHECKS, error: checkText },
    run({ handle, error, ...options }, { session }) {
      // A call that is refused leaves the handle open.
      const failure = failureOf(error, options, STRICT)
      const { replica } = jobsOf(session.cluster)
      if (session.get(handle, ServedJob).claim.state === 'held' && isBaseLevel(replica.level))
        throw replica.unsupported('job.fail')
      return endJob(session, handle, (jobs, claim) => jobs.end(claim, failure))
    },
  }),
  ...defineCall<HandleArguments>('job.putBack', {
    required: HANDLE_CHECKS,
    run: ({ handle }, { session }) => endJob(session, handle, (jobs, claim) => jobs.end(claim, PUT_BACK)),
  }),
  ...defineCall<InQueue>('queue.info', {
    required: QUEUE,
    async run({ queue }, { session }) {
      const info = queueInfoOf(await tableToScan(session), queue, jobsOf(session.cluster).serviceClock())
      return longResult<object>(session, { ...info })
    },
  }),
  ...defineCall<InQueue>('queue.clear', {
    required: QUEUE,
    run: ({ queue }, { session }) => jobsOf(session.cluster).clear(queue),
  }),
  ...defineCall<InQueue & DeadLetterOptions>('queue.deadLetters', {
    required: QUEUE,
    optional: DEAD_LETTER_CHECKS,
    async run({ queue, ...options }, { session }) {
      const table = await tableToScan(session)
      return longResult(session, { jobs: deadLettersOf(jobsOf(session.cluster), table, queue, options) })
    },
  }),
  ...deadLetterCall('requeueDead'),
  ...deadLetterCall('removeDead'),
}
