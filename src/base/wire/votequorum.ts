// The cluster messages of the vote quorum service, service 5 (spec: services 4.2). In: messages without the group
// header, the originator's byte order, and values to encode. Out: records and bytes. Does not decide quorum. Padding
// and the bytes after a name's terminator are written as zeros and ignored on receipt.

import { readU32, writeU32 } from './cursor.js'
import { messageId, SERVICE_HEADER_LENGTH, ServiceId, writeServiceHeader } from './service.js'

/** Function numbers of the cluster messages. */
export const VotequorumFunction = {
  nodeInfo: 0,
  reconfigure: 1,
  qdeviceReg: 2,
  qdeviceReconfigure: 3,
  extraInfo: 4,
} as const

/** The flag bits of a node's state, as sent to other nodes. */
export const NodeFlag = {
  QUORATE: 1,
  LEAVING: 2,
  WFA_STATUS: 4,
  FIRST: 8,
  QDEVICE_REGISTERED: 16,
  QDEVICE_ALIVE: 32,
  QDEVICE_CAST_VOTE: 64,
  QDEVICE_MASTER_WINS: 128,
  QDEVICE_EXTRA_INFO: 256,
} as const

/** The parameters that a RECONFIGURE message can change. */
export const ReconfigureParam = { EXPECTED_VOTES: 1, NODE_VOTES: 2, CANCEL_WAIT_FOR_ALL: 3 } as const

/** Node id of the quorum device's own record. */
export const QDEVICE_NODE_ID = 0
/** The size of a quorum device name field in bytes, including the NUL terminator. */
export const QDEVICE_NAME_FIELD = 255
/** The maximum size of the extra information that a quorum device publishes for its node. */
export const EXTRA_INFO_BYTES_MAX = 4096

// The byte layout of a nodeInfo message:
//   0 header | 16 nodeid u32 | 20 votes u32 | 24 expected u32 | 28 flags u32 | 32
const INFO_NODE_ID = SERVICE_HEADER_LENGTH
const INFO_VOTES = 20
const INFO_EXPECTED = 24
const INFO_FLAGS = 28
export const VOTEQUORUM_NODE_INFO_LENGTH = 32

// The byte layout of a reconfigure message:
//   0 header | 16 nodeid u32 | 20 value u32 | 24 param u8 | 25 pad | 32
const CONF_NODE_ID = SERVICE_HEADER_LENGTH
const CONF_VALUE = 20
const CONF_PARAM = 24
export const VOTEQUORUM_RECONFIGURE_LENGTH = 32

// The byte layout of a quorum device registration (qdeviceReg):
//   0 header | 16 operation u32 | 20 name[255] | 275 pad | 280
const REG_OPERATION = SERVICE_HEADER_LENGTH
const REG_NAME = 20
export const VOTEQUORUM_QDEVICE_REG_LENGTH = 280

// The byte layout of a quorum device rename (qdeviceReconfigure):
//   0 header | 16 old name[255] | 271 new name[255] | 526 pad | 528
const RENAME_OLD = SERVICE_HEADER_LENGTH
const RENAME_NEW = RENAME_OLD + QDEVICE_NAME_FIELD
export const VOTEQUORUM_QDEVICE_RECONFIGURE_LENGTH = 528

// The byte layout of an extraInfo message, which describes its sender:
//   0 header | 16 nodeid u32 | 20 size u32 | 24 data[size]
const EXTRA_NODE_ID = SERVICE_HEADER_LENGTH
const EXTRA_SIZE = 20
export const VOTEQUORUM_EXTRA_INFO_LENGTH = 24

/** The length of the longest votequorum cluster message. */
export const VOTEQUORUM_MESSAGE_MAX = VOTEQUORUM_EXTRA_INFO_LENGTH + EXTRA_INFO_BYTES_MAX

export interface NodeInfo {
  nodeId: number
  votes: number
  expected: number
  flags: number
}

export interface Reconfigure {
  readonly nodeId: number
  readonly value: number
  readonly param: number
}

export interface QdeviceReg {
  readonly register: boolean
  readonly name: string
}

export interface QdeviceReconfigure {
  readonly oldName: string
  readonly newName: string
}

export function createNodeInfo(): NodeInfo {
  return { nodeId: 0, votes: 0, expected: 0, flags: 0 }
}

export function readNodeInfo(buf: Uint8Array, off: number, len: number, little: boolean, into: NodeInfo): boolean {
  if (len < VOTEQUORUM_NODE_INFO_LENGTH) return false
  into.nodeId = readU32(buf, off + INFO_NODE_ID, little)
  into.votes = readU32(buf, off + INFO_VOTES, little)
  into.expected = readU32(buf, off + INFO_EXPECTED, little)
  into.flags = readU32(buf, off + INFO_FLAGS, little)
  return true
}

export function writeNodeInfo(info: NodeInfo, buf: Uint8Array, off: number, little: boolean): number {
  const id = messageId(ServiceId.votequorum, VotequorumFunction.nodeInfo)
  writeServiceHeader(buf, off, id, VOTEQUORUM_NODE_INFO_LENGTH, little)
  writeU32(buf, off + INFO_NODE_ID, info.nodeId, little)
  writeU32(buf, off + INFO_VOTES, info.votes, little)
  writeU32(buf, off + INFO_EXPECTED, info.expected, little)
  writeU32(buf, off + INFO_FLAGS, info.flags, little)
  return VOTEQUORUM_NODE_INFO_LENGTH
}

export function readReconfigure(buf: Uint8Array, off: number, len: number, little: boolean): Reconfigure | undefined {
  if (len < VOTEQUORUM_RECONFIGURE_LENGTH) return undefined
  return {
    nodeId: readU32(buf, off + CONF_NODE_ID, little),
    value: readU32(buf, off + CONF_VALUE, little),
    param: buf[off + CONF_PARAM]!,
  }
}

export function writeReconfigure(message: Reconfigure, buf: Uint8Array, off: number, little: boolean): number {
  buf.fill(0, off, off + VOTEQUORUM_RECONFIGURE_LENGTH)
  const id = messageId(ServiceId.votequorum, VotequorumFunction.reconfigure)
  writeServiceHeader(buf, off, id, VOTEQUORUM_RECONFIGURE_LENGTH, little)
  writeU32(buf, off + CONF_NODE_ID, message.nodeId, little)
  writeU32(buf, off + CONF_VALUE, message.value, little)
  buf[off + CONF_PARAM] = message.param
  return VOTEQUORUM_RECONFIGURE_LENGTH
}

/** Decodes a device registration; undefined if it is too short or has an unknown operation. */
export function readQdeviceReg(buf: Uint8Array, off: number, len: number, little: boolean): QdeviceReg | undefined {
  if (len < VOTEQUORUM_QDEVICE_REG_LENGTH) return undefined
  const operation = readU32(buf, off + REG_OPERATION, little)
  if (operation > 1) return undefined
  return { register: operation === 1, name: readQdeviceName(buf, off + REG_NAME) }
}

export function writeQdeviceReg(message: QdeviceReg, buf: Uint8Array, off: number, little: boolean): number {
  buf.fill(0, off, off + VOTEQUORUM_QDEVICE_REG_LENGTH)
  const id = messageId(ServiceId.votequorum, VotequorumFunction.qdeviceReg)
  writeServiceHeader(buf, off, id, VOTEQUORUM_QDEVICE_REG_LENGTH, little)
  writeU32(buf, off + REG_OPERATION, message.register ? 1 : 0, little)
  writeQdeviceName(message.name, buf, off + REG_NAME)
  return VOTEQUORUM_QDEVICE_REG_LENGTH
}

export function readQdeviceReconfigure(buf: Uint8Array, off: number, len: number): QdeviceReconfigure | undefined {
  if (len < VOTEQUORUM_QDEVICE_RECONFIGURE_LENGTH) return undefined
  return { oldName: readQdeviceName(buf, off + RENAME_OLD), newName: readQdeviceName(buf, off + RENAME_NEW) }
}

export function writeQdeviceReconfigure(
  message: QdeviceReconfigure,
  buf: Uint8Array,
  off: number,
  little: boolean,
): number {
  buf.fill(0, off, off + VOTEQUORUM_QDEVICE_RECONFIGURE_LENGTH)
  const id = messageId(ServiceId.votequorum, VotequorumFunction.qdeviceReconfigure)
  writeServiceHeader(buf, off, id, VOTEQUORUM_QDEVICE_RECONFIGURE_LENGTH, little)
  writeQdeviceName(message.oldName, buf, off + RENAME_OLD)
  writeQdeviceName(message.newName, buf, off + RENAME_NEW)
  return VOTEQUORUM_QDEVICE_RECONFIGURE_LENGTH
}

/** Returns a copy of the message's data; undefined if it is malformed. */
export function readExtraInfo(buf: Uint8Array, off: number, len: number, little: boolean): Uint8Array | undefined {
  return readExtraData(buf, off, len, EXTRA_SIZE, VOTEQUORUM_EXTRA_INFO_LENGTH, little)
}

export function writeExtraInfo(
  nodeId: number,
  data: Uint8Array,
  buf: Uint8Array,
  off: number,
  little: boolean,
): number {
  const length = VOTEQUORUM_EXTRA_INFO_LENGTH + data.length
  writeServiceHeader(buf, off, messageId(ServiceId.votequorum, VotequorumFunction.extraInfo), length, little)
  writeU32(buf, off + EXTRA_NODE_ID, nodeId, little)
  writeU32(buf, off + EXTRA_SIZE, data.length, little)
  buf.set(data, off + VOTEQUORUM_EXTRA_INFO_LENGTH)
  return length
}

/**
 * Copies the extra information at offset `dataAt` of a message, whose size is a u32 at `sizeAt`. Returns undefined if
 * that size exceeds the limit or the message.
 */
export function readExtraData(
  buf: Uint8Array,
  off: number,
  len: number,
  sizeAt: number,
  dataAt: number,
  little: boolean,
): Uint8Array | undefined {
  if (len < dataAt) return undefined
  const size = readU32(buf, off + sizeAt, little)
  if (size > EXTRA_INFO_BYTES_MAX || size > len - dataAt) return undefined
  return new Uint8Array(buf.subarray(off + dataAt, off + dataAt + size))
}

/**
 * Reads a device name, one character per byte up to the first zero. Names are compared byte by byte, and the bytes
 * after the zero are uninitialized.
 */
export function readQdeviceName(buf: Uint8Array, off: number): string {
  let name = ''
  for (let i = 0; i < QDEVICE_NAME_FIELD && buf[off + i] !== 0; i++) name += String.fromCharCode(buf[off + i]!)
  return name
}

/** Writes a device name into a zeroed field. A name that fills the field has no terminator. */
export function writeQdeviceName(name: string, buf: Uint8Array, off: number): void {
  for (let i = 0; i < name.length && i < QDEVICE_NAME_FIELD; i++) buf[off + i] = name.charCodeAt(i)
}
