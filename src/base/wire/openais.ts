// Messages of the openais services CLM and EVT, which every node of a 1.4 ring sends during a synchronisation even if
// they are unused (spec: legacy 9.8). In: values to encode; messages without the group header, and the originator's
// byte order. Out: bytes, records. Does not decide when they are sent.

import { readU16, readU32, writeU32 } from './cursor.js'
import { messageId, SERVICE_HEADER_LENGTH, ServiceId, writeServiceHeader } from './service.js'

/** The function number of CLM's node join message. */
const NODE_JOIN = 0
/** The function number of EVT's channel command message. */
const CHANNEL_COMMAND = 1

// nodeJoin:   0 header | 16 node id u32 | 24 address: length u32, 32 family u32, 40 text[64] |
//             104 name: length u32, 112 text[256] | 368 member u32 | 376 boot time u64 | 384 initial view u64 | 392
const JOIN_NODE_ID = SERVICE_HEADER_LENGTH
const JOIN_ADDRESS = 24
const JOIN_FAMILY = 32
const JOIN_ADDRESS_TEXT = 40
const JOIN_NAME = 104
const JOIN_NAME_TEXT = 112
const JOIN_MEMBER = 368
const JOIN_BOOT_TIME = 376
export const CLM_NODE_JOIN_LENGTH = 392
const FAMILY_IPV4 = 1
const FAMILY_IPV6 = 2
/** The operating system's IPv4 family number, as used in ring ids. */
const AF_INET = 2

// The byte layout of an EVT channel command:  0 header | 16 operation u32 | 20 value u32 | 24
const COMMAND_OPERATION = SERVICE_HEADER_LENGTH
export const EVT_COMMAND_LENGTH = 24

/** The EVT operations that each node sends during a synchronisation: `start`, then `done`. */
export const EvtOperation = { start: 7, done: 5 } as const
export type EvtOperationCode = (typeof EvtOperation)[keyof typeof EvtOperation]

/**
 * Writes a CLM node join. `address` has the format used in ring ids (SyncRing), and also serves as the node's name. The
 * boot time is written as 0.
 */
export function writeClmNodeJoin(
  nodeId: number,
  address: Uint8Array,
  buf: Uint8Array,
  off: number,
  little: boolean,
): number {
  buf.fill(0, off, off + CLM_NODE_JOIN_LENGTH)
  writeServiceHeader(buf, off, messageId(ServiceId.clm, NODE_JOIN), CLM_NODE_JOIN_LENGTH, little)
  const ipv4 = readU16(address, 0, little) === AF_INET
  const text = ipv4 ? address.subarray(2, 6).join('.') : ipv6Text(address)
  const { length } = text
  writeU32(buf, off + JOIN_NODE_ID, nodeId, little)
  writeU32(buf, off + JOIN_ADDRESS, length, little)
  writeU32(buf, off + JOIN_FAMILY, ipv4 ? FAMILY_IPV4 : FAMILY_IPV6, little)
  writeU32(buf, off + JOIN_NAME, length, little)
  for (let i = 0; i < length; i++) {
    buf[off + JOIN_ADDRESS_TEXT + i] = text.charCodeAt(i)
    buf[off + JOIN_NAME_TEXT + i] = text.charCodeAt(i)
  }
  writeU32(buf, off + JOIN_MEMBER, 1, little)
  return CLM_NODE_JOIN_LENGTH
}

/** Whether a CLM node join comes from corosync-ts. C daemons send their boot time. */
export function isOwnClmNodeJoin(buf: Uint8Array, off: number, len: number): boolean {
  const at = off + JOIN_BOOT_TIME
  return len >= CLM_NODE_JOIN_LENGTH && buf.subarray(at, at + 8).every(byte => byte === 0)
}

/** Formats an IPv6 address, with the longest run of zeros compressed. */
function ipv6Text(address: Uint8Array): string {
  const text = Array.from({ length: 8 }, (_, i) => readU16(address, 2 + 2 * i, false).toString(16)).join(':')
  let [start, length] = [0, 0]
  for (const run of text.matchAll(/\b0(?::0\b)+/g))
    if (run[0].length > length) [start, length] = [run.index, run[0].length]
  if (length === 0) return text
  return `${text.slice(0, start).replace(/:$/, '')}::${text.slice(start + length).replace(/^:/, '')}`
}

/** Reads the operation of an EVT command, which must have at least EVT_COMMAND_LENGTH bytes. */
export function readEvtOperation(buf: Uint8Array, off: number, little: boolean): number {
  return readU32(buf, off + COMMAND_OPERATION, little)
}

export function writeEvtCommand(operation: EvtOperationCode, buf: Uint8Array, off: number, little: boolean): number {
  buf.fill(0, off, off + EVT_COMMAND_LENGTH)
  writeServiceHeader(buf, off, messageId(ServiceId.evt, CHANNEL_COMMAND), EVT_COMMAND_LENGTH, little)
  writeU32(buf, off + COMMAND_OPERATION, operation, little)
  return EVT_COMMAND_LENGTH
}
