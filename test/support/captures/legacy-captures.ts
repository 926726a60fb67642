// The secured captures of corosync 1.4 and 2.4 in test/data/captures, and the key to them. See the README there.
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import type { DatagramSecurity } from '../../../src/runtime/crypto/datagram-security.js'
import { loadCapture } from './captures.js'

export function legacyKey(): Uint8Array {
  const path = new URL('../../../../test/data/captures/legacy-testkey.authkey', import.meta.url)
  return new Uint8Array(readFileSync(fileURLToPath(path)))
}

export interface SecuredDatagram {
  readonly frame: number
  readonly from: string
  readonly bytes: Uint8Array
}

export function securedDatagrams(capture: string): SecuredDatagram[] {
  return loadCapture(capture).datagrams.map(({ frame, from, payload }) => ({
    frame,
    from,
    bytes: new Uint8Array(payload),
  }))
}

/** Decrypts a copy of the datagram. Returns the message, or the reason for rejecting it. */
export function openCopy(security: DatagramSecurity, datagram: Uint8Array): Uint8Array | string {
  const bytes = datagram.slice()
  const failure = security.open(bytes, 0, bytes.length)
  return failure ?? bytes.slice(security.opened.off, security.opened.off + security.opened.length)
}

/** A copy of the message, sealed at an odd place of a larger buffer. */
export function sealCopy(security: DatagramSecurity, message: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(message.length + 200)
  bytes.set(message, 3 + security.headroom)
  const length = security.seal(bytes, 3, message.length)
  return bytes.slice(3, 3 + length)
}

/** Every message of corosync 1.x and 2.x has a type up to 7, and then, in its third and fourth byte, this mark. */
export function isLegacyMessage(message: Uint8Array): boolean {
  return message[0]! <= 7 && message[2] === 0x22 && message[3] === 0xff
}
