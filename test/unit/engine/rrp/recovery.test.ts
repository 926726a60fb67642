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

describe('a FAULTY ring', () => {
  it('is tested from time to time, on itself, by way of the node that gets the token', () => {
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

  it('is used again when its test has come back and the activate message round', () => {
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

  it('is used again when another node says so, which also the next one is told', () => {
    const node = withFaultyRing()
    node.receive(1, ringTestPacket(ACTIVATE, 1, 3))
    assert.deepEqual(node.news(), ['recovered 1'])
    assert.deepEqual(node.sent, [{ ring: 1, nodeId: 2, bytes: ringTestPacket(ACTIVATE, 1, 3) }])
  })

  it('is the one on which a message comes, not the one that it names', () => {
    const node = withFaultyRing()
    node.receive(0, ringTestPacket(ACTIVATE, 1, 3))
    assert.equal(node.rings.status(1).faulty, true)
    node.receive(1, ringTestPacket(ACTIVATE, 0, 3))
    assert.equal(node.rings.status(1).faulty, false)
  })

  it('is used again when an administrator says so', () => {
    const node = withFaultyRing()
    node.rings.enableAll(0)
    assert.deepEqual(node.news(), ['enabled 0', 'enabled 1'])
    node.pass(10 * PERIOD)
    assert.deepEqual(node.sent, [])
  })

  it('is used again after the time of a test when the node is alone', () => {
    const node = withFaultyRing()
    node.rings.alone()
    node.pass(PERIOD)
    assert.deepEqual([node.news(), node.sent], [['recovered 1'], []])
  })
})

describe('a ring that works', () => {
  it('is recovered without a word, except by 1.4', () => {
    for (const [tellsEveryRecovery, kind] of [
      [false, 'enabled 1'],
      [true, 'recovered 1'],
    ] as const) {
      const node = new RecordedRings('active', { tellsEveryRecovery })
      node.receive(1, ringTestPacket(ACTIVATE, 1, 3))
      assert.deepEqual(node.news(), [kind])
    }
  })

  it('passes tests of other nodes on as they came, in their byte order, without what an envelope left behind', () => {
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

describe('a node that lies', () => {
  it('has its tests passed on once in half a period, not round and round', () => {
    const node = withFaultyRing()
    for (let i = 0; i < 1000; i++) node.receive(1, ringTestPacket(TEST, 1, 55))
    assert.equal(node.sent.length, 1)
    node.pass(PERIOD / 2 + 1)
    node.receive(1, ringTestPacket(TEST, 1, 55))
    assert.equal(node.sent.length, 2)
  })

  it('gets no more messages out of this node than it sends, and nothing else', () => {
    const node = withFaultyRing()
    for (let i = 0; i < 1000; i++) node.receive(i % 2, ringTestPacket(TEST, -i, i * 7919))
    assert.ok(node.sent.length <= 1000)
    assert.deepEqual([node.news(), node.rings.status(1).faulty], [[], true])
  })

  it('may send packets that are cut anywhere: what is too short for a verdict goes to the node, which rejects it', () => {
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

  it('cannot hold tokens back with one as long as a datagram, nor with any number', () => {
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
