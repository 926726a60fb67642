// The only cluster message of the configuration map service (service 0), which announces a node's totem.config_version
// (spec: services 7.4). A second item, which other daemons skip, carries the host report. In: messages without the
// group header, and the originator's byte order. Out: a record. Does not act on differing versions.

import { readBigU64, readU16, readU64, writeBigU64, writeU16, writeU64 } from './cursor.js'
import { HOST_REPORT_LENGTH_MAX } from './host-report.js'
import { messageId, SERVICE_HEADER_LENGTH, ServiceId, writeServiceHeader } from './service.js'

export const CMAP_MCAST = 0

/** Why the message was sent: as part of each synchronisation, or because the value changed. */
export const CmapReason = { sync: 0, newConfigVersion: 1 } as const

// Message:   0 header | 16 reason u8 | 24 items u8 | 32 reserved | 40 reserved | 48 items, each padded to 8
// Item:      0 key length u16 | 8 key[256] | 264 type u8 | 272 value length u64 | 280 value
const MCAST_REASON = SERVICE_HEADER_LENGTH
const MCAST_ITEM_COUNT = 24
const MCAST_ITEMS = 48
const ITEM_KEY = 8
const ITEM_KEY_MAX = 256
const ITEM_TYPE = 264
const ITEM_VALUE_LENGTH = 272
const ITEM_VALUE = 280
const ITEM_ALIGNMENT = 8
/** A message holds at most this many items. */
export const CMAP_ITEMS_MAX = 32

const TYPE_NONE = 0
const TYPE_U64 = 8
const TYPE_BINARY = 12
const U64_LENGTH = 8

const KEY = asciiBytes('totem.config_version')
const HOST_KEY = asciiBytes('corosync-ts.host')
/** The maximum length of the message that this engine writes. */
export const CMAP_MCAST_LENGTH_MAX = MCAST_ITEMS + itemLength(U64_LENGTH) + itemLength(HOST_REPORT_LENGTH_MAX)

export interface CmapMcast {
  readonly reason: number
  /** The sender's totem.config_version; undefined, which counts as 0, if it is missing or not a u64. */
  readonly configVersion: bigint | undefined
  /** The text of host-report.ts, in printable ASCII. */
  readonly hostReport?: string | undefined
}

/** Decodes the message, skipping unknown items. Returns undefined if it is malformed. */
export function readCmapMcast(buf: Uint8Array, off: number, len: number, little: boolean): CmapMcast | undefined {
  if (len < MCAST_ITEMS) return undefined
  const count = buf[off + MCAST_ITEM_COUNT]!
  if (count > CMAP_ITEMS_MAX) return undefined
  const end = off + len
  let configVersion: bigint | undefined
  let host: Pick<CmapMcast, 'hostReport'> | undefined
  let at = off + MCAST_ITEMS
  for (let i = 0; i < count; i++) {
    if (end - at < ITEM_VALUE) return undefined
    const keyLength = readU16(buf, at, little)
    const valueLength = readU64(buf, at + ITEM_VALUE_LENGTH, little)
    if (keyLength > ITEM_KEY_MAX || valueLength < 0 || valueLength > end - at - ITEM_VALUE) return undefined
    if (buf[at + ITEM_TYPE] === TYPE_U64 && valueLength === U64_LENGTH && isKey(KEY, buf, at, keyLength)) {
      configVersion = readBigU64(buf, at + ITEM_VALUE, little)
    } else if (valueLength <= HOST_REPORT_LENGTH_MAX && isKey(HOST_KEY, buf, at, keyLength)) {
      const text = String.fromCharCode(...buf.subarray(at + ITEM_VALUE, at + ITEM_VALUE + valueLength))
      if (/^[ -~]+$/.test(text)) host = { hostReport: text }
    }
    at += itemLength(valueLength)
  }
  return { reason: buf[off + MCAST_REASON]!, configVersion, ...host }
}

export function writeCmapMcast(message: CmapMcast, buf: Uint8Array, off: number, little: boolean): number {
  const { reason, configVersion, hostReport } = message
  const valueLength = configVersion === undefined ? 0 : U64_LENGTH
  const length = MCAST_ITEMS + itemLength(valueLength) + (hostReport === undefined ? 0 : itemLength(hostReport.length))
  const item = off + MCAST_ITEMS
  buf.fill(0, off, off + length)
  writeServiceHeader(buf, off, messageId(ServiceId.cmap, CMAP_MCAST), length, little)
  buf[off + MCAST_REASON] = reason
  buf[off + MCAST_ITEM_COUNT] = hostReport === undefined ? 1 : 2
  const writeItemHeader = (at: number, key: Uint8Array, type: number, bytes: number): void => {
    writeU16(buf, at, key.length, little)
    buf.set(key, at + ITEM_KEY)
    buf[at + ITEM_TYPE] = type
    writeU64(buf, at + ITEM_VALUE_LENGTH, bytes, little)
  }
  writeItemHeader(item, KEY, configVersion === undefined ? TYPE_NONE : TYPE_U64, valueLength)
  if (configVersion !== undefined) writeBigU64(buf, item + ITEM_VALUE, configVersion, little)
  if (hostReport !== undefined) {
    const second = item + itemLength(valueLength)
    writeItemHeader(second, HOST_KEY, TYPE_BINARY, hostReport.length)
    buf.set(asciiBytes(hostReport), second + ITEM_VALUE)
  }
  return length
}

function itemLength(valueLength: number): number {
  return ITEM_VALUE + Math.ceil(valueLength / ITEM_ALIGNMENT) * ITEM_ALIGNMENT
}

function asciiBytes(text: string): Uint8Array {
  return Uint8Array.from(text, char => char.charCodeAt(0))
}

function isKey(key: Uint8Array, buf: Uint8Array, item: number, length: number): boolean {
  if (length !== key.length) return false
  for (let i = 0; i < length; i++) if (buf[item + ITEM_KEY + i] !== key[i]) return false
  return true
}
