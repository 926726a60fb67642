// The writes of job queues. In: the checked arguments of a call, from this process or from a client of the coordination
// server. Out: a command for the state machine, and the result of the call. Each owner numbers its own requests.

import { CsError } from '../../base/cs-errors.js'
import { ClusterError } from '../../connection/core/errors.js'
import { placeMark } from '../fencing/mark-writes.js'
import type { CommandSink } from '../service/store-access.js'
import { clock } from '../time/clock.js'
import type { NumberedEnd, TakeRequest } from './commands.js'
import {
  addJobCommand,
  cancelJobCommand,
  clearQueueCommand,
  deadLettersCommand,
  doneCommand,
  endDeliveriesCommand,
  forgetIdsCommand,
  renewJobCommand,
  takeCommand,
} from './commands.js'
import type { CheckedPutOptions } from './options.js'
import { jobSettingsOf } from './options.js'
import type { QueueAnswer } from './state.js'

type Sink = CommandSink<QueueAnswer>

interface InQueue {
  readonly queue: string
}

interface OfRequest {
  readonly number: number
}

interface SelectedLetters extends InQueue {
  readonly ids: readonly number[] | 'all'
}

export const QUEUE_WRITES = {
  'queue.mark': placeMark,

  async 'queue.put'(
    sink: Sink,
    args: InQueue & CheckedPutOptions & { readonly value: Uint8Array },
  ): Promise<{ readonly id: number }> {
    const { queue, value } = args
    const { delayMs, retry, deduplication } = jobSettingsOf(args)
    const now = clock(sink.service.timers)
    const answer = await sink.submit(addJobCommand({ clock: now, queue, value, delayMs, retry, deduplication }))
    if (!('id' in answer)) throw noAnswer(queue)
    return { id: answer.id }
  },

  async 'queue.cancel'(
    sink: Sink,
    { queue, id }: InQueue & { readonly id: number },
  ): Promise<{ readonly cancelled: boolean }> {
    const answer = await sink.submit(cancelJobCommand(queue, id))
    if (answer.state !== 'changed') throw noAnswer(queue)
    return { cancelled: answer.count > 0 }
  },

  async 'queue.clear'(sink: Sink, { queue }: InQueue): Promise<void> {
    await sink.submit(clearQueueCommand(queue))
  },

  async 'queue.forgetDeduplicationIds'(sink: Sink, { queue }: InQueue): Promise<{ readonly count: number }> {
    const answer = await sink.submit(forgetIdsCommand(queue))
    if (answer.state !== 'changed') throw noAnswer(queue)
    return { count: answer.count }
  },

  'queue.requeueDeadLetters'(sink: Sink, args: SelectedLetters): Promise<{ readonly count: number }> {
    return changeDead(sink, 'requeueDead', args)
  },

  'queue.removeDeadLetters'(sink: Sink, args: SelectedLetters): Promise<{ readonly count: number }> {
    return changeDead(sink, 'removeDead', args)
  },

  'queue.request'(
    sink: Sink,
    { number, queue, mayWait, pid, ttlMs }: Omit<TakeRequest, 'clock'>,
  ): Promise<QueueAnswer> {
    return sink.submit(takeCommand({ number, queue, mayWait, pid, ttlMs, clock: clock(sink.service.timers) }))
  },

  'queue.renew'(sink: Sink, { number }: OfRequest): Promise<QueueAnswer> {
    return sink.submit(renewJobCommand(number))
  },

  'queue.acknowledge'(sink: Sink, { number }: OfRequest): Promise<QueueAnswer> {
    return sink.submit(doneCommand(number))
  },

  'queue.release'(sink: Sink, { ends }: { readonly ends: readonly NumberedEnd[] }): Promise<QueueAnswer> {
    return sink.submit(endDeliveriesCommand(ends, clock(sink.service.timers)))
  },
}

/** The count is that of the selected dead letters that existed. */
async function changeDead(
  sink: Sink,
  kind: 'requeueDead' | 'removeDead',
  { queue, ids }: SelectedLetters,
): Promise<{ readonly count: number }> {
  const request = { clock: clock(sink.service.timers), queue, ids: ids === 'all' ? undefined : ids }
  const answer = await sink.submit(deadLettersCommand(kind, request))
  if (answer.state !== 'changed') throw noAnswer(queue)
  return { count: answer.count }
}

function noAnswer(queue: string): ClusterError {
  return new ClusterError(CsError.MESSAGE_ERROR, `the queue '${queue}' returned no result`)
}
