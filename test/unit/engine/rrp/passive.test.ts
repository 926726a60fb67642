import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { mcastPacket, RecordedRings, RRP_PARAMETERS, tokenPacket } from '../../../support/engine/redundant-rings.js'

const [RING0, RING1, BOTH] = [1, 2, 3]

/** Tokens that arrive on these rings, one after the other, each answered by one that is sent. */
function visits(node: RecordedRings, rings: readonly number[], firstSeq = 0): number[] {
  return rings.map((ring, index) => {
    node.receive(ring, tokenPacket(firstSeq + index))
    return node.rings.tokenRings(2)
  })
}

function alternating(count: number): number[] {
  return Array.from({ length: count }, (_, index) => (index + 1) % 2)
}

describe('the redundant ring protocol in passive mode', () => {
  it('alternates multicasts between the rings, starting with ring 1', () => {
    const { rings } = new RecordedRings('passive')
    assert.deepEqual(
      [1, 2, 3, 4].map(() => rings.multicastRings()),
      [RING1, RING0, RING1, RING0],
    )
  })

  it('alternates tokens between the rings, independently of multicasts', () => {
    const node = new RecordedRings('passive')
    node.rings.multicastRings()
    assert.deepEqual(visits(node, [1, 0, 1, 0]), [RING1, RING0, RING1, RING0])
  })

  it('sends a retransmitted token, and the next few tokens, on both rings', () => {
    const node = new RecordedRings('passive')
    visits(node, [1, 0])
    assert.equal(node.rings.tokenRings(2), BOTH)
    const next = visits(node, alternating(12), 50)
    assert.deepEqual(next, [...new Array<number>(9).fill(BOTH), RING1, RING0, RING1])
    // A copy of the last token is no new one.
    node.receive(1, tokenPacket(61))
    assert.equal(node.rings.tokenRings(2), BOTH)
  })

  it('delivers every packet immediately, including duplicates', () => {
    const node = new RecordedRings('passive')
    const packets = [tokenPacket(5), tokenPacket(5), mcastPacket(1), mcastPacket(1)]
    for (const [index, packet] of packets.entries()) node.receive(index % 2, packet)
    assert.deepEqual(node.delivered, packets)
  })

  it('marks a ring FAULTY when it lags the other ring by more tokens than the threshold', () => {
    const node = new RecordedRings('passive')
    visits(node, alternating(20))
    const { problemCountThreshold } = RRP_PARAMETERS
    for (let i = 0; i < problemCountThreshold; i++) node.receive(0, tokenPacket(100 + i))
    assert.deepEqual(node.news(), [])
    node.receive(0, tokenPacket(200))
    assert.deepEqual(node.news(), ['faulty 1'])
    assert.deepEqual(
      [1, 2].map(() => node.rings.multicastRings()),
      [RING0, RING0],
    )
    assert.equal(node.rings.tokenRings(2), RING0)
  })

  it('uses a separate fault threshold for lost multicasts and commit tokens than for regular tokens', () => {
    const node = new RecordedRings('passive')
    const commit = mcastPacket(0)
    commit[0] = 4
    const { problemCountMcastThreshold } = RRP_PARAMETERS
    for (let i = 0; i < problemCountMcastThreshold; i++) node.receive(1, i % 2 === 0 ? commit : mcastPacket(i))
    assert.deepEqual(node.news(), [])
    node.receive(1, commit)
    assert.deepEqual(node.news(), ['faulty 0'])
  })

  it('delivers packets that arrive on a FAULTY ring', () => {
    const node = new RecordedRings('passive')
    for (let i = 0; i < 11; i++) node.receive(0, tokenPacket(i))
    assert.equal(node.rings.status(1).faulty, true)
    node.receive(1, mcastPacket(7))
    assert.deepEqual(node.delivered.at(-1), mcastPacket(7))
  })

  it('sends multicasts on ring 0, and tokens on the last ring used, when all rings are FAULTY', () => {
    const node = new RecordedRings('passive')
    visits(node, [1])
    for (let i = 0; i < 12; i++) node.receive(0, tokenPacket(10 + i))
    for (let i = 0; i < 300; i++) node.receive(1, mcastPacket(i))
    assert.deepEqual(node.news(), ['faulty 1', 'faulty 0'])
    assert.equal(node.rings.multicastRings(), RING0)
    assert.equal(node.rings.tokenRings(2), RING1)
  })

  it('resets the counters of all rings when they are re-enabled', () => {
    const node = new RecordedRings('passive')
    for (let i = 0; i < 11; i++) node.receive(0, tokenPacket(i))
    node.rings.enableAll(0)
    assert.deepEqual(node.news(), ['faulty 1', 'enabled 0', 'enabled 1'])
    for (let i = 0; i < 10; i++) node.receive(0, tokenPacket(20 + i))
    assert.deepEqual(node.news(), [])
    node.receive(0, tokenPacket(40))
    assert.deepEqual(node.news(), ['faulty 1'])
  })

  it('tolerates the loss of one token in twelve on a ring, but not of one in three', () => {
    const node = new RecordedRings('passive')
    // One in twelve tokens on ring 1 is lost: 50 in all.
    for (let i = 0; i < 1200; i++) {
      node.receive(0, tokenPacket(2 * i))
      if (i % 12 > 0) node.receive(1, tokenPacket(2 * i + 1))
    }
    assert.deepEqual(node.news(), [])
    // Losing one token in three exceeds the tolerance.
    for (let i = 0; i < 200; i++) {
      node.receive(0, tokenPacket(5000 + 2 * i))
      if (i % 3 > 0) node.receive(1, tokenPacket(5001 + 2 * i))
    }
    assert.deepEqual(node.news(), ['faulty 1'])
  })

  it('never marks a ring FAULTY if it is the only ring', () => {
    for (const mode of ['none', 'passive', 'active'] as const) {
      const node = new RecordedRings(mode, { rings: 1 })
      assert.deepEqual(visits(node, [0, 0, 0]), [RING0, RING0, RING0])
      for (let i = 0; i < 500; i++) node.receive(0, mcastPacket(i))
      assert.equal(node.rings.multicastRings(), RING0)
      assert.equal(node.delivered.length, 503)
      node.pass(10_000)
      assert.deepEqual(node.news(), [])
    }
    assert.throws(() => new RecordedRings('none'), /2 rings without redundancy/)
    assert.throws(() => new RecordedRings('passive', { rings: 3 }), /3 rings/)
  })
})
