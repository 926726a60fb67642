// The calls that only the Node.js library makes (spec: coordination-calls 8). It tracks its own requests and leases, as
// it does with a replica in its process, so it sends each request and follows the effect on its tickets.

import type { CallMessage } from '../../connection/call-protocol/messages.js'
import type { CallTable } from '../../connection/call-protocol/session.js'
import {
  checkBoolean,
  checkObject,
  checkText,
  checkWhole,
  checkWord,
  U32_MAX,
  wrongArgument,
} from '../../connection/core/validation/arguments.js'
import { STRICT } from '../../connection/core/validation/ignored-input.js'
import { checkOptions } from '../../connection/core/validation/options.js'
import { checkName } from '../../connection/core/validation/values.js'
import { checkTime, DURATION_MAX_MS } from '../../connection/core/validation/wait-options.js'
import { channelsOf } from '../channels/replica.js'
import { RETAINED_WRITES } from '../channels/writes.js'
import { MARK_CHECKS } from '../fencing/handlers.js'
import type { LockKindCode } from '../locks/kind.js'
import { LockKind } from '../locks/kind.js'
import { checkedLeaderValue } from '../locks/leader-value.js'
import { locksOf } from '../locks/replica.js'
import { LOCK_WRITES } from '../locks/writes.js'
import { entriesResult, turnForValue } from '../maps/handlers.js'
import { mapsOf } from '../maps/replica.js'
import { ERROR_DETAILS_LENGTH_MAX } from '../queues/error-details.js'
import { JOB_ERROR_LENGTH_MAX } from '../queues/options.js'
import { DELIVERY_OUTCOMES } from '../queues/records.js'
import { queuesOf } from '../queues/replica.js'
import { QUEUE_WRITES } from '../queues/writes.js'
import type { WriteArguments } from '../service/store-access.js'
import { sendPositions } from '../sessions/positions.js'
import { attachmentOf, ServiceAttachment } from './attachment.js'
import { CallScheduler } from './call-scheduler.js'
import { checkCallBytes, defineCall } from './define.js'
import type { AttachReply } from './protocol.js'
import { calledReplica, SERVICE_CHECKS } from './services.js'
import { ConnectionShare } from './share.js'
import { sinkOf, ticketCalls } from './writes.js'

function checkRequestNumber(name: string, value: unknown): void {
  checkWhole(name, value, 0, Number.MAX_SAFE_INTEGER)
}

/** The arguments that requests for locks and for jobs share. */
const REQUEST_CHECKS = {
  number: checkRequestNumber,
  mayWait: checkBoolean,
  pid: (name: string, value: unknown): void => checkWhole(name, value, 0, U32_MAX),
  ttlMs: (name: string, value: unknown): unknown => value === 0 || checkTime(name, value),
}

function checkListOf(check: (name: string, item: unknown) => void): (name: string, value: unknown) => void {
  return (name, value) => {
    if (!Array.isArray(value)) throw wrongArgument(name, 'an array', value)
    for (const [index, item] of value.entries()) check(`${name}[${index}]`, item)
  }
}

function checkLockKind(name: string, value: unknown): void {
  checkWord(name, value, Object.values(LockKind))
}

function checkLeaderValue(name: string, value: unknown): void {
  checkCallBytes(name, value)
  checkedLeaderValue(value as Uint8Array)
}

function checkDeliveryEnd(name: string, value: unknown): void {
  checkObject(name, value)
  const { number, outcome, error, details, delayMs, ...unknown } = value as CallMessage
  checkOptions(unknown, {}, name, STRICT)
  checkRequestNumber(`${name}.number`, number)
  checkWord(`${name}.outcome`, outcome, DELIVERY_OUTCOMES)
  if (delayMs !== undefined) checkWhole(`${name}.delayMs`, delayMs, 0, DURATION_MAX_MS)
  checkErrorText(`${name}.error`, error, JOB_ERROR_LENGTH_MAX)
  checkErrorText(`${name}.details`, details, ERROR_DETAILS_LENGTH_MAX)
}

function checkErrorText(name: string, text: unknown, lengthMax: number): void {
  if (text === undefined) return
  checkText(name, text)
  checkWhole(`the length of ${name}`, text.length, 0, lengthMax)
}

export const LIBRARY_CALLS: CallTable = {
  ...defineCall<{ readonly service: string }>('service.attach', {
    required: SERVICE_CHECKS,
    async run({ service }, { session }) {
      const attachment = new ServiceAttachment(session, calledReplica(session.cluster, service))
      CallScheduler.of(session).attachedService = service
      await attachment.open()
      sendPositions(session, service, attachment.replica)
      return { ...attachment.self, namedWrites: true } satisfies AttachReply
    },
  }),
  ...defineCall('service.acceptMemory', {
    run(_, { session }) {
      attachmentOf(session).acceptsMemory = true
    },
  }),
  ...defineCall('service.sync', {
    async run(_, { session }) {
      await attachmentOf(session).replica.sync()
    },
  }),
  ...defineCall('service.heartbeat', { run: (_, { session }) => attachmentOf(session).replica.heartbeat() }),
  ...defineCall<{ readonly kind: LockKindCode; readonly name: string }>('service.holder', {
    required: { kind: checkLockKind, name: checkName },
    run: async ({ kind, name }, { session }) => ({
      text: await locksOf(session.cluster).replica.store.describeHolder(kind, name),
    }),
  }),
  ...defineCall<{ readonly map: string; readonly key: string }>('service.entry', {
    required: { map: checkName, key: checkName },
    async run({ map, key }, { session }) {
      await turnForValue(session, map, key)
      const entry = await mapsOf(session.cluster).replica.serve(async store => {
        await store.table(true)
        return store.entryToUpdate(map, key)
      })
      return entry && { value: entry.value, version: entry.version }
    },
  }),
  ...defineCall<{ readonly channel: string }>('service.retained', {
    required: { channel: checkName },
    async run({ channel }, { session }) {
      const { scanTurn } = ConnectionShare.of(session)
      return entriesResult(
        session,
        await channelsOf(session.cluster).replica.serve(store => store.events(channel, scanTurn)),
      )
    },
  }),
  ...defineCall<WriteArguments<(typeof RETAINED_WRITES)['retained.add']>>('retained.add', {
    required: { channel: checkName, id: checkName, value: checkCallBytes },
    optional: { ttlMs: checkTime },
    run: (args, call) => RETAINED_WRITES['retained.add'](sinkOf(call, channelsOf(call.session.cluster).replica), args),
  }),
  ...defineCall<{ readonly channel: string }>('retained.clear', {
    required: { channel: checkName },
    run: (args, call) =>
      RETAINED_WRITES['retained.clear'](sinkOf(call, channelsOf(call.session.cluster).replica), args),
  }),
  ...ticketCalls(locksOf, LOCK_WRITES, {
    'lock.request': { ...REQUEST_CHECKS, kind: checkLockKind, name: checkName, isShared: checkBoolean },
    'lock.campaign': { ...REQUEST_CHECKS, name: checkName, value: checkLeaderValue },
    'lock.publish': { number: checkRequestNumber, value: checkLeaderValue },
    'lock.renew': { number: checkRequestNumber },
    'lock.release': { numbers: checkListOf(checkRequestNumber) },
  }),
  ...ticketCalls(
    queuesOf,
    QUEUE_WRITES,
    {
      'queue.request': { ...REQUEST_CHECKS, queue: checkName },
      'queue.renew': { number: checkRequestNumber },
      'queue.acknowledge': { number: checkRequestNumber },
      'queue.release': { ends: checkListOf(checkDeliveryEnd) },
    },
    MARK_CHECKS,
  ),
}
