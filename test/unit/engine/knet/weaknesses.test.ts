// The kinds of faults that were published for kronosnet, on a network in memory without encryption.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { DATA_HEADER, KnetType, packetType, writeDataHeader } from '../../../../src/engine/knet/packets.js'
import { KNET_PACKET_MAX } from '../../../../src/engine/knet/types.js'
import { createPacketSecurity } from '../../../../src/runtime/crypto/packet-security.js'
import { addressOf, KnetNet, message } from '../../../support/engine/knet-net.js'

const LINK_FIELD = 6

describe('a control packet that names another link than its address has (CVE-2026-15812)', () => {
  /** Whether node 1 has its links to node 2 up, after the packets of link 1 have come from `from` for a second. */
  function linksAfter(
    from: string,
    blockUnlistedIps: boolean,
    security?: () => ReturnType<typeof createPacketSecurity>,
  ) {
    const net = new KnetNet({ nodes: 3, links: 2, settings: { blockUnlistedIps }, ...(security && { security }) })
    net.run(300)
    const held: Uint8Array[] = []
    net.pass = datagram => {
      if (datagram.from !== 2 || datagram.to !== 1 || datagram.link !== 1) return true
      held.push(datagram.bytes)
      return false
    }
    for (let ms = 0; ms < 1000; ms++) {
      net.run(1)
      for (const bytes of held.splice(0)) net.endpoint(1).receive(net.now, bytes, 0, bytes.length, from)
    }
    return net.linksUp(1, 2)
  }

  for (const blockUnlistedIps of [true, false]) {
    it(`does not keep that link up, with block_unlisted_ips: ${blockUnlistedIps ? 'yes' : 'no'}`, () => {
      assert.deepEqual(linksAfter(addressOf(2, 1), blockUnlistedIps), [true, true])
      for (const from of [addressOf(2, 0), addressOf(3, 1), addressOf(9, 1)])
        assert.deepEqual(linksAfter(from, blockUnlistedIps), [true, false], from)
    })
  }

  it('is accepted only if it is authenticated, and block_unlisted_ips is off', () => {
    const key = new Uint8Array(256).fill(7)
    const security = () => createPacketSecurity({ model: 'nss', cipher: 'none', hash: 'sha256', key })
    assert.deepEqual(linksAfter(addressOf(2, 0), false, security), [true, true])
    assert.deepEqual(linksAfter(addressOf(2, 0), true, security), [true, false])
  })

  it('gets no reply if the link does not exist', () => {
    const net = new KnetNet({ nodes: 2, links: 1 })
    net.run(300)
    const sent = net.sent.filter(({ from }) => from === 2)
    const replies = (type: number, link: number): number => {
      const bytes = sent.findLast(each => packetType(each.bytes, 0) === type)!.bytes.slice()
      bytes[LINK_FIELD] = link
      const before = net.sent.length
      net.endpoint(1).receive(net.now, bytes, 0, bytes.length, addressOf(2, 0))
      return net.sent.length - before
    }
    for (const type of [KnetType.ping, KnetType.pong, KnetType.probe, KnetType.probeReply])
      for (let link = 1; link < 256; link++) assert.equal(replies(type, link), 0)
    assert.equal(replies(KnetType.ping, 0), 1)
    assert.deepEqual(net.linksUp(1, 2), [true])
  })
})

describe('malformed fragments (CVE-2026-15813)', () => {
  /** The lengths that node 1 delivers after these fragments of one packet, each a number and a length. */
  function delivered(count: number, ...fragments: (readonly [number, number])[]): number[] {
    const net = new KnetNet({ nodes: 2, links: 1 })
    net.run(300)
    for (const [fragment, length] of fragments) {
      const bytes = new Uint8Array(DATA_HEADER + length)
      writeDataHeader(bytes, 0, 2, 1, 0, true, count, fragment)
      bytes.set(message(length), DATA_HEADER)
      net.inject({ from: 2, to: 1, link: 0, bytes })
    }
    net.run(1)
    return net.lengthsAt(1)
  }
  const numbered = (count: number) => Array.from({ length: count }, (_, i) => [i + 1, 20] as const)

  it('are dropped if their count is 0 or 255', () => {
    assert.deepEqual(delivered(254, ...numbered(254)), [254 * 20])
    assert.deepEqual(delivered(255, ...numbered(255)), [])
    assert.deepEqual(delivered(0, [0, 20], [1, 20]), [])
  })

  it('neither complete nor damage a packet if their number is 0 or above the count', () => {
    for (const number of [0, 3, 254, 255]) {
      assert.deepEqual(delivered(2, [1, 20], [number, 20]), [])
      assert.deepEqual(delivered(2, [number, 99], [1, 20], [number, 20], [2, 15]), [35])
    }
  })

  it('never add up to more than the largest packet, in either order', () => {
    const first = [1, 60_000] as const
    for (const length of [KNET_PACKET_MAX, KNET_PACKET_MAX + 1, 120_000]) {
      const last = [2, length - first[1]] as const
      const expected = length <= KNET_PACKET_MAX ? [length] : []
      assert.deepEqual(delivered(2, first, last), expected)
      assert.deepEqual(delivered(2, last, first), expected)
    }
  })
})
