// IPC messages for safe delivery, which extend the closed-process-group messages of the C engine (cpg-ipc.ts). C
// clients never request it, and clients never request it from a C daemon, which lacks the key below. Converts between
// values and bytes.

import { copyBytes } from './copy.js'
import { readU32, writeU32 } from './cursor.js'
import { RESPONSE_HEADER_LENGTH, writeResponseHeader } from './service.js'

/** A key in the read-only statistics map. Its presence shows that the daemon supports safe delivery. */
export const CPG_SAFETY_KEY = 'stats.cpg.safe_delivery'

/** A key in the statistics map: the space-separated ids of absent nodes whose process is known to have exited. */
export const EXITED_NODES_KEY = 'stats.srp.exited_nodes'

/** A key in the statistics map: `ID:MS` for each removed node for which the timeouts would still have waited. */
export const TIMEOUTS_LEFT_KEY = 'stats.srp.timeouts_left'

/** A JOIN flag: events are delivered only once every node of the ring has received them. */
export const JOIN_SAFELY = 0x100

/**
 * With JOIN_SAFELY, for replicas that commit when a majority has written to disk. A *record* is delivered as soon as
 * the events before it are, so that the write overlaps the wait for safety. A *receipt* waits until the records before
 * it are safe, but need not be safe itself. Both are known by their first four bytes, little-endian.
 */
export const JOIN_EARLY_RECEIPTS = 0x200

/**
 * With JOIN_EARLY_RECEIPTS: the replica may send and get *direct receipts*. On the fast path, one is sent without the
 * token, so it is unordered, and may be lost or duplicated. Otherwise it is ordered, and arrives as a plain receipt.
 * Daemons before 0.4.0 refuse this flag with INVALID_PARAM.
 */
export const JOIN_DIRECT_RECEIPTS = 0x800
/** The fourth byte of a direct receipt, which is all that distinguishes it from a plain one. */
export const DIRECT_RECEIPT_TYPE = 52
export const DIRECT_RECEIPT_BYTES_MAX = 128

const DIRECT_RECEIPT_PREFIX = 0x024d52 | (DIRECT_RECEIPT_TYPE << 24)
const RECEIPT_PREFIX = 0x29024d52
const RECORD_PREFIX = 0x2c024d52
const CONFIRM_PREFIX = 0x42024d52
const BARRIER_BYTES = 36
const BARRIER_VIEW = 20

/** With JOIN_EARLY_RECEIPTS, a replica's read barrier is delivered only on the node of its sender. */
export function isReadBarrier(buf: Uint8Array, off: number, len: number): boolean {
  if (len !== BARRIER_BYTES || readU32(buf, off, true) !== CONFIRM_PREFIX) return false
  return readU32(buf, off + BARRIER_VIEW, true) === 0
}

/** The mask of the JOIN flags that configure safe delivery. */
export const JOIN_SAFETY_FLAGS = JOIN_SAFELY | JOIN_EARLY_RECEIPTS | JOIN_DIRECT_RECEIPTS

export function isDirectReceipt(buf: Uint8Array, off: number, len: number): boolean {
  return len >= 4 && len <= DIRECT_RECEIPT_BYTES_MAX && readU32(buf, off, true) === DIRECT_RECEIPT_PREFIX
}

/** Writes a direct receipt as a plain one, at the start of `into`. */
export function writePlainReceipt(buf: Uint8Array, off: number, len: number, into: Uint8Array): void {
  copyBytes(buf, off, into, 0, len)
  writeU32(into, 0, RECEIPT_PREFIX, true)
}

export function earlyKindOf(buf: Uint8Array, off: number, len: number): 'record' | 'receipt' | undefined {
  const prefix = len < 4 ? 0 : readU32(buf, off, true)
  if (prefix === RECORD_PREFIX) return 'record'
  return prefix === RECEIPT_PREFIX || prefix === DIRECT_RECEIPT_PREFIX ? 'receipt' : undefined
}

/**
 * A multicast guarantee (cpg-ipc.ts), in addition to the C library's four: the sender is notified when every node has
 * the message. For a fragmented message, only the last fragment's guarantee counts.
 */
export const ANSWERED_GUARANTEE = 0x100

/** The ids of the safe delivery events. */
export const CpgSafetyEvent = {
  /**
   * Other nodes may lack the following events, up to the next ring. Lists the nodes that move to that ring together
   * with this one.
   */
  uncertain: 0x100,
  /** Follows `uncertain`: from here on, earlier messages may be missing. */
  torn: 0x101,
  /**
   * Acknowledges the oldest unacknowledged messages: every node has them. Lists the nodes for which that is unknown
   * because the ring changed first.
   */
  answered: 0x102,
} as const

const OK = 1
// The byte layout of a safe delivery event, after its header:
//   24 number of messages u32 | 28 number of nodes u32 | 32 node ids u32
const MESSAGES = RESPONSE_HEADER_LENGTH
const COUNT = MESSAGES + 4
const NODES = COUNT + 4

export interface SafetyEvent {
  /** For `answered`: the number of messages acknowledged. */
  readonly messages: number
  readonly nodes: readonly number[]
}

/** Encodes a safe delivery event. */
export function safetyEvent(id: number, { messages, nodes }: SafetyEvent): Uint8Array {
  const length = NODES + nodes.length * 4
  const buf = new Uint8Array(length)
  writeResponseHeader(buf, 0, id, length, OK, true)
  writeU32(buf, MESSAGES, messages, true)
  writeU32(buf, COUNT, nodes.length, true)
  nodes.forEach((node, i) => {
    writeU32(buf, NODES + i * 4, node, true)
  })
  return buf
}

/** Decodes a safe delivery event; undefined if it is malformed. */
export function readSafetyEvent(buf: Uint8Array, off: number, len: number): SafetyEvent | undefined {
  if (len < NODES) return undefined
  const count = readU32(buf, off + COUNT, true)
  if (NODES + count * 4 > len) return undefined
  const nodes = Array.from({ length: count }, (_, i) => readU32(buf, off + NODES + i * 4, true))
  return { messages: readU32(buf, off + MESSAGES, true), nodes }
}
