// The interface between a group and its node: a mailbox in shared memory for an embedded node, or an IPC connection to
// a daemon. Requests resolve with result codes, and never reject.

import type { CsErrorCode } from '../../base/cs-errors.js'
import type { Member, MessageEvent, SafeGroupEvent } from './events.js'
import type { SendAnswer } from './open-sends.js'

/** The node has closed the membership. This is the last event. */
export interface ConnectionEnd {
  readonly type: 'end'
  /** `slow`: too many events were unread. */
  readonly reason: 'slow' | Error
}

/** This member missed a message, because it joined while the message was in flight. */
export interface MissedMessage {
  readonly type: 'missed'
  readonly from: Member
}

export type ConnectionEvent = SafeGroupEvent | MissedMessage | ConnectionEnd

/** The event for a fragmented message, after its last fragment. */
export function assembledEvent(nodeId: number, pid: number, data: Uint8Array | 'missed'): MessageEvent | MissedMessage {
  return data === 'missed' ? { type: 'missed', from: { nodeId, pid } } : { type: 'message', nodeId, pid, data }
}

export interface MemberConnection {
  join(name: Uint8Array, pid: number, flags: number): Promise<CsErrorCode>
  leave(name: Uint8Array, pid: number): Promise<CsErrorCode>
  /**
   * Resolves when the ring has accepted the whole message. The bytes must not change until then. With `isQuiet`, the
   * promise may resolve as late as the next event, which saves a wake-up. `placed` is called if the message is sent at
   * once, and therefore has its position in the order long before it is delivered.
   */
  mcast(bytes: Uint8Array, isQuiet?: boolean, placed?: () => void): Promise<CsErrorCode>
  /**
   * Like `mcast`, but resolves with OK only when every node has the message. A list of node ids means that the message
   * was delivered locally, but the ring broke before those nodes confirmed it. Resolves even if no events are read.
   */
  mcastSafely(bytes: Uint8Array): Promise<SendAnswer>
  /** Calls `act`, and may pass its requests to the node as one batch. */
  together?(act: () => void): void
  /**
   * True if the membership continues after a restart of the daemon. Requests may then reject: with ConnectionLostError
   * if they were in flight, and with ConnectionError if the daemon has not returned in time.
   */
  readonly rejoins?: boolean
  /** After a join with JOIN_DIRECT_RECEIPTS: true if the node has accepted that flag. */
  readonly hasDirectReceipts?: boolean
  /**
   * The next `count` direct receipts need not wake this thread, and may wait for a later event. Call `next` afterwards,
   * because receipts may have arrived under the previous count.
   */
  deferReceipts?(count: number): void
  /** True once the node has released the membership. Unread events may remain. */
  readonly ended: boolean
  /** Why the connection was lost, if a result code is not specific enough. */
  readonly lostBy?: Error | undefined
  /** The next event, or undefined when there is none at present. */
  next(): ConnectionEvent | undefined
  /** Resolves completed requests, and sends queued ones. */
  service(): void
  /** Fails all pending and future requests with `failure`. Events can still be read. */
  refuse(failure: CsErrorCode): void
  /** Closes the connection, which also leaves the group. */
  close(failure: CsErrorCode): void
}
