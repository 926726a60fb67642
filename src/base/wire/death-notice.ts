// The datagram with which a host reports that its daemon has exited (spec: ring-extensions 1). It is the same on
// every transport, and is never encrypted: the secret in it is its proof. In: a node id and a secret, or bytes.
//
//   0            8                     12         28
//   | "DEADNODE" | node id, big-endian | secret |

import { readU32, writeU32 } from './cursor.js'

const MAGIC = Uint8Array.from('DEADNODE', letter => letter.charCodeAt(0))
const NODE_ID = 8
const SECRET = 12
export const DEATH_SECRET_LENGTH = 16
export const DEATH_NOTICE_LENGTH = SECRET + DEATH_SECRET_LENGTH
/** Joins announce this many bytes of the SHA-256 hash of the whole datagram. */
export const DEATH_HASH_LENGTH = 16

export function writeDeathNotice(nodeId: number, secret: Uint8Array): Uint8Array {
  const notice = new Uint8Array(DEATH_NOTICE_LENGTH)
  notice.set(MAGIC)
  writeU32(notice, NODE_ID, nodeId, false)
  notice.set(secret, SECRET)
  return notice
}

export function isDeathNotice(buf: Uint8Array, off: number, len: number): boolean {
  if (len !== DEATH_NOTICE_LENGTH) return false
  for (let i = 0; i < MAGIC.length; i++) if (buf[off + i] !== MAGIC[i]) return false
  return true
}

export function nodeIdOfDeathNotice(buf: Uint8Array, off: number): number {
  return readU32(buf, off + NODE_ID, false)
}
