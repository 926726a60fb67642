// The interface of the closed process group service: the requests and events of a local client, which is an IPC
// connection or the embedded library. Group names are 0 to 128 bytes long.

import type { CsErrorCode } from '../../../base/cs-errors.js'
import type { RingIdentity } from '../../totem/types.js'

/** Longest group name, in bytes (spec: services 2.1). */
export const CPG_MAX_NAME_LENGTH = 128
/**
 * The maximum group size while the ring includes a C engine node. The C engine stores the members that join or leave
 * together in an array of this size, and would overflow it.
 */
export const CPG_MEMBERS_MAX = 128
/** Largest message that travels as one piece; larger ones are sent as partial messages (spec: services 2.10). */
export const CPG_MAX_ATOMIC_LENGTH = 1047552
/**
 * The largest deliverable message. With its header, the event is 1 MiB, the most that libcpg clients accept. Libraries
 * fragment larger messages, except with libcpg's zero copy; C daemons then return OK and lose the message.
 */
export const CPG_MAX_DELIVERY_LENGTH = 1048392

export const CpgReason = { UNDEFINED: 0, JOIN: 1, LEAVE: 2, NODEDOWN: 3, NODEUP: 4, PROCDOWN: 5 } as const
export type CpgReasonCode = (typeof CpgReason)[keyof typeof CpgReason]

/** The position of a fragment within a partial message. */
export const CpgPartial = { FIRST: 1, CONTINUED: 2, LAST: 3 } as const
export type CpgPartialType = (typeof CpgPartial)[keyof typeof CpgPartial]

/** JOIN flag: deliver the current totem configuration after the first membership event. */
export const CPG_DELIVER_INITIAL_TOTEM_CONF = 0x01

export interface CpgAddress {
  readonly nodeId: number
  readonly pid: number
  readonly reason: CpgReasonCode
}

export interface CpgMembershipChange {
  readonly group: Uint8Array
  /** The current members, sorted by node id and then pid. Their `reason` is 0. */
  readonly members: readonly CpgAddress[]
  readonly left: readonly CpgAddress[]
  readonly joined: readonly CpgAddress[]
}

/** Receives a client's group events, in the same order on all members. Buffers are valid only during the call. */
export interface CpgListener {
  deliver(nodeId: number, pid: number, buf: Uint8Array, off: number, len: number): void
  /**
   * Delivers one fragment of a message larger than CPG_MAX_ATOMIC_LENGTH. `total` is the length of the whole message.
   */
  deliverPartial(
    nodeId: number,
    pid: number,
    type: CpgPartialType,
    total: number,
    buf: Uint8Array,
    off: number,
    len: number,
  ): void
  membershipChanged(change: CpgMembershipChange): void
  ringChanged(ring: RingIdentity, members: readonly number[]): void
  /**
   * Called with safe delivery when the ring is lost: other nodes may lack the events delivered from now until the next
   * ring. `nodes` is the transitional membership.
   */
  uncertain?(nodes: readonly number[]): void
  /**
   * Called with safe delivery, after `uncertain`: from now until the next ring, messages may be missing between those
   * that are delivered.
   */
  torn?(): void
  /**
   * Acknowledges the oldest `messages` multicasts that were sent with `answered`. Every node has them, except possibly
   * the `unknown` nodes, which left the ring first, or joined it while a long message was being sent.
   */
  sendsAnswered?(messages: number, unknown: readonly number[]): void
}

/** One local process's handle on at most one group. */
export interface CpgConnection {
  /**
   * Enables safe delivery from the next join: events are delivered once every node has them. See JOIN_EARLY_RECEIPTS
   * and JOIN_DIRECT_RECEIPTS.
   */
  deliverSafely(hasEarlyReceipts?: boolean, hasDirectReceipts?: boolean): void
  join(group: Uint8Array, pid: number, flags: number): CsErrorCode
  /** With `onlyOwn`, it returns NOT_EXIST unless the group and the pid are this connection's. */
  leave(group: Uint8Array, pid: number, onlyOwn?: boolean): CsErrorCode
  /**
   * Multicasts a message. Returns TRY_AGAIN while the send queue is full or a synchronisation is running. With
   * `answered`, the listener is notified once every node has the message.
   */
  mcast(buf: Uint8Array, off: number, len: number, answered?: boolean): CsErrorCode
  /** Multicasts one fragment. `answered` applies to the whole message and is sent with its last fragment. */
  mcastPartial(
    type: CpgPartialType,
    total: number,
    buf: Uint8Array,
    off: number,
    len: number,
    answered?: boolean,
  ): CsErrorCode
  /** Returns the group's members, sorted by node id and pid. */
  membership(): readonly CpgAddress[]
  /** Closes the connection. The process leaves its group with reason PROCDOWN. */
  close(): void
}
