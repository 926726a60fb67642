import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createCommitToken, createMcastHeader } from '../../../../../src/base/wire/generation.js'
import { createGeneration3 } from '../../../../../src/base/wire/generation3.js'
import {
  agreedWindow,
  isForwardingAgreed,
  offerForwarding,
  offerWindow,
} from '../../../../../src/engine/totem/membership/window-offer.js'
import { ORDINARY } from '../../../../../src/engine/totem/ordering/receive-log.js'
import { DEFAULT_TOTEM_PARAMETERS } from '../../../../../src/engine/totem/parameters.js'
import { ForwardingRing, UPLINK_MBIT } from '../../../../support/engine/forwarding-ring.js'

const { maxMessages, windowSize, netMtu } = DEFAULT_TOTEM_PARAMETERS

describe('a ring that forwards bulk traffic from node to node', () => {
  for (const nodes of [3, 6]) {
    it(`reaches most of the link bandwidth with ${nodes} nodes`, () => {
      const ms = 1400
      const direct = new ForwardingRing({ nodes, changesOf: () => ({ forwardsBulk: false }) }).flood(ms).frames
      const { frames } = new ForwardingRing({ nodes }).floodUntilFaster().flood(ms)
      assert.ok(frames > 0.75 * (nodes - 1) * direct, `${frames} frames, ${direct} with direct sends`)
      assert.ok(frames * netMtu > 0.8 * UPLINK_MBIT * 125 * ms, `${frames} frames`)
    })
  }

  it('sends a frame once to each other member, even if it arrives twice', () => {
    const ring = new ForwardingRing().floodUntilFaster()
    ring.loses = ({ bytes, to }) => {
      if (to === 2) ring.network.inject(bytes, to)
      return false
    }
    ring.flood(600)
    const { seq } = ring.hops.find(({ from }) => from === 1)!
    const route = ring.hops.filter(hop => hop.seq === seq).map(({ from, to }) => `${from}>${to}`)
    assert.deepEqual(route, ['1>2', '2>3', '3>4'])
  })

  it('sends more frames per token visit, within the same window', () => {
    const ring = new ForwardingRing({ nodes: 8 }).floodUntilFaster()
    ring.flood(1000)
    assert.equal(Math.max(...ring.visits.map(({ frames }) => frames)), 4 * maxMessages)
    assert.ok(ring.visits.every(({ fcc }) => fcc <= windowSize))
  })

  it('lets the sender, not the relay, retransmit when a relay has lost a whole batch', () => {
    const ring = new ForwardingRing().floodUntilFaster()
    ring.flood(600)
    ring.loses = ({ from, isForwarded }) => from === 2 && isForwarded
    ring.flood(4000)
    assert.deepEqual(
      [1, 2].filter(nodeId => ring.member(nodeId).ring.stats.mcast_retx > 0),
      [1],
    )
  })

  it('sends light traffic directly', () => {
    const ring = new ForwardingRing().floodUntilFaster()
    ring.flood(600)
    const routesOf = (nodeId: number) =>
      new Set(ring.hops.filter(({ origin }) => origin === nodeId).map(hop => hop.isForwarded))
    assert.deepEqual([...routesOf(1)], [true])
    assert.deepEqual([...routesOf(4)], [false])
  })

  it('limits the bytes per token visit during RECOVERY after a member fails', () => {
    const ring = new ForwardingRing({ nodes: 3, netMtu: 20_000, portOf: () => ({ uplinkMbit: 20 }) }).floodUntilFaster()
    ring.floodUntil(() => ring.visits.some(({ frames }) => frames === maxMessages))
    ring.network.kill(2)
    while (ring.member(1).ring.members.length > 2 && ring.network.now < 30_000) ring.network.run(10)
    const recovered = ring.visits.filter(({ isRecovery }) => isRecovery).map(({ frames }) => frames)
    assert.equal(Math.max(...recovered), Math.floor((256 << 10) / 20_000))
  })
})

describe('a trial of node-to-node forwarding', () => {
  for (const relay of [2, 3]) {
    it(`costs less than a rotation, and is not repeated soon, if relay node ${relay} loses frames`, () => {
      const options = { netMtu: 64_000, portOf: () => ({ uplinkMbit: 20 }) }
      const rotationMs = (3 * maxMessages * options.netMtu) / (20 * 125)
      const ring = new ForwardingRing(options)
      ring.loses = ({ from, origin }) => from === relay && origin !== relay
      ring.floodUntil(() => ring.forwarded.length > 0)
      const startedAt = ring.network.now
      ring.floodUntil(() => ring.member(4).story.length > 1)
      assert.ok(ring.network.now - startedAt < rotationMs, `${ring.network.now - startedAt} ms`)
      ring.floodUntil(() => ring.forwarded.length > 0 || ring.network.now > startedAt + 8000)
      assert.ok(ring.network.now > startedAt + 8000)
    })
  }
})

describe('a ring member that receives frames through node-to-node forwarding', () => {
  /** A frame of node 1 as node 4 receives it, with the first sequence number of the current ring. */
  function inject(ring: ForwardingRing, text: string, part = {}) {
    const wire = createGeneration3()
    const { nodeId: rep, seq } = ring.member(4).changes.at(-1)!.ring
    const bytes = Buffer.concat([Buffer.alloc(wire.mcastHeaderLength), Buffer.from(text)])
    const header = { nodeId: 1, systemFrom: 1, targetNodeId: 4, seq: 1, encapsulated: ORDINARY, ring: { rep, seq } }
    wire.writeMcast({ ...createMcastHeader(), ...header, ...part }, bytes, 0)
    ring.member(4).ring.receive(ring.network.now, bytes, 0, bytes.length, 'test')
  }

  it('does not reassemble parts from two different rings', () => {
    const ring = new ForwardingRing()
    inject(ring, 'old', { guarantee: 0x200, nodeIdField: 6 })
    ring.network.kill(3)
    ring.network.run(10_000)
    inject(ring, 'est', { guarantee: 0x201, nodeIdField: 6 })
    inject(ring, 'new', { guarantee: 0x200, nodeIdField: 6 })
    assert.equal(ring.member(4).story.at(-1), '1:newest')
  })

  it('retransmits them directly to all members', () => {
    const ring = new ForwardingRing()
    ring.loses = ({ from }) => from === 1
    ring.member(1).send('text')
    ring.floodUntil(() => ring.hops.length > 0, 0)
    inject(ring, 'text')
    ring.network.run(20_000)
    assert.ok(ring.hops.some(({ from }) => from === 4))
    assert.equal(ring.forwarded.length, 0)
  })
})

describe('a ring falls back from node-to-node forwarding to direct sends', () => {
  it('when a member has a slow uplink', () => {
    const ring = new ForwardingRing({ portOf: nodeId => (nodeId === 2 ? { uplinkMbit: 0.3 } : {}) })
    ring.floodUntil(() => ring.verdicts.length > 0).flood(1000)
    assert.deepEqual(ring.verdicts, ['notFaster'])
    assert.equal(ring.forwarded.length, 0)
  })

  for (const lostAt of [2, 4]) {
    it(`when a frame is lost on the hop to node ${lostAt}, and retransmits that frame directly`, () => {
      const ring = new ForwardingRing().floodUntilFaster()
      let lost: number | undefined
      ring.loses = ({ to, seq }) => {
        if (to !== lostAt || lost !== undefined) return false
        lost = seq
        return true
      }
      ring.floodUntil(() => ring.verdicts.includes('loss')).flood(1400)
      assert.ok(ring.hops.some(({ seq, to }) => seq === lost && to === 4))
      assert.equal(ring.forwarded.length, 0)
    })
  }

  it('when the token is lost behind forwarded frames', () => {
    const ring = new ForwardingRing().floodUntilFaster()
    ring.network.kill(3)
    // The backlog drains first, because no trial starts before the ring has had a light rotation.
    ring.network.run(20_000)
    ring.floodUntil(() => ring.member(1).ring.members.length === 3)
    assert.ok(ring.flood(1500).frames > 100)
    assert.equal(ring.forwarded.length, 0)
  })

  for (const nodeId of [1, 3]) {
    it(`while node ${nodeId} has forwarding disabled`, () => {
      const ring = new ForwardingRing().floodUntilFaster()
      ring.reload(nodeId, false)
      ring.floodUntil(() => ring.visits.length > 8)
      assert.ok(ring.flood(800).frames > 0)
      assert.equal(ring.forwarded.length, 0)
      ring.reload(nodeId, true)
      ring.floodUntil(() => ring.forwarded.length > 0)
    })
  }
})

describe('a ring never uses node-to-node forwarding', () => {
  const cases = {
    'with two members': () => new ForwardingRing({ nodes: 2 }),
    'if delay limits its throughput more than bandwidth does': () =>
      new ForwardingRing({ portOf: () => ({ uplinkMbit: 100, delayMs: 30 }) }),
    'if a member neither offers nor vetoes forwarding': () => {
      const ring = new ForwardingRing({ changesOf: nodeId => ({ forwardsBulk: nodeId !== 3 }) })
      ring.reload(3, true)
      return ring
    },
  }
  for (const [name, create] of Object.entries(cases)) {
    it(name, () => {
      const ring = create()
      assert.ok(ring.flood(1500).frames > 50)
      assert.equal(ring.forwarded.length, 0)
    })
  }
})

describe('the capabilities advertised in a commit token', () => {
  /** A C node leaves the field unchanged. An older release clears the bits above its window. */
  function agreed(kinds: readonly string[]) {
    const token = { ...createCommitToken(), members: [1, 2, 3] }
    for (const kind of kinds) {
      if (kind !== 'C') offerWindow(token, 300)
      if (kind === 'older') token.retransFlag &= (1 << 21) - 1
      if (kind === 'current') offerForwarding(token)
    }
    return [isForwardingAgreed(token), agreedWindow(token)]
  }

  it('enable node-to-node forwarding only if no member is a C daemon or an older release', () => {
    const all = ['current', 'current', 'current']
    assert.deepEqual(agreed(all), [true, 300])
    for (const place of all.keys()) {
      assert.deepEqual(agreed(all.with(place, 'older')), [false, 300])
      assert.deepEqual(agreed(all.with(place, 'C')), [false, 0])
    }
  })
})
