import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { mcastPacket, RecordedRings, RRP_PARAMETERS, tokenPacket } from '../../../support/engine/redundant-rings.js'

const BOTH = 3
const { tokenExpiredTimeoutMs, problemCountTimeoutMs, problemCountThreshold } = RRP_PARAMETERS

/** Tokens that come on this ring only, each late enough to be a problem of the other. */
function missOn(node: RecordedRings, other: number, count: number, firstSeq = 100): void {
  for (let i = 0; i < count; i++) {
    node.receive(other, tokenPacket(firstSeq + i))
    node.pass(tokenExpiredTimeoutMs)
  }
}

describe('the redundant ring protocol in active mode', () => {
  it('sends every packet on all rings', () => {
    const { rings } = new RecordedRings('active')
    assert.deepEqual([rings.multicastRings(), rings.tokenRings(2), rings.multicastRings()], [BOTH, BOTH, BOTH])
  })

  it('delivers a token once it has arrived on every ring, and other packets immediately', () => {
    const node = new RecordedRings('active')
    node.receive(0, tokenPacket(1))
    node.receive(1, tokenPacket(1))
    node.delivered.length = 0
    node.receive(0, tokenPacket(2))
    node.receive(0, mcastPacket(1))
    node.receive(1, mcastPacket(1))
    assert.deepEqual(node.delivered, [mcastPacket(1), mcastPacket(1)])
    node.receive(1, tokenPacket(2))
    assert.deepEqual(node.delivered.at(-1), tokenPacket(2))
    node.pass(10_000)
    assert.deepEqual([node.delivered.length, node.news()], [3, []])
  })

  it('delivers a token after a short wait if one copy is missing, and then stops waiting for that ring', () => {
    const node = new RecordedRings('active')
    node.receive(0, tokenPacket(1))
    node.receive(1, tokenPacket(1))
    node.delivered.length = 0
    node.receive(0, tokenPacket(2))
    node.pass(tokenExpiredTimeoutMs / 4)
    assert.deepEqual(node.delivered, [tokenPacket(2)])
    node.receive(0, tokenPacket(3))
    assert.deepEqual(node.delivered, [tokenPacket(2), tokenPacket(3)])
    // Once the token arrives on both rings again, both are waited for again.
    node.receive(1, tokenPacket(3))
    node.delivered.length = 0
    node.receive(0, tokenPacket(4))
    assert.deepEqual(node.delivered, [])
  })

  it('delivers the tokens of a new membership, numbered from 0, while one ring is down', () => {
    const node = new RecordedRings('active')
    for (const ring of [0, 1]) node.receive(ring, tokenPacket(237))
    node.receive(1, tokenPacket(238))
    node.pass(10_000)
    // Each attempt to form the ring begins with the same number.
    for (let attempt = 0; attempt < 3; attempt++) {
      node.delivered.length = 0
      node.receive(1, tokenPacket(0))
      node.pass(tokenExpiredTimeoutMs / 4)
      assert.deepEqual(node.delivered, [tokenPacket(0)], `attempt ${attempt}`)
      node.pass(1000)
    }
  })

  it('delivers a late copy of an old token at once, and keeps waiting for the second copy of the latest token', () => {
    const node = new RecordedRings('active')
    for (const ring of [0, 1]) node.receive(ring, tokenPacket(1))
    node.receive(0, tokenPacket(3))
    node.delivered.length = 0
    node.receive(1, tokenPacket(2))
    assert.deepEqual(node.delivered, [tokenPacket(2)])
    node.receive(1, tokenPacket(3))
    assert.deepEqual(node.delivered, [tokenPacket(2), tokenPacket(3)])
  })

  it('increments the problem count of a ring that delivers no token within the timeout', () => {
    const node = new RecordedRings('active')
    node.receive(0, tokenPacket(7))
    node.pass(tokenExpiredTimeoutMs - 1)
    assert.deepEqual(node.events, [])
    node.pass(1)
    assert.deepEqual(node.events, [{ kind: 'problem', ring: 1, tokenSeq: 7, problems: 1 }])
  })

  it("does not increment a ring's problem count for an occasional lost token copy while tokens keep arriving", () => {
    const node = new RecordedRings('active')
    for (let seq = 0; seq < 1000; seq++) {
      node.receive(0, tokenPacket(seq))
      if (seq % 20 > 0) node.receive(1, tokenPacket(seq))
      node.pass(5)
    }
    assert.deepEqual(node.news(), [])
  })

  it("decrements a ring's problem count over time until it reaches zero", () => {
    const node = new RecordedRings('active')
    missOn(node, 0, 2)
    node.events.length = 0
    node.pass(3 * problemCountTimeoutMs)
    assert.deepEqual(node.events, [
      { kind: 'forgiven', ring: 1, problems: 1 },
      { kind: 'forgiven', ring: 1, problems: 0 },
    ])
    assert.equal(node.rings.nextDeadline(), Number.POSITIVE_INFINITY)
  })

  it('marks a ring FAULTY at the problem threshold, and then neither sends on it nor waits for it', () => {
    const node = new RecordedRings('active')
    missOn(node, 1, problemCountThreshold + 1)
    assert.deepEqual(node.events.at(-1), { kind: 'faulty', ring: 0, tokenSeq: 110 })
    assert.deepEqual([node.rings.multicastRings(), node.rings.tokenRings(2)], [2, 2])
    node.delivered.length = 0
    node.receive(1, tokenPacket(200))
    assert.deepEqual(node.delivered, [tokenPacket(200)])
  })

  it('delivers a token that arrived only on a FAULTY ring', () => {
    const node = new RecordedRings('active')
    node.rings.tokenRings(2)
    missOn(node, 0, 2 * problemCountThreshold)
    assert.equal(node.rings.status(1).faulty, true)
    node.delivered.length = 0
    node.receive(1, tokenPacket(300))
    node.pass(tokenExpiredTimeoutMs)
    assert.deepEqual(node.delivered, [tokenPacket(300)])
    assert.equal(node.rings.status(0).faulty, false)
  })

  it('sends on ring 0, and delivers every token, when all rings are FAULTY', () => {
    const node = new RecordedRings('active', { parameters: { ...RRP_PARAMETERS, problemCountThreshold: 2 } })
    missOn(node, 0, 3)
    missOn(node, 1, 3, 200)
    assert.deepEqual([node.rings.status(0).faulty, node.rings.status(1).faulty], [true, true])
    assert.deepEqual([node.rings.multicastRings(), node.rings.tokenRings(2)], [1, 1])
    node.delivered.length = 0
    node.receive(1, tokenPacket(300))
    assert.deepEqual(node.delivered, [tokenPacket(300)])
  })

  it('delivers the first tokens of a new membership despite their lower sequence numbers', () => {
    const node = new RecordedRings('active')
    for (const ring of [0, 1]) node.receive(ring, tokenPacket(5000))
    node.delivered.length = 0
    node.receive(0, tokenPacket(0))
    assert.deepEqual(node.delivered, [tokenPacket(0)])
    for (const ring of [0, 1]) node.receive(ring, tokenPacket(1))
    assert.deepEqual(node.delivered.at(-1), tokenPacket(1))
  })

  it('handles token sequence numbers that wrap at 2^32, in either byte order', () => {
    const node = new RecordedRings('active')
    for (const seq of [0xfffffffe, 0xffffffff, 0, 1]) {
      node.delivered.length = 0
      node.receive(0, tokenPacket(seq, seq % 2 === 0))
      node.receive(1, tokenPacket(seq, seq % 2 === 0))
      assert.equal(node.delivered.length > 0, true, `token ${seq}`)
    }
    node.pass(10_000)
    assert.deepEqual(node.news(), [])
  })
})
