import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { AES, DIGEST_BYTES } from '../../../../src/runtime/crypto/algorithms.js'
import type { DatagramSecurity } from '../../../../src/runtime/crypto/datagram-security.js'
import { createSecurity2x, type Security2xOptions } from '../../../../src/runtime/crypto/security-2x.js'
import {
  isLegacyMessage,
  legacyKey,
  openCopy,
  sealCopy,
  securedDatagrams,
} from '../../../support/captures/legacy-captures.js'

function create(options: Partial<Security2xOptions> = {}): DatagramSecurity {
  return createSecurity2x({ cipher: 'aes256', hash: 'sha1', key: legacyKey(), ...options })
}

function text(length: number): Uint8Array {
  return Uint8Array.from({ length }, (_, i) => (i * 37 + length) & 0xff)
}

const CAPTURES = [
  { name: 'crypto-aes256-sha1-2n', cipher: 'aes256', hash: 'sha1', packets: 338 },
  { name: 'crypto-aes192-sha256-2n', cipher: 'aes192', hash: 'sha256', packets: 344 },
  { name: 'crypto-aes128-sha512-2n', cipher: 'aes128', hash: 'sha512', packets: 343 },
  { name: 'crypto-3des-md5-2n', cipher: '3des', hash: 'md5', packets: 344 },
  { name: 'crypto-none-sha384-2n', cipher: 'none', hash: 'sha384', packets: 344 },
  { name: 'udpu-member-2n', cipher: 'none', hash: 'none', packets: 321 },
]

/** All that a configuration can name: a cipher needs a hash. */
const COMBINATIONS = [
  { cipher: 'none', hash: 'none' },
  ...['none', '3des', ...Object.keys(AES)].flatMap(cipher => Object.keys(DIGEST_BYTES).map(hash => ({ cipher, hash }))),
]

for (const direct of [true, false]) {
  describe(direct ? 'corosync 2.x encryption with OpenSSL' : 'corosync 2.x encryption with node:crypto', () => {
    for (const { name, cipher, hash, packets } of CAPTURES) {
      it(`decodes and exactly re-encodes captured packets of C daemons that use ${cipher === 'none' ? 'no cipher' : cipher} and ${hash === 'none' ? 'no hash' : hash}`, () => {
        const security = create({ cipher, hash, direct })
        let salt = new Uint8Array(0)
        const again = create({ cipher, hash, direct, salts: (bytes, off) => bytes.set(salt, off) })
        const datagrams = securedDatagrams(`legacy24-${name}`)
        assert.equal(datagrams.length, packets)
        for (const { frame, bytes } of datagrams) {
          const message = openCopy(security, bytes)
          assert.ok(typeof message !== 'string' && isLegacyMessage(message), `frame ${frame}`)
          salt = bytes.slice(4, 20)
          assert.deepEqual(sealCopy(again, message), bytes, `frame ${frame}`)
        }
      })
    }

    it(`produces packets that ${direct ? 'node:crypto' : 'OpenSSL'} can read, with every cipher and hash`, () => {
      for (const algorithms of COMBINATIONS) {
        const [one, other] = [create({ ...algorithms, direct }), create({ ...algorithms, direct: !direct })]
        for (const length of [1, 7, 8, 15, 16, 17, 1202, 65_000]) {
          const packet = sealCopy(one, text(length))
          assert.deepEqual([...packet.slice(0, 4)], [0xfe, 0xfe, 0, 0])
          assert.deepEqual(openCopy(other, packet), text(length), `${other.name}, ${length} bytes`)
        }
      }
    })

    it('rejects a packet with any single bit flipped, and leaves it unmodified', () => {
      for (const cipher of ['aes256', '3des', 'none']) {
        const security = create({ cipher, direct })
        const packet = sealCopy(security, text(26))
        for (let bit = 0; bit < packet.length * 8; bit++) {
          const forged = packet.slice()
          forged[bit >> 3]! ^= 1 << (bit & 7)
          const before = forged.slice()
          assert.equal(security.open(forged, 0, forged.length), bit < 32 ? 'mark' : 'digest', `${cipher}, bit ${bit}`)
          assert.deepEqual(forged, before)
        }
      }
    })

    it('rejects truncated and extended packets', () => {
      for (const algorithms of COMBINATIONS.filter(({ hash }) => hash !== 'none')) {
        const security = create({ ...algorithms, direct })
        const packet = sealCopy(security, text(40))
        for (let length = 0; length < packet.length; length++) {
          const expected = length <= 4 + security.digest ? 'size' : 'digest'
          assert.equal(openCopy(security, packet.slice(0, length)), expected, `${security.name}, ${length} bytes`)
        }
        assert.equal(openCopy(security, Uint8Array.from([...packet, 0])), 'digest')
      }
      const clear = create({ cipher: 'none', hash: 'none', direct })
      for (let length = 0; length <= 4; length++) {
        assert.equal(openCopy(clear, Uint8Array.of(0xfe, 0xfe, 0, 0).slice(0, length)), 'size')
      }
    })

    it('rejects packets made with another key or another hash', () => {
      const security = create({ direct })
      for (const place of [0, 127]) {
        const key = legacyKey()
        key[place]! ^= 1
        assert.equal(openCopy(security, sealCopy(create({ key, direct }), text(100))), 'digest')
      }
      assert.equal(openCopy(security, sealCopy(create({ hash: 'md5', direct }), text(100))), 'digest')
    })

    it('rejects authenticated but malformed packets: no body, half a block, invalid padding', () => {
      for (const cipher of ['aes256', '3des']) {
        const [signer, security] = [create({ cipher: 'none', direct }), create({ cipher, direct })]
        // A node without a cipher signs whatever it is given: here a salt, and then what should be encrypted.
        assert.equal(openCopy(security, sealCopy(signer, text(16))), 'short')
        assert.equal(openCopy(security, sealCopy(signer, text(16 + 12))), 'padding')
        const packet = sealCopy(security, text(31))
        const accepted = Array.from({ length: 256 }, (_, value) => {
          const body = packet.slice(4, 4 + 16 + 32)
          // This byte of the previous block determines what the last byte decrypts to.
          body[body.length - 1 - security.block]! ^= value
          return openCopy(security, sealCopy(signer, body))
        }).filter(result => typeof result !== 'string')
        assert.equal(accepted.length, 1, `${cipher}: only with the padding that was there`)
      }
    })

    it('does not touch memory outside the given byte range', () => {
      const security = create({ cipher: '3des', direct })
      const bytes = new Uint8Array(100)
      assert.throws(() => security.seal(bytes, 0, 60), RangeError)
      assert.throws(() => security.open(bytes, 50, 51), RangeError)
      assert.deepEqual(bytes, new Uint8Array(100))
      bytes.fill(0xee)
      assert.equal(security.seal(bytes, 10, 19), 64)
      assert.equal(security.open(bytes, 10, 64), undefined)
      assert.ok(bytes.every((value, at) => (at >= 10 && at < 74) || value === 0xee))
    })
  })
}

it('corosync 2.x packet encryption reduces the MTU by as much as corosync 2.4 does', () => {
  const cost = (cipher: string, hash: string) => {
    const { headroom, block, digest } = create({ cipher, hash })
    return headroom + 2 * block + digest
  }
  // Largest bodies, which were seen (spec: legacy 6): 1500 bytes without headers of IP and UDP, and twice that of data.
  const body = (cipher: string, hash: string) => 1500 - 28 - 2 * 99 - cost(cipher, hash)
  assert.equal(body('none', 'none'), 1270)
  assert.equal(body('aes256', 'sha1'), 1202)
  assert.equal(body('3des', 'md5'), 1222)
  assert.equal(body('none', 'sha384'), 1222)
})

it('corosync 2.x packet encryption reports unknown algorithms, and a cipher without a hash', () => {
  for (const direct of [true, false]) {
    for (const algorithms of [{ cipher: 'rot13' }, { hash: 'crc32' }, { hash: 'none' }, { cipher: 'toString' }]) {
      assert.throws(() => create({ ...algorithms, direct }), { code: 'UNAVAILABLE_ALGORITHM' })
    }
  }
})
