import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  mcastPacket,
  RecordedRings,
  RRP_PARAMETERS,
  ringTestPacket,
  tokenPacket,
} from '../../../support/engine/redundant-rings.js'

const PERIOD = RRP_PARAMETERS.autorecoveryCheckTimeoutMs
const [TEST, ACTIVATE] = [6, 7] as const

/** Node 1 with node 2 behind it, and ring 1 FAULTY. */
function withFaultyRing(options: { tellsEveryRecovery?: boolean } = {}): RecordedRings {
  const node = new RecordedRings('passive', options)
  node.rings.tokenRings(2)
  for (let i = 0; i < 11; i++) node.receive(0, tokenPacket(i))
  assert.deepEqual(node.news(), ['faulty 1'])
  return node
}

describe('a FAULTY redundant ring', () => {
  it('is tested periodically by sending a test message over it to the next node', () => {
    const node = withFaultyRing()
    node.pass(PERIOD - 1)
    assert.deepEqual(node.sent, [])
    node.pass(1 + PERIOD)
    const test = { ring: 1, nodeId: 2, bytes: ringTestPacket(TEST, 1, 1) }
    assert.deepEqual(node.sent, [test, test])
    node.rings.tokenRings(3)
    node.pass(PERIOD)
    assert.deepEqual(node.sent.at(-1), { ...test, nodeId: 3 })
  })

  it('is re-enabled once its test message and then an activate message have gone round the ring', () => {
    const node = withFaultyRing()
    node.receive(1, ringTestPacket(TEST, 1, 1))
    assert.deepEqual(node.news(), [])
    assert.deepEqual(node.sent, [{ ring: 1, nodeId: 2, bytes: ringTestPacket(ACTIVATE, 1, 1) }])
    node.receive(1, ringTestPacket(ACTIVATE, 1, 1))
    assert.deepEqual(node.news(), ['recovered 1'])
    assert.equal(node.sent.length, 1)
    node.pass(10 * PERIOD)
    assert.equal(node.sent.length, 1)
    assert.deepEqual(node.rings.status(1), { faulty: false, last: { kind: 'recovered', ring: 1 } })
  })

  it("is re-enabled by another node's activate message, which is forwarded to the next node", () => {
    const node = withFaultyRing()
    node.receive(1, ringTestPacket(ACTIVATE, 1, 3))
    assert.deepEqual(node.news(), ['recovered 1'])
    assert.deepEqual(node.sent, [{ ring: 1, nodeId: 2, bytes: ringTestPacket(ACTIVATE, 1, 3) }])
  })

  it('is re-enabled by an activate message that arrives on it, whichever ring the message names', () => {
    const node = withFaultyRing()
    node.receive(0, ringTestPacket(ACTIVATE, 1, 3))
    assert.equal(node.rings.status(1).faulty, true)
    node.receive(1, ringTestPacket(ACTIVATE, 0, 3))
    assert.equal(node.rings.status(1).faulty, false)
  })

  it('can be re-enabled by an administrator', () => {
    const node = withFaultyRing()
    node.rings.enableAll(0)
    assert.deepEqual(node.news(), ['enabled 0', 'enabled 1'])
    node.pass(10 * PERIOD)
    assert.deepEqual(node.sent, [])
  })

  it('is re-enabled after one test interval if the node is the only member', () => {
    const node = withFaultyRing()
    node.rings.alone()
    node.pass(PERIOD)
    assert.deepEqual([node.news(), node.sent], [['recovered 1'], []])
  })
})

describe('a healthy redundant ring', () => {
  it('is reported as recovered when an activate message arrives, but only with the 1.4 protocol', () => {
    for (const [tellsEveryRecovery, kind] of [
      [false, 'enabled 1'],
      [true, 'recovered 1'],
    ] as const) {
      const node = new RecordedRings('active', { tellsEveryRecovery })
      node.receive(1, ringTestPacket(ACTIVATE, 1, 3))
      assert.deepEqual(node.news(), [kind])
    }
  })

  it("forwards other nodes' test messages in their byte order, without trailing padding", () => {
    const node = new RecordedRings('passive')
    node.rings.tokenRings(2)
    const foreign = ringTestPacket(TEST, 1, 77, false)
    node.receive(1, Buffer.concat([foreign, Buffer.alloc(12)]))
    assert.deepEqual(node.sent, [{ ring: 1, nodeId: 2, bytes: foreign }])
    const own = ringTestPacket(TEST, 0, 1, false)
    node.receive(0, own)
    assert.equal(node.sent.at(-1)!.bytes[0], ACTIVATE)
  })
})

describe('the redundant ring protocol, given a misbehaving peer,', () => {
  it("forwards the peer's test messages at most once per half test interval", () => {
    const node = withFaultyRing()
    for (let i = 0; i < 1000; i++) node.receive(1, ringTestPacket(TEST, 1, 55))
    assert.equal(node.sent.length, 1)
    node.pass(PERIOD / 2 + 1)
    node.receive(1, ringTestPacket(TEST, 1, 55))
    assert.equal(node.sent.length, 2)
  })

  it('sends no more messages than it receives from the peer, and changes no ring state', () => {
    const node = withFaultyRing()
    for (let i = 0; i < 1000; i++) node.receive(i % 2, ringTestPacket(TEST, -i, i * 7919))
    assert.ok(node.sent.length <= 1000)
    assert.deepEqual([node.news(), node.rings.status(1).faulty], [[], true])
  })

  it('passes packets that are too short to classify up to Totem, which rejects them', () => {
    for (const mode of ['passive', 'active'] as const) {
      const node = new RecordedRings(mode)
      for (const packet of [
        tokenPacket(1),
        mcastPacket(1),
        ringTestPacket(TEST, 1, 3),
        ringTestPacket(ACTIVATE, 1, 3),
      ]) {
        for (let length = 0; length < 12; length++) {
          node.delivered.length = 0
          node.receive(0, packet.subarray(0, length))
          assert.deepEqual(node.delivered, [packet.subarray(0, length)])
        }
      }
      assert.deepEqual([node.news(), node.sent], [[], []])
    }
  })

  it('keeps delivering tokens after receiving a token of maximum size or with an arbitrary sequence number', () => {
    const node = new RecordedRings('active')
    for (const ring of [0, 1]) node.receive(ring, tokenPacket(10))
    const long = Buffer.alloc(65_507)
    tokenPacket(0x7fffffff).copy(long)
    node.delivered.length = 0
    node.receive(0, long)
    assert.equal(node.delivered[0]!.length, long.length)
    for (const seq of [0x7ffffff0, 0xffffffff, 0x80000001, 3]) {
      node.receive(1, tokenPacket(seq))
      node.pass(1)
    }
    node.delivered.length = 0
    for (const ring of [0, 1]) node.receive(ring, tokenPacket(11))
    node.pass(RRP_PARAMETERS.tokenExpiredTimeoutMs)
    assert.ok(node.delivered.some(packet => packet.equals(tokenPacket(11))))
  })
})
