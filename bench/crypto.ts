// Measures the microseconds needed to encrypt and decrypt a small and a full Ethernet packet, with direct OpenSSL calls
// and with node:crypto, and their ratio. It reports the best of many short rounds, because interference, such as the
// garbage collection that node:crypto causes, only slows a round down.

import type { DatagramSecurity } from '../src/runtime/crypto/datagram-security.js'
import { createPacketSecurity } from '../src/runtime/crypto/packet-security.js'
import { createSecurity1x } from '../src/runtime/crypto/security-1x.js'
import { createSecurity2x } from '../src/runtime/crypto/security-2x.js'
import { machine } from './record.js'

const SIZES = [64, 1436]
const ROUNDS = 400
const PACKETS = 50
/** The offset between consecutive packets in the buffer, in bytes. */
const ROOM = 2048

const key = Uint8Array.from({ length: 128 }, (_, i) => (i * 89 + 7) & 0xff)
const bytes = new Uint8Array(PACKETS * ROOM)

type Create = (direct: boolean) => DatagramSecurity
const knet =
  (cipher: string, hash: string): Create =>
  direct =>
    createPacketSecurity({ model: 'openssl', cipher, hash, key, direct })!
const with2x =
  (cipher: string, hash: string): Create =>
  direct =>
    createSecurity2x({ cipher, hash, key, direct })
const with1x =
  (type: 'sober' | 'nss'): Create =>
  direct =>
    createSecurity1x({ accept: 'new', type, key, direct })

const SECURITIES: Readonly<Record<string, Create>> = {
  'knet aes256/sha256': knet('aes256', 'sha256'),
  'knet aes128/sha1': knet('aes128', 'sha1'),
  'knet none/sha256': knet('none', 'sha256'),
  '2.x aes256/sha1': with2x('aes256', 'sha1'),
  '2.x 3des/md5': with2x('3des', 'md5'),
  '1.x SOBER-128': with1x('sober'),
  '1.x nss': with1x('nss'),
}

function fastest(packets: () => void, prepare?: () => void): number {
  let best = Number.POSITIVE_INFINITY
  for (let round = 0; round < ROUNDS; round++) {
    prepare?.()
    const began = process.hrtime.bigint()
    packets()
    best = Math.min(best, Number(process.hrtime.bigint() - began))
  }
  return best / PACKETS / 1000
}

/** Returns the microseconds per packet for `seal` and for `open`. */
function measure(security: DatagramSecurity, size: number): [number, number] {
  const seal = () => {
    for (let at = 0; at < bytes.length; at += ROOM) security.seal(bytes, at, size)
  }
  const length = security.seal(bytes, 0, size)
  const open = () => {
    for (let at = 0; at < bytes.length; at += ROOM) {
      if (security.open(bytes, at, length) !== undefined) throw new Error('not opened')
    }
  }
  return [fastest(seal), fastest(open, seal)]
}

const column = (value: number, digits = 2) => value.toFixed(digits).padStart(8)

console.log(machine())
console.log('us per packet                   OpenSSL          node:crypto         times')
console.log('                              seal    open      seal    open      seal    open')
for (const [name, create] of Object.entries(SECURITIES)) {
  for (const size of SIZES) {
    const [seal, open] = measure(create(true), size)
    const [nodeSeal, nodeOpen] = measure(create(false), size)
    const figures = [seal, open].map(value => column(value)).join('')
    const others = [nodeSeal, nodeOpen].map(value => column(value)).join('')
    const times = [nodeSeal / seal, nodeOpen / open].map(value => column(value, 1)).join('')
    console.log(`${name.padEnd(20)}${String(size).padStart(6)}${figures}  ${others}  ${times}`)
  }
}
