import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { sha1Functions } from '../../../../src/base/sys/sha1.js'
import type { DatagramSecurity } from '../../../../src/runtime/crypto/datagram-security.js'
import { createSecurity1x, type Security1xOptions } from '../../../../src/runtime/crypto/security-1x.js'
import { guard } from '../../../support/captures/guarded.js'
import {
  isLegacyMessage,
  legacyKey,
  openCopy,
  type SecuredDatagram,
  sealCopy,
  securedDatagrams,
} from '../../../support/captures/legacy-captures.js'
import { unless } from '../../../support/requirements.js'

function create(options: Partial<Security1xOptions> = {}): DatagramSecurity {
  return createSecurity1x({ accept: 'new', type: 'sober', key: legacyKey(), ...options })
}

function text(length: number): Uint8Array {
  return Uint8Array.from({ length }, (_, i) => (i * 37 + length) & 0xff)
}

const [SOBER, NSS] = [0, 1] as const

/** How many packets have which type byte. */
const CAPTURES = [
  { name: 'sober128-2n', traffic: 'use SOBER-128', sober: 429, nss: 0, untyped: 0 },
  { name: 'new-sober-2n', traffic: 'use SOBER-128 with crypto_accept: new', sober: 449, nss: 0, untyped: 0 },
  { name: 'nss-2n', traffic: 'use NSS', sober: 0, nss: 420, untyped: 0 },
  { name: 'mixed-2n', traffic: 'mix SOBER-128 and NSS', sober: 321, nss: 329, untyped: 0 },
  { name: 'threads-2n', traffic: 'use encryption threads', sober: 442, nss: 0, untyped: 32 },
  { name: 'retrans-sober-3n', traffic: 'retransmit with SOBER-128', sober: 900, nss: 0, untyped: 0 },
  { name: 'retrans-nss-3n', traffic: 'retransmit with NSS', sober: 0, nss: 894, untyped: 0 },
]

it("corosync 1.x packet encryption can call the host's OpenSSL directly on this machine", {
  skip: unless('binding'),
}, () => {
  assert.ok(sha1Functions())
})

for (const direct of [true, false]) {
  describe(direct ? 'corosync 1.x encryption with OpenSSL' : 'corosync 1.x encryption with node:crypto', () => {
    for (const { name, traffic, ...expected } of CAPTURES) {
      it(`decrypts and exactly re-encrypts the captured packets of C daemons that ${traffic}`, () => {
        const security = create({ direct })
        let salt = new Uint8Array(0)
        const salts = (bytes: Uint8Array, off: number) => bytes.set(salt, off)
        const again = [create({ direct, salts }), create({ direct, salts, type: 'nss' })] as const
        const counts = { sober: 0, nss: 0, untyped: 0 }
        for (const { frame, bytes } of securedDatagrams(`legacy14-secauth-${name}`)) {
          const message = openCopy(security, bytes)
          assert.ok(typeof message !== 'string' && isLegacyMessage(message), `frame ${frame}`)
          const isTyped = security.opened.off + security.opened.length < bytes.length
          const type = isTyped && bytes.at(-1) === NSS ? NSS : SOBER
          counts[isTyped ? (['sober', 'nss'] as const)[type] : 'untyped']++
          salt = bytes.slice(20, 36)
          const sealed = sealCopy(again[type], message)
          assert.deepEqual(isTyped ? sealed : sealed.slice(0, -1), bytes, `frame ${frame}`)
        }
        assert.deepEqual(counts, expected)
      })
    }

    it(`encrypts packets of any length so that ${direct ? 'node:crypto' : 'OpenSSL'} can decrypt them`, () => {
      for (const type of ['sober', 'nss'] as const) {
        const [one, other] = [create({ type, direct }), create({ type, direct: !direct })]
        for (const length of [1, 2, 3, 15, 16, 17, 1338, 8999, 65_000]) {
          assert.deepEqual(openCopy(other, sealCopy(one, text(length))), text(length))
        }
      }
    })

    it('rejects a packet with any single bit flipped, and leaves it unmodified', () => {
      for (const type of ['sober', 'nss'] as const) {
        const security = create({ type, direct })
        const packet = sealCopy(security, text(26))
        for (let bit = 0; bit < packet.length * 8; bit++) {
          const forged = packet.slice()
          forged[bit >> 3]! ^= 1 << (bit & 7)
          const before = forged.slice()
          assert.equal(security.open(forged, 0, forged.length), 'digest', `${type}, bit ${bit}`)
          assert.deepEqual(forged, before)
        }
      }
    })

    it('rejects truncated and extended packets', () => {
      for (const type of ['sober', 'nss'] as const) {
        const security = create({ type, direct })
        const packet = sealCopy(security, text(40))
        for (let length = 0; length < packet.length; length++) {
          // Without its type byte, a packet of SOBER-128 is whole.
          if (type === 'sober' && length === packet.length - 1) continue
          const expected = length < 37 ? 'size' : 'digest'
          assert.equal(openCopy(security, packet.slice(0, length)), expected, `${type}, ${length} bytes`)
          assert.equal(openCopy(security, packet.slice(packet.length - length)), expected)
        }
        assert.equal(openCopy(security, Uint8Array.from([...packet, type === 'nss' ? NSS : SOBER])), 'digest')
      }
    })

    it('rejects packets made with another key, whichever key byte differs', () => {
      for (const place of [0, 31, 32, 127]) {
        const key = legacyKey()
        key[place]! ^= 1
        assert.equal(openCopy(create({ direct }), sealCopy(create({ key, direct }), text(100))), 'digest')
      }
    })

    it('decrypts packets that lack the trailing cipher type byte, even if their last byte looks like one', () => {
      const security = create({ direct })
      const seen = new Set<number>()
      for (let tries = 0; seen.size < 3 && tries < 20_000; tries++) {
        const packet = sealCopy(security, text(50)).slice(0, -1)
        const last = Math.min(packet.at(-1)!, 2)
        if (seen.has(last)) continue
        seen.add(last)
        assert.deepEqual(openCopy(security, packet), text(50))
      }
      assert.equal(seen.size, 3)
    })

    it('neither sends nor accepts AES with crypto_accept: old', () => {
      const old = create({ accept: 'old', type: 'nss', direct })
      const packet = sealCopy(old, text(20))
      assert.equal(packet.length, 36 + 20 + 1)
      assert.equal(packet.at(-1), SOBER)
      assert.deepEqual(openCopy(create({ direct }), packet), text(20))
      assert.equal(openCopy(old, sealCopy(create({ type: 'nss', direct }), text(20))), 'digest')
    })

    it('never repeats a salt', () => {
      const security = create({ direct })
      const salts = new Set<string>()
      for (let i = 0; i < 1000; i++) salts.add(Buffer.from(sealCopy(security, text(1)).slice(20, 36)).toString('hex'))
      assert.equal(salts.size, 1000)
    })

    it('does not touch memory outside the given byte range', () => {
      for (const type of ['sober', 'nss'] as const) {
        const security = create({ type, direct })
        const bytes = new Uint8Array(100)
        assert.throws(() => security.seal(bytes, 0, 64), RangeError)
        assert.throws(() => security.seal(bytes, -1, 10), RangeError)
        assert.throws(() => security.open(bytes, 50, 51), RangeError)
        assert.deepEqual(bytes, new Uint8Array(100))
        bytes.fill(0xee)
        const length = security.seal(bytes, 10, 19)
        assert.equal(length, type === 'sober' ? 56 : 69)
        assert.equal(security.open(bytes, 10, length), undefined)
        assert.deepEqual(bytes.slice(46, 65), new Uint8Array(19).fill(0xee))
        assert.ok(bytes.every((value, at) => (at >= 10 && at < 10 + length) || value === 0xee))
      }
    })
  })
}

it('corosync 1.x packet encryption reads no bytes outside a packet that it rejects', () => {
  const security = create({ direct: false })
  const packet = sealCopy(create(), text(30))
  packet[40]! ^= 1
  for (const last of [0, 1, 2]) {
    packet[packet.length - 1] = last
    for (const length of [0, 1, 36, 37, packet.length]) {
      const { buf, off } = guard(packet.slice(packet.length - length))
      assert.equal(security.open(buf, off, length), length < 37 ? 'size' : 'digest')
    }
  }
})

it('corosync 1.x packet encryption accepts only keys of 128 bytes', () => {
  assert.throws(() => create({ key: new Uint8Array(127) }), RangeError)
  assert.throws(() => create({ key: new Uint8Array(256) }), RangeError)
})

it('corosync 1.x packet encryption reduces the MTU by no more than the C daemon does', () => {
  assert.equal(create().headroom, 36)
  assert.equal(create({ type: 'nss' }).headroom, 36)
})

/** Messages of the same ring and number, sent again by a node that is not their origin (spec: legacy 11.5). */
function growth(packets: readonly SecuredDatagram[]): Set<number> {
  const security = create()
  const originals = new Map<string, Uint8Array>()
  const grown = new Set<number>()
  for (const { from, bytes } of packets) {
    const message = openCopy(security, bytes) as Uint8Array
    if (message[0] !== 1) continue
    const id = Buffer.from(message.subarray(52, 90)).toString('hex')
    const original = originals.get(id)
    if (original === undefined) originals.set(id, message)
    else {
      assert.equal(from, '10.78.0.2')
      assert.deepEqual(message.slice(0, original.length), original)
      grown.add(message.length - original.length)
    }
  }
  return grown
}

it('a captured encrypted message grows by 1 byte (SOBER) or 12 (NSS) when a 1.4 daemon retransmits it', () => {
  assert.deepEqual(growth(securedDatagrams('legacy14-secauth-retrans-sober-3n')), new Set([1]))
  assert.deepEqual(growth(securedDatagrams('legacy14-secauth-retrans-nss-3n')), new Set([12]))
})
