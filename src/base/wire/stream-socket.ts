// The formats that the stream socket adds to the IPC messages: its handshake and level notices (spec: stream-socket 3
// to 5). Does not interpret requests.

import { readU32, writeU32 } from './cursor.js'
import { readText } from './text.js'

/** `CSTS` in ASCII. */
const MAGIC = 0x53545343
export const STREAM_VERSION = 1
export const TOKEN_BYTES = 16
export const NO_TOKEN: Uint8Array = new Uint8Array(TOKEN_BYTES)
export const StreamRole = { REQUESTS: 1, EVENTS: 2 } as const

export const HelloLayout = { version: 4, role: 8, maxMessage: 12, pid: 16, token: 20, service: 36, bytes: 64 } as const
export const ReplyLayout = { version: 4, error: 8, maxMessage: 12, token: 16, bytes: 32 } as const
/** The header of responses and events. `level` is that of a level notice, and `events` the count in a response. */
export const StreamHeader = { id: 0, size: 8, level: 16, events: 20, bytes: 24 } as const
export const LEVEL_NOTICE_ID = -16

export interface Hello {
  readonly version: number
  readonly role: number
  readonly maxMessage: number
  /** Claimed by the client, and never verified. */
  readonly pid: number
  readonly token: Uint8Array
  readonly service: string
}

export interface HelloReply {
  readonly error: number
  readonly maxMessage: number
  readonly token: Uint8Array
}

export function encodeHello(hello: Hello): Uint8Array {
  const bytes = new Uint8Array(HelloLayout.bytes)
  writeU32(bytes, 0, MAGIC, true)
  for (const field of ['version', 'role', 'maxMessage', 'pid'] as const)
    writeU32(bytes, HelloLayout[field], hello[field], true)
  bytes.set(hello.token, HelloLayout.token)
  bytes.set(new TextEncoder().encode(hello.service), HelloLayout.service)
  return bytes
}

/** Undefined for anything but a hello. The token is a view of `bytes`. */
export function decodeHello(bytes: Uint8Array): Hello | undefined {
  if (bytes.length !== HelloLayout.bytes || readU32(bytes, 0, true) !== MAGIC) return undefined
  const end = bytes.indexOf(0, HelloLayout.service)
  return {
    version: readU32(bytes, HelloLayout.version, true),
    role: readU32(bytes, HelloLayout.role, true),
    maxMessage: readU32(bytes, HelloLayout.maxMessage, true),
    pid: readU32(bytes, HelloLayout.pid, true),
    token: bytes.subarray(HelloLayout.token, HelloLayout.token + TOKEN_BYTES),
    service: readText(bytes, HelloLayout.service, (end < 0 ? bytes.length : end) - HelloLayout.service),
  }
}

export function encodeHelloReply(error: number, maxMessage = 0, token: Uint8Array = NO_TOKEN): Uint8Array {
  const bytes = new Uint8Array(ReplyLayout.bytes)
  writeU32(bytes, 0, MAGIC, true)
  writeU32(bytes, ReplyLayout.version, STREAM_VERSION, true)
  writeU32(bytes, ReplyLayout.error, error, true)
  writeU32(bytes, ReplyLayout.maxMessage, maxMessage, true)
  bytes.set(token, ReplyLayout.token)
  return bytes
}

/** Undefined for anything but a reply. The token is a view of `bytes`. */
export function decodeHelloReply(bytes: Uint8Array): HelloReply | undefined {
  if (bytes.length !== ReplyLayout.bytes || readU32(bytes, 0, true) !== MAGIC) return undefined
  return {
    error: readU32(bytes, ReplyLayout.error, true),
    maxMessage: readU32(bytes, ReplyLayout.maxMessage, true),
    token: bytes.subarray(ReplyLayout.token),
  }
}

export function encodeLevelNotice(level: number): Uint8Array {
  const bytes = new Uint8Array(StreamHeader.bytes)
  writeU32(bytes, StreamHeader.id, LEVEL_NOTICE_ID >>> 0, true)
  writeU32(bytes, StreamHeader.size, StreamHeader.bytes, true)
  writeU32(bytes, StreamHeader.level, level, true)
  return bytes
}

/** The level in the notice of a daemon that is shutting down. */
export const LEVEL_STOPPING = 3
