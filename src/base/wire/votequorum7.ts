// The cluster messages of the vote quorum service of 1.4, which carry version number 7 (spec: legacy 9.5). In: messages
// without the group header, the originator's byte order, and values to encode. Out: records and bytes. Does not decide
// quorum. A node reports only its own state, so its messages omit its id.

import { readU16, readU32, writeU32 } from './cursor.js'
import { messageId, SERVICE_HEADER_LENGTH, ServiceId, writeServiceHeader } from './service.js'

/** The function numbers of the messages that this engine sends. Number 2, which it only reads, kills a node. */
const VotesFunction = { nodeInfo: 0, reconfigure: 1 } as const

const MAJOR_VERSION = 7

/** Bits of a node's state. */
export const VotesFlag = { BEEN_DOWN: 1, SEES_DISALLOWED: 8, HAS_STATE: 16, US: 128 } as const

/**
 * The parameters that a reconfigure can change. `LEAVING`: the node is about to leave, and its votes are no longer
 * expected.
 */
export const VotesParam = { EXPECTED_VOTES: 1, NODE_VOTES: 2, LEAVING: 3 } as const

// nodeInfo:      0 header | 16 first u32 | 20 votes u32 | 24 expected u32 | 28 version u32[3] |
//                40 configuration version u32, never set | 44 flags u32 | 48
const INFO_FIRST = SERVICE_HEADER_LENGTH
const INFO_VOTES = 20
const INFO_EXPECTED = 24
const INFO_MAJOR = 28
const INFO_FLAGS = 44
export const VOTES_INFO_LENGTH = 48

// The byte layout of a reconfigure message:
//   0 header | 16 param u8 | 17 pad | 20 node id u32 | 24 value u32 | 28 pad | 32
const CONF_PARAM = SERVICE_HEADER_LENGTH
const CONF_NODE_ID = 20
const CONF_VALUE = 24
export const VOTES_RECONFIGURE_LENGTH = 32

// The byte layout of a killNode message:
//   0 header | 16 reason u16 | 18 pad | 20 node id u32 | 24
const KILL_REASON = SERVICE_HEADER_LENGTH
const KILL_NODE_ID = 20
export const VOTES_KILL_LENGTH = 24

export interface VotesInfo {
  /** The sender has not been in a ring with others yet. */
  readonly first: boolean
  readonly votes: number
  readonly expected: number
  readonly flags: number
}

export interface VotesReconfigure {
  readonly param: number
  readonly nodeId: number
  readonly value: number
}

export interface VotesKill {
  readonly reason: number
  readonly nodeId: number
}

/** Reads a node info message, which must have at least VOTES_INFO_LENGTH bytes. */
export function readVotesInfo(buf: Uint8Array, off: number, little: boolean): VotesInfo {
  return {
    first: readU32(buf, off + INFO_FIRST, little) !== 0,
    votes: readU32(buf, off + INFO_VOTES, little),
    expected: readU32(buf, off + INFO_EXPECTED, little),
    flags: readU32(buf, off + INFO_FLAGS, little),
  }
}

export function writeVotesInfo(info: VotesInfo, buf: Uint8Array, off: number, little: boolean): number {
  begin(VotesFunction.nodeInfo, VOTES_INFO_LENGTH, buf, off, little)
  writeU32(buf, off + INFO_FIRST, info.first ? 1 : 0, little)
  writeU32(buf, off + INFO_VOTES, info.votes, little)
  writeU32(buf, off + INFO_EXPECTED, info.expected, little)
  writeU32(buf, off + INFO_MAJOR, MAJOR_VERSION, little)
  writeU32(buf, off + INFO_FLAGS, info.flags, little)
  return VOTES_INFO_LENGTH
}

/** Reads a reconfigure message, which must have at least VOTES_RECONFIGURE_LENGTH bytes. */
export function readVotesReconfigure(buf: Uint8Array, off: number, little: boolean): VotesReconfigure {
  return {
    param: buf[off + CONF_PARAM]!,
    nodeId: readU32(buf, off + CONF_NODE_ID, little),
    value: readU32(buf, off + CONF_VALUE, little),
  }
}

export function writeVotesReconfigure(
  message: VotesReconfigure,
  buf: Uint8Array,
  off: number,
  little: boolean,
): number {
  begin(VotesFunction.reconfigure, VOTES_RECONFIGURE_LENGTH, buf, off, little)
  buf[off + CONF_PARAM] = message.param
  writeU32(buf, off + CONF_NODE_ID, message.nodeId, little)
  writeU32(buf, off + CONF_VALUE, message.value, little)
  return VOTES_RECONFIGURE_LENGTH
}

/** Reads a kill message, which must have at least VOTES_KILL_LENGTH bytes. */
export function readVotesKill(buf: Uint8Array, off: number, little: boolean): VotesKill {
  return { reason: readU16(buf, off + KILL_REASON, little), nodeId: readU32(buf, off + KILL_NODE_ID, little) }
}

function begin(fn: number, length: number, buf: Uint8Array, off: number, little: boolean): void {
  buf.fill(0, off, off + length)
  writeServiceHeader(buf, off, messageId(ServiceId.votequorum, fn), length, little)
}
