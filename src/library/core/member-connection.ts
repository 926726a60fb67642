// What a group needs of whatever connects this process to its membership: a channel in shared memory to an executive
// inside the program, or a connection to a daemon. Results are codes of the service; they do not reject.

import type { CsErrorCode } from '../../base/cs-errors.js'
import type { Member, MessageEvent, SafeGroupEvent } from './events.js'
import type { SendAnswer } from './open-sends.js'

/** The membership was ended by the other side. Nothing follows. */
export interface ConnectionEnd {
  readonly type: 'end'
  /** `slow`: because events were not taken. */
  readonly reason: 'slow' | Error
}

/** Others got a message of this process, and this member did not: it joined while the message was under way. */
export interface MissedMessage {
  readonly type: 'missed'
  readonly from: Member
}

export type ConnectionEvent = SafeGroupEvent | MissedMessage | ConnectionEnd

/** The event for a message in pieces, once its last one is there. */
export function assembledEvent(nodeId: number, pid: number, data: Uint8Array | 'missed'): MessageEvent | MissedMessage {
  return data === 'missed' ? { type: 'missed', from: { nodeId, pid } } : { type: 'message', nodeId, pid, data }
}

export interface MemberConnection {
  join(name: Uint8Array, pid: number, flags: number): Promise<CsErrorCode>
  leave(name: Uint8Array, pid: number): Promise<CsErrorCode>
  /**
   * Resolves when the ring has accepted the whole message. The bytes must stay as they are until then. `isQuiet`: that
   * may be as late as the next event, which can spare this process a wake-up. `placed` is called if
   * the message leaves at once: then it has its place in the order long before it is delivered.
   */
  mcast(bytes: Uint8Array, isQuiet?: boolean, placed?: () => void): Promise<CsErrorCode>
  /**
   * As `mcast`, but resolves with OK only when every node has the message. With node ids: it was delivered here, and
   * the ring ended before these were known to have it. The answer comes whether or not events are taken.
   */
  mcastSafely(bytes: Uint8Array): Promise<SendAnswer>
  /** Calls `act`. The other side may hear of its requests together. */
  together?(act: () => void): void
  /** The service has let go of the membership; events may remain. */
  readonly ended: boolean
  /** Why the other side has gone, if that is more than a code can say. */
  readonly lostBy?: Error | undefined
  /** The next event, or undefined when there is none at present. */
  next(): ConnectionEvent | undefined
  /** The other side has done something: settles what was performed, and sends what waits. */
  service(): void
  /** No request will be performed any more: each gets `failure`, now and later. Events can still be taken. */
  refuse(failure: CsErrorCode): void
  /** Lets go of the membership, which ends if it has not. */
  close(failure: CsErrorCode): void
}
