// The calls that send and receive messages, under the names of saMsg.h (spec: ais 6.5). In: calls. Out: results, and
// delivery callbacks. flow.ts decides the delivery order.

import {
  SA_AIS_ERR_TIMEOUT,
  SA_AIS_ERR_TOO_BIG,
  SA_AIS_OK,
  SA_TIME_MAX,
  type SaAisErrorT,
  type SaInvocationT,
  type SaNameT,
  type SaSizeT,
  type SaTimeT,
} from '../common/ais.js'
import {
  checkSaFlags,
  checkSaName,
  codeOf,
  dataOf,
  registered,
  resultOf,
  resultWith,
  waitMsOf,
} from '../common/session.js'
import { ANY_ROOM, MSG_LIMITS, MSG_PRIORITIES, type MsgBody, type MsgContent, type MsgMessage } from './commands.js'
import { checkSa, isSaSize, MSG_SERVICE, type SaResult, saTimeOf } from './common.js'
import { type MsgSession, msgCodeOf, OPENED_QUEUES } from './session.js'
import {
  SA_MSG_MESSAGE_DELIVERED_ACK,
  type SaMsgAckFlagsT,
  type SaMsgHandleT,
  type SaMsgMessageT,
  type SaMsgQueueHandleT,
  type SaMsgSenderIdT,
} from './types.js'

const NODE_SHIFT = 32n
const SLOT_MASK = 0xffffffffn
const U32_LIMIT = 2 ** 32

function contentOf(message: SaMsgMessageT, limit: number): MsgContent {
  checkSa(message?.data instanceof Uint8Array)
  const { type, version, priority } = message
  const data = dataOf(message.data, message.size)
  const senderName = message.senderName ?? undefined
  checkSa(isSaSize(priority) && priority < MSG_PRIORITIES)
  checkSa([type, version].every(value => isSaSize(value) && value < U32_LIMIT))
  if (senderName !== undefined) checkSaName(senderName)
  // The state machine checks the size too, but this avoids sending an oversized message to all nodes.
  checkSa(data.length <= limit, SA_AIS_ERR_TOO_BIG)
  // Copy the data, because it may be sent later and the caller may reuse its buffer.
  return { type, version, priority, senderName, data: data.slice() }
}

function messageOf({ type, version, priority, senderName, data }: MsgMessage): SaMsgMessageT {
  const message = { type, version, size: data.length, priority, data: data.slice() }
  return senderName === undefined ? message : { ...message, senderName }
}

function sendBody(destination: SaNameT, message: SaMsgMessageT, replyRoom?: number): MsgBody {
  checkSaName(destination)
  return { kind: 'send', destination, content: contentOf(message, MSG_LIMITS.message), replyRoom }
}

function replyBody(message: SaMsgMessageT, senderId: SaMsgSenderIdT): MsgBody {
  checkSa(typeof senderId === 'bigint' && senderId > 0n && senderId >> NODE_SHIFT <= SLOT_MASK)
  const [senderNode, slot] = [Number(senderId >> NODE_SHIFT), Number(senderId & SLOT_MASK)]
  return { kind: 'reply', senderNode, slot, content: contentOf(message, MSG_LIMITS.reply) }
}

/** Sends without waiting, and reports the result by callback if `ackFlags` requests it. */
function sendLater(session: MsgSession, invocation: SaInvocationT, ackFlags: SaMsgAckFlagsT, body: MsgBody): void {
  const isTold = ackFlags === SA_MSG_MESSAGE_DELIVERED_ACK
  const tell = isTold ? registered(session.callbacks.saMsgMessageDeliveredCallback) : undefined
  const told = (rc: SaAisErrorT) => {
    if (tell !== undefined) session.later(() => tell(invocation, rc))
  }
  session.background(session.ask(body)).then(
    answer => told(msgCodeOf(answer)),
    error => told(codeOf(error)),
  )
}

/**
 * Sends a message to a queue or queue group. Resolves when the message is in the queue, or has been handed to a waiting
 * client. After `SA_AIS_ERR_TIMEOUT`, it may have been sent.
 */
export function saMsgMessageSend(
  msgHandle: SaMsgHandleT,
  destination: SaNameT,
  message: SaMsgMessageT,
  timeout: SaTimeT = SA_TIME_MAX,
): SaResult {
  return resultOf(async () => {
    const body = sendBody(destination, message)
    const waitMs = waitMsOf(timeout)
    await MSG_SERVICE.get(msgHandle).order(body, waitMs)
    return {}
  })
}

/** Sends a message without waiting. The result is reported by callback, and only with SA_MSG_MESSAGE_DELIVERED_ACK. */
export function saMsgMessageSendAsync(
  msgHandle: SaMsgHandleT,
  invocation: SaInvocationT,
  destination: SaNameT,
  message: SaMsgMessageT,
  ackFlags: SaMsgAckFlagsT,
): SaResult {
  return resultOf(() => {
    checkSaFlags(ackFlags, SA_MSG_MESSAGE_DELIVERED_ACK)
    const body = sendBody(destination, message)
    sendLater(MSG_SERVICE.get(msgHandle), invocation, ackFlags, body)
    return {}
  })
}

/**
 * Receives the next message. A `timeout` of 0 does not wait. A message larger than `bufferSize` stays in the queue, and
 * the result is NO_SPACE with its size.
 */
export function saMsgMessageGet(
  queueHandle: SaMsgQueueHandleT,
  timeout: SaTimeT = SA_TIME_MAX,
  bufferSize: SaSizeT = ANY_ROOM,
): SaResult<{ message: SaMsgMessageT; sendTime: SaTimeT; senderId: SaMsgSenderIdT; size: SaSizeT }> {
  return resultWith(async () => {
    checkSa(isSaSize(bufferSize))
    const mayWait = timeout !== 0n
    const waitMs = mayWait ? waitMsOf(timeout) : undefined
    const { session, queue, open } = OPENED_QUEUES.get(queueHandle)
    const answer = await session.ask({ kind: 'get', queue, open, room: bufferSize, mayWait }, waitMs)
    const { message, size } = answer
    if (message === undefined) return { rc: msgCodeOf(answer), ...(size > 0 ? { size } : {}) }
    const { slot, senderNode, sendTime } = message
    const senderId = slot === 0 ? 0n : (BigInt(senderNode) << NODE_SHIFT) | BigInt(slot)
    const result = { rc: SA_AIS_OK, message: messageOf(message), sendTime: saTimeOf(sendTime), senderId } as const
    return session.client === undefined
      ? result
      : { ...result, receipt: session.addReceipt(answer.number, message.data.length) }
  })
}

/** Exists for code ported from C. There is nothing to free. */
export function saMsgMessageDataFree(msgHandle: SaMsgHandleT, data: Uint8Array): SaResult {
  return resultOf(() => {
    checkSa(data instanceof Uint8Array)
    MSG_SERVICE.get(msgHandle)
    return {}
  })
}

/** Makes all calls that are waiting for a message from the queue fail with INTERRUPT. */
export function saMsgMessageCancel(queueHandle: SaMsgQueueHandleT): SaResult {
  return resultOf(async () => {
    const { session, queue, open } = OPENED_QUEUES.get(queueHandle)
    await session.order({ kind: 'cancel', queue, open })
    return {}
  })
}

/** Sends a message and waits for the reply. If that is larger than `bufferSize`: NO_SPACE, with its size. */
export function saMsgMessageSendReceive(
  msgHandle: SaMsgHandleT,
  destination: SaNameT,
  sendMessage: SaMsgMessageT,
  timeout: SaTimeT = SA_TIME_MAX,
  bufferSize: SaSizeT = MSG_LIMITS.reply,
): SaResult<{ receiveMessage: SaMsgMessageT; replySendTime: SaTimeT; size: SaSizeT }> {
  return resultWith(async () => {
    checkSa(isSaSize(bufferSize))
    const body = sendBody(destination, sendMessage, bufferSize)
    const waitMs = waitMsOf(timeout)
    const answer = await MSG_SERVICE.get(msgHandle).ask(body, waitMs)
    const { state, message, size } = answer
    // The message was sent, but the cluster dropped the wait for its reply while this node was partitioned.
    if (state === 'lost') return { rc: SA_AIS_ERR_TIMEOUT }
    if (message === undefined) return { rc: msgCodeOf(answer), ...(size > 0 ? { size } : {}) }
    return { rc: SA_AIS_OK, receiveMessage: messageOf(message), replySendTime: saTimeOf(message.sendTime) }
  })
}

/** Replies to a message. `senderId` is the id that `saMsgMessageGet` returned with it. */
export function saMsgMessageReply(
  msgHandle: SaMsgHandleT,
  replyMessage: SaMsgMessageT,
  senderId: SaMsgSenderIdT,
  timeout: SaTimeT = SA_TIME_MAX,
): SaResult {
  return resultOf(async () => {
    const body = replyBody(replyMessage, senderId)
    const waitMs = waitMsOf(timeout)
    await MSG_SERVICE.get(msgHandle).order(body, waitMs)
    return {}
  })
}

/** Like `saMsgMessageReply`, but does not wait. The result is reported as for `saMsgMessageSendAsync`. */
export function saMsgMessageReplyAsync(
  msgHandle: SaMsgHandleT,
  invocation: SaInvocationT,
  replyMessage: SaMsgMessageT,
  senderId: SaMsgSenderIdT,
  ackFlags: SaMsgAckFlagsT,
): SaResult {
  return resultOf(() => {
    checkSaFlags(ackFlags, SA_MSG_MESSAGE_DELIVERED_ACK)
    const body = replyBody(replyMessage, senderId)
    sendLater(MSG_SERVICE.get(msgHandle), invocation, ackFlags, body)
    return {}
  })
}
