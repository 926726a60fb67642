import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { isPacket, KnetType, PING_LENGTH, writePing } from '../../../../src/engine/knet/packets.js'
import { SecuritySlots } from '../../../../src/engine/knet/security-slots.js'
import type { PacketSecurity } from '../../../../src/engine/knet/types.js'
import { createPacketSecurity } from '../../../../src/runtime/crypto/packet-security.js'

const KEY = new Uint8Array(128).fill(7)
const CIPHERS = ['none', 'aes128', 'aes256'] as const
const PACKETS = 500
/** The previous keys are discarded this long after a change, in ms. */
const LINGER_MS = 5000

function security(cipher: string): PacketSecurity {
  return createPacketSecurity({ model: 'nss', cipher, hash: 'sha256', key: KEY })!
}

function ping(by: PacketSecurity, number: number): Uint8Array {
  const bytes = new Uint8Array(200)
  writePing(bytes, by.headroom, 2, 0, number, number, true, false)
  return bytes.slice(0, by.seal(bytes, 0, PING_LENGTH))
}

function clearPing(): Uint8Array {
  const bytes = new Uint8Array(PING_LENGTH)
  writePing(bytes, 0, 2, 0, 1, 1, true, false)
  return bytes
}

/** How many of the packets of a peer with this cipher are opened to what they were. */
function opened(slots: SecuritySlots, cipher: string, now = 0): number {
  const peer = security(cipher)
  let count = 0
  for (let number = 1; number <= PACKETS; number++) {
    const bytes = ping(peer, number)
    if (!slots.open(now, bytes, 0, bytes.length, 'peer') || slots.length !== PING_LENGTH) continue
    if (bytes[slots.off + 1] === KnetType.ping && bytes[slots.off + 24] === (number & 0xff)) count++
  }
  return count
}

describe('a change of the knet cipher without a new key', () => {
  const inWords = (cipher: string) => (cipher === 'none' ? 'no encryption' : cipher)
  for (const from of CIPHERS) {
    for (const to of CIPHERS) {
      if (from === to) continue
      it(`keeps both old and new packets readable during a switch from ${inWords(from)} to ${inWords(to)}`, () => {
        const slots = new SecuritySlots(security(from), () => {})
        slots.load(security(to))
        assert.equal(opened(slots, from), PACKETS)
        assert.equal(slots.ahead, false)
        assert.equal(opened(slots, to), PACKETS)
        assert.equal(slots.ahead, true)
        slots.activate()
        assert.equal(opened(slots, to), PACKETS)
        assert.equal(opened(slots, from), PACKETS)
        slots.cleanUp(0)
        assert.equal(opened(slots, to, LINGER_MS), PACKETS)
        assert.equal(opened(slots, from, LINGER_MS), 0)
      })
    }
  }
})

describe('a knet peer with a different key', () => {
  it('is reported as a key mismatch, even while unencrypted packets are still accepted', () => {
    const lines: string[] = []
    const slots = new SecuritySlots(undefined, (_level, _subsystem, text) => lines.push(text))
    slots.load(security('aes256'))
    slots.activate()
    slots.cleanUp(0)
    const other = createPacketSecurity({ model: 'nss', cipher: 'aes256', hash: 'sha256', key: new Uint8Array(128) })!
    const bytes = ping(other, 1)
    assert.equal(slots.open(0, bytes, 0, bytes.length, 'peer'), false)
    assert.equal(slots.refusal, 'key')
    assert.match(lines.join(), /^Digest does not match\. Check crypto key .* from=peer/)
  })
})

describe('a knet peer that still uses the previous encryption settings', () => {
  const keys = { sealed: security('aes256'), clear: undefined }
  for (const [from, to] of [
    ['clear', 'sealed'],
    ['sealed', 'clear'],
  ] as const) {
    it(`is accepted for only a few seconds after encryption is turned ${to === 'sealed' ? 'on' : 'off'}`, () => {
      const slots = new SecuritySlots(keys[from], () => {})
      slots.load(keys[to])
      slots.activate()
      const hears = (now: number) => {
        const bytes = from === 'sealed' ? ping(keys.sealed, 1) : clearPing()
        return slots.open(now, bytes, 0, bytes.length, 'peer') && isPacket(bytes, slots.off, slots.length)
      }
      assert.equal(hears(0), true)
      assert.equal(slots.behind, false)
      slots.cleanUp(0)
      // Other changes do not shorten the time.
      slots.load(security('aes128'))
      slots.activate()
      slots.cleanUp(LINGER_MS - 1)
      assert.equal(hears(LINGER_MS - 1), true)
      assert.deepEqual([slots.behind, slots.refusal], [true, from === 'clear' ? 'unsealed' : 'key'])
      assert.equal(hears(LINGER_MS), false)
    })
  }
})
