// The message format of cpgverify (spec: tools 10): size and checksum, then a text followed by incrementing bytes. It
// is compatible with the C cpgverify in both directions.

import { crc32 } from 'node:zlib'
import { HOST_LITTLE_ENDIAN, readU32, writeU32 } from '../base/wire/cursor.js'

/** The header holds the size in the sender's byte order and a big-endian checksum. */
const HEADER_BYTES = 8

export function checkedMessage(number: number, bytes: number): Uint8Array {
  const message = Buffer.alloc(HEADER_BYTES + bytes)
  const content = message.subarray(HEADER_BYTES)
  for (let i = 0; i < bytes; i++) content[i] = i
  content.write(`cpg_mcast_joined: This is message ${String(number).padStart(12)}\0`, 'latin1')
  writeU32(message, 0, bytes, HOST_LITTLE_ENDIAN)
  writeU32(message, 4, crc32(content), false)
  return message
}

export interface CheckedText {
  readonly text: string
  readonly bytes: number
  readonly checksum: number
}

/** Verifies a message. Returns undefined if its size or checksum does not match the content. */
export function checkMessage(message: Uint8Array): CheckedText | undefined {
  if (message.length < HEADER_BYTES) return undefined
  const content = message.subarray(HEADER_BYTES)
  const checksum = readU32(message, 4, false)
  if (readU32(message, 0, HOST_LITTLE_ENDIAN) !== content.length || crc32(content) !== checksum) return undefined
  const end = content.indexOf(0)
  const text = Buffer.from(content.subarray(0, end < 0 ? content.length : end)).toString('latin1')
  return { text, bytes: content.length, checksum }
}
