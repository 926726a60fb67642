// Carries membership messages in side datagrams. In: messages, and received datagrams. Out: datagrams, and whole
// messages. With a key, each datagram is encrypted and authenticated on its own, so forged ones take no memory.
//
//   | prefix 8 | format u8 | message number u32 | part u8 | parts u8 | nonce 12 | part of the message | tag 16 |
//
// Format 0 has no nonce and no tag. Format 1 is AES-256-GCM, with the header as associated data.
//
// A node with a next key sends each message once with each key: a host outside the ring may have only one of them.

import { createCipheriv, createDecipheriv, hkdfSync, randomBytes, randomInt } from 'node:crypto'
import { isSideDatagram, SIDE_MAGIC } from '../../base/wire/side-datagram.js'
import { encodeWith, tryDecodeWith } from '../../connection/codecs/codecs.js'
import { MEMBERSHIP_MESSAGE, type MembershipMessage } from './messages.js'

const HEADER_BYTES = SIDE_MAGIC.length + 7
const NONCE_BYTES = 12
const TAG_BYTES = 16
/** With all headers, a datagram fits the minimum MTU of IPv6. */
export const FRAGMENT_BYTES = 1150
/** At most this many incomplete messages are kept. The oldest is dropped first. */
export const INCOMPLETE_MAX = 16
/** How many messages are remembered to drop their second copy, which follows at once. A duplicate is harmless. */
const COMPLETED_MAX = 16
const CIPHER = 'aes-256-gcm'
/** It must not change: nodes with different labels derive different keys. */
const KEY_LABEL = 'corosync-ts membership key'

export class MembershipDatagrams {
  readonly #keys: readonly Uint8Array[]
  readonly #incomplete = new Map<string, Map<number, Uint8Array>>()
  #completed: readonly string[] = []

  /** `ringKey` is undefined for a cluster without encryption. */
  constructor(ringKey: Uint8Array | undefined, nextKey?: Uint8Array) {
    this.#keys = [ringKey, nextKey].flatMap(key =>
      key ? [new Uint8Array(hkdfSync('sha256', key, '', KEY_LABEL, 32))] : [],
    )
  }

  encode(message: MembershipMessage): readonly Uint8Array[] {
    const bytes = encodeWith(MEMBERSHIP_MESSAGE, message)
    const count = Math.ceil(bytes.length / FRAGMENT_BYTES)
    const number = randomInt(2 ** 32)
    return Array.from({ length: count }, (_, index) => {
      const header = Buffer.alloc(HEADER_BYTES)
      header.set(SIDE_MAGIC)
      header.writeUInt8(this.#format, 8)
      header.writeUInt32LE(number, 9)
      header.writeUInt8(index, 13)
      header.writeUInt8(count, 14)
      const part = bytes.subarray(index * FRAGMENT_BYTES, (index + 1) * FRAGMENT_BYTES)
      return this.#format === 0 ? [Buffer.concat([header, part])] : this.#keys.map(key => seal(key, header, part))
    }).flat()
  }

  /** Returns the message that this datagram completes. Anything that is malformed or has another key is dropped. */
  decode(datagram: Uint8Array, source: string): MembershipMessage | undefined {
    if (datagram.length <= HEADER_BYTES || !isSideDatagram(datagram, 0, datagram.length)) return undefined
    const header = Buffer.from(datagram.subarray(0, HEADER_BYTES))
    const [format, number, index, count] = [header[8], header.readUInt32LE(9), header[13]!, header[14]!]
    const part = format === this.#format ? this.#open(header, datagram.subarray(HEADER_BYTES)) : undefined
    if (part === undefined || index >= count) return undefined
    const name = `${source} ${number} ${count}`
    if (this.#completed.includes(name)) return undefined
    const parts = (this.#incomplete.get(name) ?? new Map<number, Uint8Array>()).set(index, part)
    if (parts.size < count) {
      this.#incomplete.set(name, parts)
      if (this.#incomplete.size > INCOMPLETE_MAX) this.#incomplete.delete(this.#incomplete.keys().next().value!)
      return undefined
    }
    this.#incomplete.delete(name)
    if (this.#keys.length > 1) this.#completed = [...this.#completed, name].slice(-COMPLETED_MAX)
    return tryDecodeWith(MEMBERSHIP_MESSAGE, Buffer.concat(Array.from({ length: count }, (_, i) => parts.get(i)!)))
  }

  get #format(): number {
    return this.#keys.length === 0 ? 0 : 1
  }

  #open(header: Uint8Array, body: Uint8Array): Uint8Array | undefined {
    if (this.#format === 0) return body
    let part: Uint8Array | undefined
    for (const key of this.#keys) part ??= open(key, header, body)
    return part
  }
}

function seal(key: Uint8Array, header: Uint8Array, part: Uint8Array): Uint8Array {
  const nonce = randomBytes(NONCE_BYTES)
  const cipher = createCipheriv(CIPHER, key, nonce).setAAD(header)
  return Buffer.concat([header, nonce, cipher.update(part), cipher.final(), cipher.getAuthTag()])
}

function open(key: Uint8Array, header: Uint8Array, body: Uint8Array): Uint8Array | undefined {
  if (body.length <= NONCE_BYTES + TAG_BYTES) return undefined
  const decipher = createDecipheriv(CIPHER, key, body.subarray(0, NONCE_BYTES)).setAAD(header)
  decipher.setAuthTag(body.subarray(-TAG_BYTES))
  try {
    return Buffer.concat([decipher.update(body.subarray(NONCE_BYTES, -TAG_BYTES)), decipher.final()])
  } catch {
    return undefined
  }
}
