// What the single-ring protocol does on the wires of 1.4 and 2.4 (spec: legacy 5 to 7).
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createJoin, type Join, MessageType } from '../../../../src/base/wire/generation.js'
import { createLegacyGeneration } from '../../../../src/base/wire/generation-legacy.js'
import { createGeneration3 } from '../../../../src/base/wire/generation3.js'
import { LEGACY_NAMES, type LegacyName } from '../../../../src/base/wire/legacy-behaviour.js'
import { FAST, RingNetwork } from '../../../support/engine/ring-network.js'

/** Higher node ids have lower addresses. */
function wireOf(name: LegacyName, host: number, nodeId = host) {
  return createLegacyGeneration({ name, nodeId, own: [Uint8Array.of(10, 78, 0, 100 - host)] })
}

function networkOf(name: LegacyName, netMtu = FAST.netMtu): RingNetwork {
  return new RingNetwork({ wire: nodeId => wireOf(name, nodeId), parameters: { ...FAST, netMtu } })
}

/** Nodes 1 to 3 on one ring. */
function form(name: LegacyName) {
  const network = networkOf(name)
  const members = [1, 2, 3].map(id => network.start(id))
  network.run(2000)
  for (const member of members) assert.deepEqual(member.ring.members, [3, 2, 1])
  return { network, members }
}

/** A join of node 1, as one of its ring. */
function joinBytes(name: LegacyName, change: (wire: ReturnType<typeof wireOf>) => Partial<Join>): Uint8Array {
  const wire = wireOf(name, 1)
  for (const id of [2, 3]) wire.learn(id, [Uint8Array.of(10, 78, 0, 100 - id)])
  const procList = [1, 2, 3].map(id => wire.processorOfNode(id))
  const join = { ...createJoin(), nodeId: 1, systemFrom: wire.processorOfNode(1), procList, ...change(wire) }
  const bytes = new Uint8Array(wire.joinLength(join.procList.length, join.failedList.length))
  wire.writeJoin(join, bytes, 0)
  return bytes
}

for (const name of LEGACY_NAMES) {
  describe(`a Totem ring with the ${name} wire format`, () => {
    it('has the lowest address as representative, delivers in total order, and detects a leave immediately', () => {
      const { network, members } = form(name)
      assert.equal(members[0]!.ring.ring.nodeId, 3)
      members[0]!.send('from 1')
      members[2]!.send('from 3')
      network.run(500)
      const said = members.map(({ story }) => story.filter(line => line.includes(':')))
      assert.deepEqual(said[0]!.toSorted(), ['1:from 1', '3:from 3'])
      assert.deepEqual([said[1], said[2]], [said[0], said[0]])
      members[2]!.ring.leave(network.now)
      network.kill(3)
      network.run(FAST.tokenTimeoutMs / 2)
      assert.deepEqual(members[0]!.ring.members, [2, 1])
      assert.ok(!members[0]!.events.some(event => event.kind === 'tokenLost'))
    })

    it('readmits a member that restarts with a different node id', () => {
      // Node 9 has the address of node 3.
      const network = new RingNetwork({ wire: id => wireOf(name, id === 9 ? 3 : id, id) })
      const others = [1, 2].map(id => network.start(id))
      network.start(3)
      network.run(2000)
      assert.deepEqual(others[0]!.ring.members, [3, 2, 1])
      network.kill(3)
      network.start(9)
      network.run(10 * FAST.tokenTimeoutMs)
      for (const member of network.members.values()) assert.deepEqual(member.ring.members, [9, 2, 1])
      const left = others[0]!.changes.flatMap(change => change.left)
      const joined = others[0]!.changes.flatMap(change => change.joined)
      assert.deepEqual([left.includes(3), left.includes(9), joined.filter(id => id === 9)], [true, false, [9]])
    })

    it('increments the stored ring sequence number by one when a node starts', () => {
      const network = networkOf(name)
      const member = network.start(1, 100)
      network.run(500)
      assert.equal(member.ring.ring.seq, 105)
    })
  })
}

describe('a join message from a member of a 1.4 or 2.4 ring', () => {
  function interruptions(name: LegacyName, change: (wire: ReturnType<typeof wireOf>) => Partial<Join>): number {
    const { network, members } = form(name)
    const before = members[1]!.ring.stats.gather_entered
    network.inject(joinBytes(name, change), 2)
    network.run(1)
    const interruptions = members[1]!.ring.stats.gather_entered - before
    network.run(3000)
    for (const member of members) assert.deepEqual(member.ring.members, [3, 2, 1])
    return interruptions
  }

  it('interrupts a 1.4 ring, but not a 2.4 ring, if it lists this node as failed', () => {
    const change = (wire: ReturnType<typeof wireOf>) => ({ failedList: [wire.processorOfNode(2)], ringSeq: 1000 })
    assert.ok(interruptions('1.4', change) > 0)
    assert.equal(interruptions('2.4', change), 0)
  })

  it('does not interrupt the ring if its ring sequence number is older', () => {
    for (const name of LEGACY_NAMES)
      assert.equal(
        interruptions(name, () => ({ ringSeq: 1 })),
        0,
      )
  })
})

describe('a full Totem frame', () => {
  /** The MTU without the IP and UDP headers, and in 2.4 without the envelope. */
  const NET_MTU = { '1.4': 1500 - 28, '2.4': 1500 - 28 - 4 }

  it('carries 1374 bytes in 1.4 and 1270 bytes in 2.4, as in captures of the C daemon', () => {
    const rooms = LEGACY_NAMES.map(name => networkOf(name, NET_MTU[name]).start(1).ring.frameRoom)
    assert.deepEqual(rooms, [1374, 1270])
  })

  it('survives RECOVERY on a 1.4 ring, although encapsulation makes it exceed the MTU', () => {
    const network = networkOf('1.4')
    const members = [1, 2, 3].map(id => network.start(id))
    network.run(2000)
    const wire = wireOf('1.4', 9)
    let longest = 0
    // Node 1 misses what 2 says, and then 3 is gone.
    network.pass = (_from, to, bytes) => {
      const type = wire.open(bytes, 0, bytes.length)
      if (type === MessageType.mcast && wire.header.encapsulated === 1) longest = Math.max(longest, bytes.length)
      return !(to === 1 && type === MessageType.mcast && wire.header.encapsulated === 2)
    }
    const text = 'x'.repeat(members[1]!.ring.frameRoom)
    members[1]!.send(text)
    network.run(5)
    network.kill(3)
    network.run(3000)
    assert.ok(members[0]!.story.includes(`2:${text}`))
    assert.equal(longest, FAST.netMtu + members[0]!.ring.headerLength)
  })
})

describe('trailing bytes that were appended to a 1.4 multicast in transit', () => {
  it('are neither delivered nor retransmitted', () => {
    const { network, members } = form('1.4')
    const packet = Buffer.from('0000000000000100 0300 616263'.replaceAll(' ', ''), 'hex').toString('latin1')
    const wire = wireOf('1.4', 9)
    const lengths = new Set<number>()
    let lost = false
    network.pass = (from, to, bytes) => {
      if (wire.open(bytes, 0, bytes.length) !== MessageType.mcast) return true
      if (from !== 1) lengths.add(bytes.length)
      // Node 3 gets it from node 2 only, which has got it with two bytes more.
      if (from === 1 && to === 2 && !lost) {
        lost = true
        network.inject(Uint8Array.from([...bytes, 7, 7]), 2)
        return false
      }
      return !(from === 1 && to === 3)
    }
    members[0]!.send(packet)
    network.run(1000)
    assert.ok(members[2]!.story.includes(`1:${packet}`), members[2]!.story.join('\n'))
    assert.deepEqual([...lengths], [wire.mcastHeaderLength + packet.length])
  })
})

describe('a 3.x node', () => {
  it('ignores 1.4 and 2.4 rings on its network, and is ignored by them', () => {
    const network = new RingNetwork({
      wire: id => (id === 1 ? createGeneration3() : wireOf(id === 2 ? '1.4' : '2.4', id)),
    })
    const members = [1, 2].map(id => network.start(id))
    network.run(2000)
    for (const member of members) {
      assert.deepEqual(member.ring.members, [member.nodeId])
      assert.ok(member.events.some(event => event.kind === 'headerRejected'))
    }
  })
})
