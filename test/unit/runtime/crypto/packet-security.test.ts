import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { openSsl } from '../../../../src/base/sys/openssl.js'
import type { PacketSecurity } from '../../../../src/engine/knet/types.js'
import { AES, DIGEST_BYTES } from '../../../../src/runtime/crypto/algorithms.js'
import { createPacketSecurity, type PacketSecurityOptions } from '../../../../src/runtime/crypto/packet-security.js'
import { sealedCaptures, testKey } from '../../../support/captures/knet-captures.js'
import { unless } from '../../../support/requirements.js'

function create(options: Partial<PacketSecurityOptions>): PacketSecurity {
  const security = createPacketSecurity({
    model: 'openssl',
    cipher: 'aes256',
    hash: 'sha256',
    key: testKey(128),
    ...options,
  })
  assert.ok(security)
  return security
}

/** Every cipher with every digest, and digests alone. */
const COMBINATIONS = ['none', ...Object.keys(AES)].flatMap(cipher =>
  Object.keys(DIGEST_BYTES).map(hash => ({ cipher, hash })),
)

function plaintext(length: number): Uint8Array {
  return Uint8Array.from({ length }, (_, i) => (i * 37 + length) & 0xff)
}

/** The text sealed, at an odd place of a larger buffer. */
function sealed(security: PacketSecurity, text: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(text.length + 200)
  bytes.set(text, 3 + security.headroom)
  const length = security.seal(bytes, 3, text.length)
  return bytes.slice(3, 3 + length)
}

function openedText(security: PacketSecurity, packet: Uint8Array): Uint8Array {
  assert.equal(security.open(packet, 0, packet.length), undefined)
  return packet.slice(security.opened.off, security.opened.off + security.opened.length)
}

it("knet packet encryption can call the host's OpenSSL directly on this machine", { skip: unless('binding') }, () => {
  assert.ok(openSsl())
})

it("knet packet encryption produces the same packets with the host's OpenSSL as with that of Node.js", {
  skip: unless('libcrypto'),
}, () => {
  const salts = (bytes: Uint8Array, off: number) => bytes.fill(7, off, off + 16)
  for (const algorithms of COMBINATIONS) {
    const [host, own] = ['openssl', 'nss'].map(model => create({ ...algorithms, model, salts }))
    for (const text of [plaintext(1), plaintext(1446)]) {
      assert.deepEqual(sealed(host!, text), sealed(own!, text))
      assert.deepEqual(openedText(own!, sealed(host!, text)), text)
    }
  }
})

for (const direct of [true, false]) {
  describe(direct ? 'knet packet encryption with OpenSSL' : 'knet packet encryption with node:crypto', () => {
    for (const { name, packets, ...algorithms } of sealedCaptures()) {
      it(`decrypts captured packets of the C daemon, and re-encrypts them to the same bytes (${name})`, () => {
        const security = create({ ...algorithms, direct })
        let salt = new Uint8Array(0)
        const again = create({ ...algorithms, direct, salts: (bytes, off) => bytes.set(salt, off) })
        assert.ok(packets.length > 100)
        for (const { frame, bytes } of packets) {
          const text = openedText(security, bytes.slice())
          assert.equal(text[0], 1, `frame ${frame} holds a packet of version 1`)
          salt = bytes.slice(0, 16)
          assert.deepEqual(sealed(again, text), bytes, `frame ${frame}`)
        }
      })
    }

    for (const { cipher, hash } of COMBINATIONS) {
      it(`produces packets that ${direct ? 'node:crypto' : 'OpenSSL'} can read, with ${cipher === 'none' ? 'no cipher' : cipher} and a ${hash} HMAC`, () => {
        const [one, other] = [create({ cipher, hash, direct }), create({ cipher, hash, direct: !direct })]
        for (const length of [1, 15, 16, 17, 1446, 65536]) {
          const text = plaintext(length)
          const packet = sealed(one, text)
          assert.deepEqual(openedText(other, packet), text)
        }
      })
    }

    it('rejects a packet with any single bit flipped, and leaves it unmodified', () => {
      for (const cipher of ['aes256', 'none']) {
        const security = create({ cipher, direct })
        const packet = sealed(security, plaintext(26))
        for (let bit = 0; bit < packet.length * 8; bit++) {
          const forged = packet.slice()
          forged[bit >> 3]! ^= 1 << (bit & 7)
          const before = forged.slice()
          assert.equal(security.open(forged, 0, forged.length), 'digest')
          assert.deepEqual(forged, before)
        }
      }
    })

    it('rejects truncated and extended packets', () => {
      const security = create({ direct })
      const packet = sealed(security, plaintext(40))
      for (let length = 0; length < packet.length; length++) {
        const expected = length <= 32 ? 'size' : 'digest'
        assert.equal(security.open(packet.slice(0, length), 0, length), expected, `${length} bytes`)
        assert.equal(security.open(packet.slice(packet.length - length), 0, length), expected)
      }
      assert.equal(security.open(Uint8Array.from([...packet, 0]), 0, packet.length + 1), 'digest')
    })

    it('rejects packets made with another key, digest or cipher', () => {
      const security = create({ direct })
      const key = testKey(128)
      key[127]! ^= 1
      for (const other of [{ key }, { hash: 'sha512' }, { hash: 'md5' }]) {
        const packet = sealed(create({ ...other, direct }), plaintext(100))
        assert.equal(security.open(packet, 0, packet.length), 'digest')
      }
      // One padding in 256 looks right by chance: with this salt, it does not.
      const salts = (bytes: Uint8Array, off: number) => bytes.fill(0, off, off + 16)
      const short = sealed(create({ cipher: 'aes128', salts, direct }), plaintext(100))
      assert.equal(security.open(short, 0, short.length), 'padding')
    })

    it('rejects authenticated but malformed packets: no body, half a block, invalid padding', () => {
      // A node without a cipher signs whatever it is given.
      const signer = create({ cipher: 'none', direct })
      const security = create({ direct })
      const rejects = (body: Uint8Array) => {
        const packet = sealed(signer, body)
        return security.open(packet, 0, packet.length)
      }
      assert.equal(rejects(plaintext(16)), 'short')
      assert.equal(rejects(plaintext(5)), 'short')
      assert.equal(rejects(plaintext(16 + 24)), 'padding')
      // This byte of the previous block determines what the last byte decrypts to.
      const packet = sealed(security, plaintext(31))
      const accepted = Array.from({ length: 256 }, (_, value) => {
        const body = packet.slice(0, 48)
        body[31]! ^= value
        return rejects(body)
      }).filter(failure => failure === undefined)
      assert.equal(accepted.length, 1, 'only with the padding that was there')
    })

    it('never repeats a salt', () => {
      const security = create({ direct })
      const salts = new Set<string>()
      for (let i = 0; i < 1000; i++) salts.add(Buffer.from(sealed(security, plaintext(1)).slice(0, 16)).toString('hex'))
      assert.equal(salts.size, 1000)
    })

    it('does not touch memory outside the given byte range', () => {
      const security = create({ direct })
      const bytes = new Uint8Array(100)
      assert.throws(() => security.seal(bytes, 0, 60), RangeError)
      assert.throws(() => security.seal(bytes, -1, 10), RangeError)
      assert.throws(() => security.open(bytes, 50, 51), RangeError)
      assert.deepEqual(bytes, new Uint8Array(100))
    })

    it('works on every kind of JavaScript memory buffer', () => {
      const security = create({ direct })
      const text = plaintext(3)
      for (const make of [
        () => new Uint8Array(64),
        () => new Uint8Array(new SharedArrayBuffer(64)),
        () => new Uint8Array(new ArrayBuffer(100), 36),
        () => Buffer.from(new Uint8Array(64)),
      ]) {
        const bytes = make()
        bytes.set(text, 16)
        assert.equal(security.seal(bytes, 0, 3), 64)
        assert.equal(security.open(bytes, 0, 64), undefined)
        assert.deepEqual(Uint8Array.from(bytes.subarray(16, 19)), text)
      }
    })
  })
}

it('knet packet encryption is disabled if both cipher and hash are none', () => {
  assert.equal(createPacketSecurity({ model: 'nss', cipher: 'none', hash: 'none', key: testKey(128) }), undefined)
})

it('knet packet encryption reports an unknown algorithm by name', () => {
  for (const direct of [true, false]) {
    assert.throws(() => create({ hash: 'crc32', direct }), { code: 'UNAVAILABLE_ALGORITHM', message: /crc32/ })
  }
})
