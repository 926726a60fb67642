// The message service of the SA Forum, B.03.01, under the names of its C header saMsg.h (spec: ais 6.2). In: calls.
// Out: results, and callbacks that the client dispatches. This file has the queue calls and stateless checks; messages
// and groups have their own files. The replicated rules are in state.ts.

import {
  SA_AIS_ERR_NOT_EXIST,
  SA_AIS_OK,
  SA_TIME_MAX,
  type SaAisErrorT,
  type SaDispatchFlagsT,
  type SaInvocationT,
  type SaNameT,
  type SaSizeT,
  type SaTimeT,
  type SaVersionT,
} from '../common/ais.js'
import { callingClient } from '../common/client.js'
import { acquireCluster, endingWith } from '../common/cluster.js'
import {
  checkSaFlags,
  checkSaName,
  codeOf,
  registered,
  resultOf,
  SaError,
  type SaSelectionObject,
  waitMsOf,
} from '../common/session.js'
import { MSG_LIMITS, MSG_PRIORITIES, type MsgAttributes, type MsgBody } from './commands.js'
import { checkSa, isSaSize, MSG_SERVICE, orderOfMsg, type SaResult, saTimeOf } from './common.js'
import { msgStateOf } from './replica.js'
import { MsgSession, OPENED_QUEUES } from './session.js'
import {
  SA_MSG_QUEUE_CREATE,
  SA_MSG_QUEUE_EMPTY,
  SA_MSG_QUEUE_PERSISTENT,
  SA_MSG_QUEUE_RECEIVE_CALLBACK,
  type SaMsgCallbacksT,
  type SaMsgHandleT,
  type SaMsgLimitIdT,
  type SaMsgQueueCreationAttributesT,
  type SaMsgQueueHandleT,
  type SaMsgQueueOpenFlagsT,
  type SaMsgQueueStatusT,
  type SaMsgQueueThresholdsT,
} from './types.js'

export * from './group-calls.js'
export * from './messages.js'
export * from './types.js'

/** The nominal per-message overhead. It is not charged to an area, so that old clients can fill an area exactly. */
const METADATA_BYTES = 16
const LIMITS: Readonly<Record<SaMsgLimitIdT, SaSizeT>> = {
  1: MSG_LIMITS.area,
  2: MSG_LIMITS.queue,
  3: MSG_LIMITS.queues,
  4: MSG_LIMITS.groups,
  5: MSG_LIMITS.members,
  6: MSG_LIMITS.message,
  7: MSG_LIMITS.reply,
}

function attributesOf(attributes: SaMsgQueueCreationAttributesT): MsgAttributes {
  const { creationFlags, size, retentionTime } = attributes
  checkSaFlags(creationFlags, SA_MSG_QUEUE_PERSISTENT)
  checkSa(Array.isArray(size) && size.length <= MSG_PRIORITIES && size.every(isSaSize))
  checkSa(typeof retentionTime === 'bigint' && retentionTime >= 0n && retentionTime <= SA_TIME_MAX)
  return { isPersistent: creationFlags === SA_MSG_QUEUE_PERSISTENT, sizes: size, retention: retentionTime }
}

function openBody(
  name: SaNameT,
  creationAttributes: SaMsgQueueCreationAttributesT | undefined,
  openFlags: SaMsgQueueOpenFlagsT,
): MsgBody {
  const known = SA_MSG_QUEUE_CREATE | SA_MSG_QUEUE_RECEIVE_CALLBACK | SA_MSG_QUEUE_EMPTY
  checkSaName(name)
  checkSaFlags(openFlags, known)
  const attributes = creationAttributes ? attributesOf(creationAttributes) : undefined
  checkSa(((openFlags & SA_MSG_QUEUE_CREATE) !== 0) === (attributes !== undefined))
  return { kind: 'open', name, attributes, isEmptied: (openFlags & SA_MSG_QUEUE_EMPTY) !== 0 }
}

/** True if the client requests message callbacks. Throws INIT if it has not registered the callback. */
function isToldOf({ callbacks }: MsgSession, openFlags: SaMsgQueueOpenFlagsT): boolean {
  const isTold = (openFlags & SA_MSG_QUEUE_RECEIVE_CALLBACK) !== 0
  if (isTold) registered(callbacks.saMsgMessageReceivedCallback)
  return isTold
}

/**
 * Opens the message service (MSG) for replicated queues, version B.03.01. See `saMsgQueueOpen` for an example.
 *
 * @returns In `rc`: `SA_AIS_ERR_VERSION` for an unsupported version, or `SA_AIS_ERR_TRY_AGAIN` if the service is not
 *   available yet.
 */
export async function saMsgInitialize(
  msgCallbacks: SaMsgCallbacksT | undefined,
  version: SaVersionT | undefined,
): Promise<{ rc: SaAisErrorT; msgHandle?: SaMsgHandleT; version?: SaVersionT }> {
  const { handle, ...result } = await MSG_SERVICE.initialize(version, async () => {
    const { pid } = callingClient() ?? process
    const { cluster, release } = await acquireCluster(true)
    const state = msgStateOf(cluster)
    state.replica.keepRunning()
    return endingWith(cluster, new MsgSession(state, msgCallbacks ?? {}, release, pid))
  })
  return handle === undefined ? result : { ...result, msgHandle: handle }
}

/** Returns an object on which to wait for callbacks, in place of the file descriptor of the C API. */
export function saMsgSelectionObjectGet(msgHandle: SaMsgHandleT): SaResult<{ selectionObject: SaSelectionObject }> {
  return MSG_SERVICE.selectionObject(msgHandle)
}

/** Runs queued callbacks, as `dispatchFlags` selects. Rejects if a callback throws. */
export function saMsgDispatch(msgHandle: SaMsgHandleT, dispatchFlags: SaDispatchFlagsT): SaResult {
  return MSG_SERVICE.dispatch(msgHandle, dispatchFlags)
}

/** Closes the handle, and all queues that were opened with it. */
export function saMsgFinalize(msgHandle: SaMsgHandleT): SaResult {
  return MSG_SERVICE.finalize(msgHandle)
}

/**
 * Opens or creates a queue, to receive its messages. Senders only need its name. Delivery is at-least-once: a message
 * is redelivered if the receiver fails just after receiving it.
 *
 * @returns In `rc`: `SA_AIS_ERR_BUSY` if the queue is already open, `SA_AIS_ERR_NOT_EXIST` for a missing queue without
 *   the CREATE flag, or `SA_AIS_ERR_TRY_AGAIN` without a majority.
 * @example
 * ```ts
 * import * as sa from 'corosync-ts/sa'
 *
 * const { msgHandle = 0n } = await sa.saMsgInitialize({}, { releaseCode: 'B', majorVersion: 3, minorVersion: 1 })
 * const attributes = { creationFlags: 0, size: [65_536], retentionTime: sa.SA_TIME_ONE_MINUTE }
 * const { rc, queueHandle = 0n } = await sa.saMsgQueueOpen(msgHandle, 'inbox', attributes, sa.SA_MSG_QUEUE_CREATE)
 * if (rc !== sa.SA_AIS_OK) throw new Error(`cannot open the queue: ${rc}`)
 * await sa.saMsgMessageSend(msgHandle, 'inbox', { type: 0, version: 0, priority: 0, data: Buffer.from('hello') })
 * console.log((await sa.saMsgMessageGet(queueHandle)).message)
 * ```
 */
export function saMsgQueueOpen(
  msgHandle: SaMsgHandleT,
  queueName: SaNameT,
  creationAttributes: SaMsgQueueCreationAttributesT | undefined,
  openFlags: SaMsgQueueOpenFlagsT,
  timeout: SaTimeT = SA_TIME_MAX,
): SaResult<{ queueHandle: SaMsgQueueHandleT }> {
  return resultOf(async () => {
    const body = openBody(queueName, creationAttributes, openFlags)
    const waitMs = waitMsOf(timeout)
    const session = MSG_SERVICE.get(msgHandle)
    return { queueHandle: await session.open(body, isToldOf(session, openFlags), waitMs) }
  })
}

/** Opens a queue, and passes the result to `saMsgQueueOpenCallback`. */
export function saMsgQueueOpenAsync(
  msgHandle: SaMsgHandleT,
  invocation: SaInvocationT,
  queueName: SaNameT,
  creationAttributes: SaMsgQueueCreationAttributesT | undefined,
  openFlags: SaMsgQueueOpenFlagsT,
): SaResult {
  return resultOf(() => {
    const body = openBody(queueName, creationAttributes, openFlags)
    const session = MSG_SERVICE.get(msgHandle)
    const tell = registered(session.callbacks.saMsgQueueOpenCallback)
    session.background(session.open(body, isToldOf(session, openFlags))).then(
      queueHandle => session.later(() => tell(invocation, queueHandle, SA_AIS_OK)),
      error => session.later(() => tell(invocation, undefined, codeOf(error))),
    )
    return {}
  })
}

/** Closes the queue, and cancels its callbacks. Calls that are waiting for a message from it fail with INTERRUPT. */
export function saMsgQueueClose(queueHandle: SaMsgQueueHandleT): SaResult {
  return resultOf(async () => {
    await OPENED_QUEUES.get(queueHandle).session.close(queueHandle)
    return {}
  })
}

/** Returns a queue's status. A partitioned node returns its local status, which may be stale. */
export function saMsgQueueStatusGet(
  msgHandle: SaMsgHandleT,
  queueName: SaNameT,
): SaResult<{ queueStatus: SaMsgQueueStatusT }> {
  return resultOf(async () => {
    checkSaName(queueName)
    const queue = (await MSG_SERVICE.get(msgHandle).state.read()).queue(queueName)
    if (queue === undefined) throw new SaError(SA_AIS_ERR_NOT_EXIST)
    const queueStatus = {
      creationFlags: queue.isPersistent ? SA_MSG_QUEUE_PERSISTENT : 0,
      retentionTime: queue.retention,
      closeTime: saTimeOf(queue.closeTime),
      saMsgQueueUsage: queue.areas.map(({ size, used, messages }) => ({
        queueSize: size,
        queueUsed: used,
        numberOfMessages: messages.length,
      })),
    }
    return { queueStatus }
  })
}

/** Sets how long a closed queue is kept. The new retention time applies from the next time that the queue is closed. */
export function saMsgQueueRetentionTimeSet(queueHandle: SaMsgQueueHandleT, retentionTime: SaTimeT): SaResult {
  return resultOf(async () => {
    checkSa(typeof retentionTime === 'bigint' && retentionTime >= 0n && retentionTime <= SA_TIME_MAX)
    const { session, queue, open } = OPENED_QUEUES.get(queueHandle)
    await session.order({ kind: 'setRetention', queue, open, retention: retentionTime })
    return {}
  })
}

/** Unlinks a queue, which frees its name immediately. A client that has it open can use it until it closes it. */
export function saMsgQueueUnlink(msgHandle: SaMsgHandleT, queueName: SaNameT): SaResult {
  return orderOfMsg(msgHandle, [queueName], { kind: 'unlink', name: queueName })
}

/** Sets the usage in bytes at which each priority area counts as full, and as available again. */
export function saMsgQueueCapacityThresholdsSet(
  queueHandle: SaMsgQueueHandleT,
  thresholds: SaMsgQueueThresholdsT,
): SaResult {
  return resultOf(async () => {
    const { capacityReached: reached, capacityAvailable: available } = thresholds ?? {}
    for (const sizes of [reached, available]) checkSa(sizes?.length === MSG_PRIORITIES && sizes.every(isSaSize))
    const { session, queue, open } = OPENED_QUEUES.get(queueHandle)
    await session.order({ kind: 'setThresholds', queue, open, reached, available })
    return {}
  })
}

/** Returns the usage in bytes at which each priority area counts as full, and as available again. */
export function saMsgQueueCapacityThresholdsGet(
  queueHandle: SaMsgQueueHandleT,
): SaResult<{ thresholds: SaMsgQueueThresholdsT }> {
  return resultOf(() => {
    const opened = OPENED_QUEUES.get(queueHandle)
    const { areas } = opened.session.queueOf(opened)
    const thresholds = {
      capacityReached: areas.map(({ reached }) => reached),
      capacityAvailable: areas.map(({ available }) => available),
    }
    return { thresholds }
  })
}

/** Returns the size of the metadata that the service stores with each message, in bytes. */
export function saMsgMetadataSizeGet(msgHandle: SaMsgHandleT): SaResult<{ metadataSize: SaSizeT }> {
  return resultOf(() => {
    MSG_SERVICE.get(msgHandle)
    return { metadataSize: METADATA_BYTES }
  })
}

/** Returns a limit of the message service. */
export function saMsgLimitGet(msgHandle: SaMsgHandleT, limitId: SaMsgLimitIdT): SaResult<{ limitValue: SaSizeT }> {
  return resultOf(() => {
    const limitValue = LIMITS[limitId]
    checkSa(Number.isInteger(limitId) && limitValue !== undefined)
    MSG_SERVICE.get(msgHandle)
    return { limitValue }
  })
}
