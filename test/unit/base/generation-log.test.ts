// The advice about totem.wire, for captured packets of real daemons.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { GenerationLog, SECAUTH_PACKETS } from '../../../src/base/generation-log.js'
import { captureTitle } from '../../support/captures/capture-titles.js'
import { securedDatagrams } from '../../support/captures/legacy-captures.js'

/** The log of a node that receives one of these packets every `intervalMs`. */
function logOf(ownWire: string, packets: readonly Uint8Array[], intervalMs = 0): string[] {
  const lines: string[] = []
  const log = new GenerationLog((_level, _subsystem, text) => lines.push(text), ownWire)
  for (const [i, packet] of packets.entries()) {
    log.unreadable(i * intervalMs, Buffer.concat([Buffer.alloc(3), packet, Buffer.alloc(3, 9)]), 3, packet.length, 'A')
  }
  return lines
}

const captured = (name: string) => securedDatagrams(name).map(({ bytes }) => bytes)
const advice = (lines: readonly string[]) => lines.map(line => /"(wire: .*)"/.exec(line)?.[1])

describe('the log advice about packets of an older protocol version', () => {
  for (const [name, wire, other] of [
    ['legacy24-udp-plain-3n', '2.4', '1.4'],
    ['legacy24-crypto-aes256-sha1-2n', '2.4', '1.4'],
    ['legacy24-crypto-none-sha384-2n', '2.4', '1.4'],
    ['legacy14-udp-plain-3n', '1.4', '2.4'],
    ['legacy14-secauth-sober128-2n', '1.4', '2.4'],
    ['legacy14-secauth-nss-2n', '1.4', '2.4'],
  ] as const) {
    it(`suggests the setting "wire: ${wire}", unless it is already set, for ${captureTitle(name)}`, () => {
      const packets = captured(name)
      for (const own of ['3', other]) assert.deepEqual(advice(logOf(own, packets)), [`wire: ${wire}`])
      assert.deepEqual(logOf(wire, packets), [])
    })
  }

  it('is rate-limited to one line a minute', () => {
    const [packet] = captured('legacy24-udp-plain-3n')
    const lines = logOf('3', Array(6000).fill(packet), 100)
    assert.equal(lines.length, 15)
    assert.match(lines.at(-1) ?? '', /suppressed=599$/)
  })

  it('appears only after several consecutive packets if they are encrypted 1.x packets', () => {
    const packets = captured('legacy14-secauth-sober128-2n')
    assert.deepEqual(logOf('3', packets.slice(0, SECAUTH_PACKETS - 1)), [])
    assert.equal(logOf('3', packets.slice(0, SECAUTH_PACKETS)).length, 1)
  })
})

describe('no advice about the protocol version is logged for', () => {
  for (const name of ['knet-aes256-sha256-2n', 'knet-none-2n', 'udpu-join-leave']) {
    it(captureTitle(name), () => assert.deepEqual(logOf('3', captured(name)), []))
  }

  it('padded datagrams of unrelated software', () => {
    assert.deepEqual(logOf('3', Array(20).fill(Buffer.concat([Buffer.from('hello'), Buffer.alloc(60)]))), [])
  })
})
