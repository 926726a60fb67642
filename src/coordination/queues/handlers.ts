// The calls of job queues (spec: coordination-calls 5), on the queue service of the coordination server.

import type { CallSession, CallTable, RunningCall } from '../../connection/call-protocol/session.js'
import { checkAmount, checkText } from '../../connection/core/validation/arguments.js'
import { STRICT } from '../../connection/core/validation/ignored-input.js'
import { unchecked } from '../../connection/core/validation/options.js'
import { checkName } from '../../connection/core/validation/values.js'
import { checkTime } from '../../connection/core/validation/wait-options.js'
import {
  CALL_VALUES,
  type CallValue,
  checkCallValue,
  defineCall,
  HANDLE_CHECKS,
  type HandleArguments,
} from '../calls/define.js'
import { longResult } from '../calls/long-results.js'
import { ConnectionShare } from '../calls/share.js'
import { sinkOf } from '../calls/writes.js'
import { ClaimSet } from '../claims/claim-set.js'
import { ServedClaim } from '../claims/handlers.js'
import { MARK_CHECKS, type Marked, markCall } from '../fencing/handlers.js'
import { withMark } from '../fencing/mark-writes.js'
import type { CommandSink } from '../service/store-access.js'
import { ERROR_DETAILS_LENGTH_MAX, truncatedText } from './error-details.js'
import {
  checkedPutOptions,
  checkJobId,
  DEAD_LETTER_CHECKS,
  type DeadLetterOptions,
  type DeadLetterSelection,
  FAIL_CHECKS,
  type FailOptions,
  failureOf,
  PUT_CHECKS,
  type PutOptions,
  postponementOf,
  selectedIds,
  type TakeOptions,
} from './options.js'
import { attemptsOf, PUT_BACK } from './records.js'
import { type QueueReplica, queuesOf } from './replica.js'
import type { JobClaim, Jobs } from './service.js'
import type { QueueAnswer } from './state.js'
import { DEPARTED } from './state.js'
import type { OwnJobTicket } from './store.js'
import { QUEUE_WRITES } from './writes.js'

interface InQueue {
  readonly queue: string
}

interface OfJob extends InQueue {
  readonly id: number
}

const QUEUE = { queue: checkName }
const JOB = { ...QUEUE, id: checkJobId }

class ServedJob extends ServedClaim<JobClaim['request'], OwnJobTicket> {
  readonly #jobs: Jobs

  constructor(queues: QueueReplica, claim: JobClaim) {
    super(queues, new ClaimSet(queues.service, [claim]))
    this.#jobs = queues.service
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
  return served.finish(() => end(queuesOf(session.cluster).service, served.claim))
}

function sink(call: RunningCall, mark: string | undefined): CommandSink<QueueAnswer> {
  return withMark(sinkOf(call, queuesOf(call.session.cluster).replica), mark)
}

function deadLetterCall(name: 'queue.requeueDeadLetters' | 'queue.removeDeadLetters'): CallTable {
  return defineCall<InQueue & { readonly ids: DeadLetterSelection } & Marked>(name, {
    required: { ...QUEUE, ids: unchecked },
    optional: MARK_CHECKS,
    run: ({ queue, ids, mark }, call) => QUEUE_WRITES[name](sink(call, mark), { queue, ids: selectedIds(ids) }),
  })
}

export const QUEUE_CALLS: CallTable = {
  ...markCall('queue.mark', 'queues'),
  ...defineCall<InQueue & PutOptions & { readonly value: CallValue } & Marked>('queue.put', {
    required: { ...QUEUE, value: checkCallValue },
    optional: { ...PUT_CHECKS, ...MARK_CHECKS },
    run({ queue, value, mark, ...options }, call) {
      const job = { queue, value: CALL_VALUES.encode(value), ...checkedPutOptions(options, STRICT) }
      return QUEUE_WRITES['queue.put'](sink(call, mark), job)
    },
  }),
  ...defineCall<InQueue & TakeOptions>('queue.take', {
    required: QUEUE,
    optional: { waitMs: checkAmount, ttlMs: checkTime },
    kind: 'claim',
    async run({ queue, ...options }, { session, signal }) {
      const queues = queuesOf(session.cluster)
      const served = await queues.service.take(
        queue,
        { ...options, signal },
        claim => new ServedJob(queues, claim),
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
  ...defineCall<HandleArguments & FailOptions & { readonly error?: string; readonly details?: string }>('job.fail', {
    required: HANDLE_CHECKS,
    optional: { ...FAIL_CHECKS, error: checkText, details: checkText },
    run({ handle, error, details, ...options }, { session }) {
      // A call that is refused leaves the handle open.
      const failure = {
        ...failureOf(error, options, STRICT),
        details: details && truncatedText(details, ERROR_DETAILS_LENGTH_MAX),
      }
      return endJob(session, handle, (jobs, claim) => jobs.end(claim, failure))
    },
  }),
  ...defineCall<HandleArguments & { readonly delayMs?: number }>('job.postpone', {
    required: HANDLE_CHECKS,
    optional: { delayMs: FAIL_CHECKS.delayMs },
    run({ handle, delayMs }, { session }) {
      return endJob(session, handle, (jobs, claim) => jobs.end(claim, postponementOf(delayMs)))
    },
  }),
  ...defineCall<HandleArguments>('job.putBack', {
    required: HANDLE_CHECKS,
    run: ({ handle }, { session }) => endJob(session, handle, (jobs, claim) => jobs.end(claim, PUT_BACK)),
  }),
  ...defineCall<InQueue>('queue.info', {
    required: QUEUE,
    async run({ queue }, { session }) {
      const { scanTurn } = ConnectionShare.of(session)
      const info = await queuesOf(session.cluster).replica.serve(store => store.info(queue, scanTurn))
      return longResult<object>(session, { ...info })
    },
  }),
  ...defineCall<InQueue>('queue.counts', {
    required: QUEUE,
    run: ({ queue }, { session }) => queuesOf(session.cluster).replica.serve(store => store.counts(queue)),
  }),
  ...defineCall<OfJob>('queue.get', {
    required: JOB,
    async run({ queue, id }, { session }) {
      const { turn } = ConnectionShare.of(session)
      return { job: await queuesOf(session.cluster).replica.serve(store => store.get(queue, id, turn)) }
    },
  }),
  ...defineCall<OfJob & Marked>('queue.cancel', {
    required: JOB,
    optional: MARK_CHECKS,
    run: (args, call) => QUEUE_WRITES['queue.cancel'](sink(call, args.mark), args),
  }),
  ...defineCall<InQueue & Marked>('queue.clear', {
    required: QUEUE,
    optional: MARK_CHECKS,
    run: (args, call) => QUEUE_WRITES['queue.clear'](sink(call, args.mark), args),
  }),
  ...defineCall<InQueue & Marked>('queue.forgetDeduplicationIds', {
    required: QUEUE,
    optional: MARK_CHECKS,
    run: (args, call) => QUEUE_WRITES['queue.forgetDeduplicationIds'](sink(call, args.mark), args),
  }),
  ...defineCall<InQueue & DeadLetterOptions>('queue.deadLetters', {
    required: QUEUE,
    optional: DEAD_LETTER_CHECKS,
    async run({ queue, after, limit }, { session }) {
      const { copyTurn } = ConnectionShare.of(session)
      const jobs = await queuesOf(session.cluster).replica.serve(store =>
        store.deadLetters(queue, after, limit, copyTurn),
      )
      return longResult(session, { jobs }, undefined, { areCopies: true })
    },
  }),
  ...deadLetterCall('queue.requeueDeadLetters'),
  ...deadLetterCall('queue.removeDeadLetters'),
}
