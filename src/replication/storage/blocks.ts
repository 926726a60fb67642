// The files of a replica are made of blocks, each with a checksum. Little-endian. Later releases read the layouts of
// all kinds (spec: stored-state 2).
//
//   +0 'CSRB' | +4 kind u16 | +6 version u16 | +8 length of the content u32 | +12 CRC-32 of all else u32 | +16 content

import { crc32 } from 'node:zlib'
import { writeU16, writeU32 } from '../../base/wire/cursor.js'
import { FieldWriter } from '../../connection/codecs/fields.js'

export const BlockKind = {
  IDENTITY: 1,
  PROMISE: 2,
  LOG: 3,
  ENTRIES: 4,
  STATE: 5,
  DATA: 6,
  COMMITTED: 7,
  MANIFEST: 8,
  BATCH: 9,
  PRIMARY: 10,
  PROFILE: 11,
  OUTCOMES: 12,
} as const
export type BlockKindCode = (typeof BlockKind)[keyof typeof BlockKind]

const BLOCK_VERSION = 2
/**
 * Kinds unchanged since version 1. They are written as version 1, so a directory stays readable until it is migrated.
 */
const VERSION_1_KINDS: readonly BlockKindCode[] = [
  BlockKind.PROMISE,
  BlockKind.ENTRIES,
  BlockKind.STATE,
  BlockKind.DATA,
]
export const BLOCK_HEADER_BYTES = 16
const MAGIC = 0x42525343
const CHECKSUM_AT = 12
/** A larger content length marks a block as invalid. Real blocks are much smaller. */
const MAX_CONTENT_BYTES = 2 ** 30

/** The largest unit that a disk is assumed to lose at once. Redundant copies are in different pages. */
export const PAGE_BYTES = 4096

export interface Block {
  readonly kind: BlockKindCode
  readonly version: number
  readonly content: Uint8Array
  /** The offset of the next block. */
  readonly end: number
}

/** The file was written by a later release. */
export class NewerBlockError extends Error {}

/** Encodes a block. `bytes` estimates the content's length, so that it is copied only once. */
export function encodeBlock(kind: BlockKindCode, write: (fields: FieldWriter) => void, bytes = 256): Uint8Array {
  return encodeBlockWith(new FieldWriter(BLOCK_HEADER_BYTES + bytes), kind, write)
}

/** Encodes a block in the buffer of `fields`, which loses its content. */
export function encodeBlockWith(
  fields: FieldWriter,
  kind: BlockKindCode,
  write: (fields: FieldWriter) => void,
): Uint8Array {
  fields.reset()
  for (let at = 0; at < BLOCK_HEADER_BYTES; at += 4) fields.u32(0)
  write(fields)
  const block = fields.finish()
  const length = block.length - BLOCK_HEADER_BYTES
  writeU32(block, 0, MAGIC, true)
  writeU16(block, 4, kind, true)
  writeU16(block, 6, VERSION_1_KINDS.includes(kind) ? 1 : BLOCK_VERSION, true)
  writeU32(block, 8, length, true)
  writeU32(block, CHECKSUM_AT, checksumOf(block.subarray(0, CHECKSUM_AT), block.subarray(BLOCK_HEADER_BYTES)), true)
  return block
}

/** Decodes the block at an offset, with a view of its content. Returns undefined if no intact block starts there. */
export function decodeBlock(bytes: Uint8Array, at: number): Block | undefined {
  if (at + BLOCK_HEADER_BYTES > bytes.length) return undefined
  const length = u32At(bytes, at + 8)
  if (u32At(bytes, at) !== MAGIC || length > MAX_CONTENT_BYTES) return undefined
  const end = at + BLOCK_HEADER_BYTES + length
  if (end > bytes.length) return undefined
  const content = bytes.subarray(at + BLOCK_HEADER_BYTES, end)
  // rule: block-checksum
  if (u32At(bytes, at + CHECKSUM_AT) !== checksumOf(bytes.subarray(at, at + CHECKSUM_AT), content)) return undefined
  const version = u32At(bytes, at + 4) >>> 16
  // rule: refuse-newer-block
  if (version > BLOCK_VERSION) throw new NewerBlockError(`version ${version}`)
  return { kind: (u32At(bytes, at + 4) & 0xffff) as BlockKindCode, version, content, end }
}

/** The offset up to which `decodeBlock` needs the bytes, as far as they show it. */
export function blockEnd(bytes: Uint8Array, at: number): number {
  const hasHeader = at + BLOCK_HEADER_BYTES <= bytes.length && u32At(bytes, at) === MAGIC
  return at + BLOCK_HEADER_BYTES + (hasHeader ? u32At(bytes, at + 8) : 0)
}

/** Finds the next intact block at or after an offset. */
export function findBlock(bytes: Uint8Array, from: number): Block | undefined {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  const magic = Buffer.alloc(4)
  magic.writeUInt32LE(MAGIC)
  for (let at = buffer.indexOf(magic, from); at >= 0; at = buffer.indexOf(magic, at + 1)) {
    const block = decodeBlock(bytes, at)
    if (block !== undefined) return block
  }
  return undefined
}

function checksumOf(header: Uint8Array, content: Uint8Array): number {
  return crc32(content, crc32(header))
}

function u32At(bytes: Uint8Array, at: number): number {
  return (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)) >>> 0
}
