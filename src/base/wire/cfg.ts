// The cluster messages of the configuration service, service 1 (spec: services 6.2). In: messages without the group
// header, and the originator's byte order. Out: records and bytes. Does not act on them. C nodes cannot byte-swap most
// of these messages; this code reads them in the sender's order.

import { readU16, readU32, readU64, writeU16, writeU32, writeU64 } from './cursor.js'
import { messageId, SERVICE_HEADER_LENGTH, ServiceId, writeServiceHeader } from './service.js'

/** Function numbers of the cluster messages. */
export const CfgFunction = {
  ringReenable: 0,
  killNode: 1,
  shutdown: 2,
  reloadConfig: 3,
  cryptoReconfig: 4,
} as const

/** The phases of a key rotation: `activate` starts sending with the new key, and `cleanUp` discards the old one. */
export const CryptoPhase = { activate: 1, cleanUp: 2 } as const

// The byte layout of the ringReenable and reloadConfig messages:
//   0 header | 16 source: nodeid u32, pad, conn u64 | 32
const SOURCE_NODE = SERVICE_HEADER_LENGTH
const SOURCE_CONN = 24
export const CFG_SOURCE_LENGTH = 32

// The byte layout of a killNode message:
//   0 header | 16 nodeid u32 | 20 pad | 24 reason: length u16, pad, 32 text[256] | 288
const KILL_NODE = SERVICE_HEADER_LENGTH
const KILL_REASON_LENGTH = 24
const KILL_REASON = 32
/** The maximum size of the reason in a killNode message, in bytes, including its terminator. */
export const CFG_REASON_MAX = 256
export const CFG_KILL_LENGTH = KILL_REASON + CFG_REASON_MAX

/** A shutdown message consists of the header only. */
export const CFG_SHUTDOWN_LENGTH = SERVICE_HEADER_LENGTH

// The byte layout of a cryptoReconfig message:
//   0 header | 16 phase u32 | 20 pad | 24
const CRYPTO_PHASE = SERVICE_HEADER_LENGTH
export const CFG_CRYPTO_LENGTH = 24

/** Identifies the requesting client. Meaningful only on the originating node. */
export interface CfgSource {
  readonly nodeId: number
  /** The connection id; -1 if it exceeds 2^53, as the pointers that other nodes use may. */
  readonly connection: number
}

/** Reads the source of a message. Returns undefined if the message is too short. */
export function readCfgSource(buf: Uint8Array, off: number, len: number, little: boolean): CfgSource | undefined {
  if (len < CFG_SOURCE_LENGTH) return undefined
  return {
    nodeId: readU32(buf, off + SOURCE_NODE, little),
    connection: readU64(buf, off + SOURCE_CONN, little),
  }
}

/** Writes a ringReenable or reloadConfig message. Returns the length. */
export function writeCfgSource(fn: number, source: CfgSource, buf: Uint8Array, off: number, little: boolean): number {
  buf.fill(0, off, off + CFG_SOURCE_LENGTH)
  writeServiceHeader(buf, off, messageId(ServiceId.cfg, fn), CFG_SOURCE_LENGTH, little)
  writeU32(buf, off + SOURCE_NODE, source.nodeId, little)
  writeU64(buf, off + SOURCE_CONN, source.connection, little)
  return CFG_SOURCE_LENGTH
}

export interface CfgKill {
  readonly nodeId: number
  /** The reason, without terminator. A view into the message, valid only as long as the message is. */
  readonly reason: Uint8Array
}

/** Returns undefined if the message is too short. The reason is truncated to the size of its field. */
export function readCfgKill(buf: Uint8Array, off: number, len: number, little: boolean): CfgKill | undefined {
  if (len < CFG_KILL_LENGTH) return undefined
  const length = Math.min(readU16(buf, off + KILL_REASON_LENGTH, little), CFG_REASON_MAX)
  return {
    nodeId: readU32(buf, off + KILL_NODE, little),
    reason: textIn(buf, off + KILL_REASON, length),
  }
}

/** Writes a killNode message. A reason that is too long is truncated. */
export function writeCfgKill(message: CfgKill, buf: Uint8Array, off: number, little: boolean): number {
  const reason = message.reason.subarray(0, CFG_REASON_MAX - 1)
  buf.fill(0, off, off + CFG_KILL_LENGTH)
  writeServiceHeader(buf, off, messageId(ServiceId.cfg, CfgFunction.killNode), CFG_KILL_LENGTH, little)
  writeU32(buf, off + KILL_NODE, message.nodeId, little)
  writeU16(buf, off + KILL_REASON_LENGTH, reason.length + 1, little)
  buf.set(reason, off + KILL_REASON)
  return CFG_KILL_LENGTH
}

export function writeCfgShutdown(buf: Uint8Array, off: number, little: boolean): number {
  writeServiceHeader(buf, off, messageId(ServiceId.cfg, CfgFunction.shutdown), CFG_SHUTDOWN_LENGTH, little)
  return CFG_SHUTDOWN_LENGTH
}

/** Reads the key rotation phase from a cryptoReconfig message; undefined if the message is too short. */
export function readCfgCrypto(buf: Uint8Array, off: number, len: number, little: boolean): number | undefined {
  return len < CFG_CRYPTO_LENGTH ? undefined : readU32(buf, off + CRYPTO_PHASE, little)
}

export function writeCfgCrypto(phase: number, buf: Uint8Array, off: number, little: boolean): number {
  buf.fill(0, off, off + CFG_CRYPTO_LENGTH)
  writeServiceHeader(buf, off, messageId(ServiceId.cfg, CfgFunction.cryptoReconfig), CFG_CRYPTO_LENGTH, little)
  writeU32(buf, off + CRYPTO_PHASE, phase, little)
  return CFG_CRYPTO_LENGTH
}

/** Returns a view of the text in a field of `length` bytes, up to its NUL terminator if there is one. */
function textIn(buf: Uint8Array, off: number, length: number): Uint8Array {
  let end = 0
  while (end < length && buf[off + end] !== 0) end++
  return buf.subarray(off, off + end)
}
