// The memory between a member of a group (the user's thread) and the executive that runs the ring: a page of control
// words, a ring of requests, a ring of events. Both sides read the layout off this file; nothing here acts.
//
//   0      control words (below)
//   128    nodes that may lack messages (DOUBTFUL)
//   1664   request ring   user -> executive    JOIN, LEAVE, MCAST, PARTIAL
//   ...    event ring     executive -> user    DELIVER, PARTIAL_*, MEMBERSHIP, RING, DISCONNECTED
//
// Each request is performed once, in order; COMPLETED counts them. When one fails, FAILED holds its code and the
// executive waits until the user's side has set it back to zero. Answers to safe sends work the same way, so that they
// come even while events are not read: ANSWERED counts them, DOUBTFUL has those that some nodes may lack.
//
// The rings start small. When one is full, the user's side allocates a larger memory of the same layout and hands it
// over. Each writer moves to its new ring, and each reader follows when it has emptied the old one. The control words
// stay in the first memory.

import { PROCESSOR_COUNT_MAX } from '../../base/wire/generation.js'
import type { CpgAddress, CpgReasonCode } from '../../engine/services/cpg/types.js'
import { clearRing, MAX_RING_BYTES, ringBytes } from '../ipc/ring-buffer.js'

export type SharedMemory = ArrayBuffer | SharedArrayBuffer

const CONTROL_BYTES = 128
export const MAILBOX_WORDS = CONTROL_BYTES / 4
const NODES_BYTES = PROCESSOR_COUNT_MAX * 4

export const MailboxWord = {
  /** The number of requests that the executive has performed, modulo 2^32. */
  COMPLETED: 0,
  /**
   * The result code of the last failed request; reset to 0 once the user's thread has seen it. Set before COMPLETED
   * counts the request.
   */
  FAILED: 1,
  /** Identifies the failed request: the value of COMPLETED before it. */
  FAILED_AT: 5,
  /** Set by the user's thread when the request ring is full, to be woken when there is space. */
  REQUEST_SPACE_WANTED: 2,
  /** Set by the executive when the event ring was full. */
  EVENT_SPACE_WANTED: 3,
  /** The user's side is done with the mailbox; the executive closes the connection. */
  ABANDONED: 4,
  /** The membership is over and its connection closed; events may remain. */
  ENDED: 6,
  /** The executive will not touch the mailbox again: its memory can serve another member. */
  RELEASED: 7,
  /**
   * The number of messages sent with the ANSWERED flag whose outcome is known, modulo 2^32. The outcome is either that
   * every node has the message, or that some nodes may lack it (see DOUBTFUL).
   */
  ANSWERED: 8,
  /**
   * The number of acknowledged messages that some nodes may lack; reset to 0 once the user's thread has seen it. Set
   * before ANSWERED counts them. No further messages are acknowledged while it is set.
   */
  DOUBTFUL: 9,
  /** Identifies the messages in doubt: the value of ANSWERED before them. */
  DOUBTFUL_AT: 10,
  /** The number of nodes that may lack the messages in doubt. */
  DOUBTFUL_NODES: 11,
  /**
   * The value of COMPLETED after the last message with the HASTY flag that was sent immediately. Set before COMPLETED
   * counts that message.
   */
  LEAVING: 12,
  /**
   * Set by the executive when it queues this mailbox's id for the user's thread (mailbox-bell.ts). Cleared by that
   * thread.
   */
  CHANGED: 13,
  /** Set by the user's thread when it queues this mailbox's id for the executive. Cleared by the executive. */
  REQUESTED: 14,
  /** How often the executive has moved to a larger event ring. */
  MOVES: 15,
  /** The id of the mailbox in the queues of changed mailboxes. Set before the mailbox is passed to the executive. */
  ID: 16,
  /**
   * The size to which the ring buffers may grow, or 0 if they do not grow. Set before the mailbox is passed to the
   * executive.
   */
  LARGEST_RING: 17,
  /**
   * How many direct receipts the executive may add without a wake-up. The user's thread sets it before it looks for
   * events, and the executive counts it down after it has written one, so one of them sees the change of the other.
   */
  QUIET_RECEIPTS: 18,
} as const

/** A flag in field `a` of MCAST and PARTIAL requests: notify the sender when every node has the message. */
export const ANSWERED = 0x100

/**
 * An alternative to ANSWERED: the sender is notified if the message is sent immediately, which fixes its position in
 * the total order.
 */
export const HASTY = 0x200

/** A flag: do not wake the sender when the ring accepts the message. It finds out with the next event. */
export const QUIET = 1

/** The kinds of request. Each has three numbers (a, b, c) and a byte payload. */
export const RequestKind = {
  /** a: pid, b: flags, JOIN_SAFELY among them; bytes: group name. */
  JOIN: 1,
  /** a: pid; bytes: group name. */
  LEAVE: 2,
  /** a: 0, ANSWERED or HASTY; b: 0 or QUIET; bytes: the message. */
  MCAST: 3,
  /** a: the fragment's position (CpgPartial), optionally with ANSWERED; b: the total length; bytes: the fragment. */
  PARTIAL: 4,
} as const

/** The kinds of event. Each has three numbers (a, b, c) and a byte payload. */
export const EventKind = {
  /** a: node id, b: pid; bytes: the message. */
  DELIVER: 1,
  /** a: node id, b: pid, c: length of the whole message; bytes: a piece of it. */
  PARTIAL_FIRST: 2,
  PARTIAL_CONTINUED: 3,
  PARTIAL_LAST: 4,
  /** a, b, c: how many members, left, joined; bytes: 12 per entry, node id, pid, reason. */
  MEMBERSHIP: 5,
  /** a: the ring's node id, b and c: low and high half of its sequence number; bytes: 4 per member. */
  RING: 6,
  /** The executive disconnected the member because it did not read its events. Always the last event. */
  DISCONNECTED: 7,
  /**
   * Safe delivery: other nodes may lack the following events, up to the next RING; bytes: 4 per node that moves to that
   * ring with this one.
   */
  UNCERTAIN: 8,
  /**
   * Safe delivery, after an UNCERTAIN event: messages that precede the following events in the total order may be
   * missing.
   */
  TORN: 9,
} as const

/** Longest request or event; the service's own limit on messages is below it. */
export const MAX_RECORD_BYTES = 2 << 20

/**
 * The maximum size of a mailbox's ring buffer. A message fragment takes up to a quarter of it, and four fragments of
 * ordinary size keep both threads busy.
 */
export const MAILBOX_RING_BYTES_MAX = 1 << 20
/** The minimum size of a mailbox's ring buffer, which is enough for a group with a few short messages in flight. */
export const MAILBOX_RING_BYTES_MIN = 4 << 10

export interface MailboxLayout {
  /** The offset of an array of PROCESSOR_COUNT_MAX node ids. */
  readonly doubtfulNodes: number
  readonly requestRing: number
  readonly eventRing: number
  readonly ringDataBytes: number
  readonly totalBytes: number
}

export function mailboxLayout(ringDataBytes: number): MailboxLayout {
  const doubtfulNodes = CONTROL_BYTES
  const requestRing = doubtfulNodes + NODES_BYTES
  const eventRing = requestRing + ringBytes(ringDataBytes)
  return { doubtfulNodes, requestRing, eventRing, ringDataBytes, totalBytes: eventRing + ringBytes(ringDataBytes) }
}

/** Derives the layout of a mailbox that the other thread allocated from the size of its memory. */
export function mailboxLayoutOf(memory: SharedMemory): MailboxLayout {
  for (let size = 1024; size <= MAX_RING_BYTES; size *= 2) {
    const layout = mailboxLayout(size)
    if (layout.totalBytes === memory.byteLength) return layout
  }
  throw new RangeError(`invalid mailbox size: ${memory.byteLength} bytes`)
}

/** Resets a used mailbox, so that another member can reuse its memory. */
export function clearMailbox(memory: SharedMemory): void {
  const { requestRing, eventRing } = mailboxLayoutOf(memory)
  new Uint8Array(memory, 0, requestRing).fill(0)
  clearRing(memory, requestRing)
  clearRing(memory, eventRing)
}

const ADDRESS_BYTES = 12

export function encodeAddresses(
  members: readonly CpgAddress[],
  left: readonly CpgAddress[],
  joined: readonly CpgAddress[],
): Uint8Array {
  const bytes = new Uint8Array((members.length + left.length + joined.length) * ADDRESS_BYTES)
  const view = new DataView(bytes.buffer)
  let at = 0
  for (const list of [members, left, joined]) {
    for (const address of list) {
      view.setUint32(at, address.nodeId, true)
      view.setUint32(at + 4, address.pid, true)
      view.setUint32(at + 8, address.reason, true)
      at += ADDRESS_BYTES
    }
  }
  return bytes
}

export function decodeAddresses(buf: Uint8Array, off: number, index: number, count: number): CpgAddress[] {
  const view = new DataView(buf.buffer, buf.byteOffset)
  const addresses: CpgAddress[] = []
  for (let i = 0; i < count; i++) {
    const at = off + (index + i) * ADDRESS_BYTES
    addresses.push({
      nodeId: view.getUint32(at, true),
      pid: view.getUint32(at + 4, true),
      reason: view.getUint32(at + 8, true) as CpgReasonCode,
    })
  }
  return addresses
}

export function encodeNodeIds(nodeIds: readonly number[]): Uint8Array {
  const bytes = new Uint8Array(nodeIds.length * 4)
  const view = new DataView(bytes.buffer)
  nodeIds.forEach((nodeId, i) => {
    view.setUint32(i * 4, nodeId, true)
  })
  return bytes
}

export function decodeNodeIds(buf: Uint8Array, off: number, len: number): number[] {
  const view = new DataView(buf.buffer, buf.byteOffset)
  const nodeIds: number[] = []
  for (let at = 0; at + 4 <= len; at += 4) nodeIds.push(view.getUint32(off + at, true))
  return nodeIds
}
