// Our services on rings of 1.4 and 2.4, against what C nodes were recorded to say there.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { GROUP_SERVICES, GROUP_SYNC, GROUP_SYNC_V2 } from '../../../../src/base/wire/pg.js'
import type { Compatibility } from '../../../../src/base/wire/service-wire.js'
import { readYkdMessage } from '../../../../src/base/wire/ykd.js'
import { GroupBits } from '../../../../src/engine/pg/types.js'
import { LiveMap } from '../../../../src/engine/services/cmap/live-map.js'
import { NODES, type OldGeneration, oldGeneration, oldRings } from '../../../support/captures/old-ring-messages.js'
import { FakeCluster, type Packet } from '../../../support/engine/fake-ring.js'
import { grouped, packetOf, type Received } from '../../../support/engine/messages.js'
import { PackingLayer } from '../../../support/engine/packing-layer.js'
import { ServiceNode, startNode } from '../../../support/engine/service-node.js'

function messagesOf(packets: readonly Packet[]): readonly Received[] {
  const { receiver, reassembly } = new PackingLayer()
  for (const { origin, bytes } of packets) reassembly.receive(bytes, 0, bytes.length, origin, false)
  return receiver.messages
}

/** Origin, group and id of each message, in total order. */
function said(packets: readonly Packet[], generation: OldGeneration): string[] {
  return messagesOf(packets).map(({ group, origin, bytes }) => {
    const id = bytes.readInt32LE(generation === '1.4' ? 8 : 0)
    const number = NODES[generation].indexOf(origin) + 1
    const name = Object.entries(GroupBits).find(([, bit]) => bit === group)![0]
    return `${number} ${name} ${id >>> 16}.${id & 0xffff} ${bytes.length}`
  })
}

function cluster(name: OldGeneration, ids: readonly number[], compatibility?: Compatibility): FakeCluster {
  const made = new FakeCluster()
  for (const id of ids) startNode(made, id, { generation: oldGeneration(name, id), compatibility })
  return made
}

/** What each node says, in its order: C nodes of 1.4 take one more turn of the token between share and barrier. */
function byNode(messages: readonly string[]): string[] {
  return messages.toSorted((a, b) => Number(a[0]) - Number(b[0]))
}

function isSynchronised(made: FakeCluster, id: number): boolean {
  return !(made.node(id) as ServiceNode).layer.sync.running
}

const SYNCHRONISATIONS = [
  ['legacy14-udp-plain-3n', '1.4', 'whitetank', 24],
  ['legacy14-compat-none-2n', '1.4', 'none', 16],
  ['legacy24-udp-plain-3n', '2.4', undefined, 10],
] as const

describe('service synchronisation between two nodes', () => {
  for (const [capture, generation, compatibility, length] of SYNCHRONISATIONS) {
    const ids = NODES[generation].slice(0, 2)
    const [captured] = oldRings(capture, generation)
    const packets = captured!.packets
    const version = `corosync ${generation}${compatibility ? ` with "compatibility: ${compatibility}"` : ''}`

    it(`sends the same messages as captured C nodes that ran ${version}`, () => {
      const made = cluster(generation, ids, compatibility)
      const ring = made.form(ids)
      made.run(ring)
      assert.deepEqual(byNode(said(ring.packets, generation)), byNode(said(packets, generation).slice(0, length)))
      for (const id of ids) assert.ok(isSynchronised(made, id))
    })

    for (const own of ids) {
      it(`completes on node ${ids.indexOf(own) + 1} when its peer is a replayed capture of ${version}`, () => {
        const made = cluster(generation, [own], compatibility)
        const [rep, seq] = captured!.id.split('.').map(Number)
        assert.equal(rep, ids[0])
        const ring = made.form(ids, seq)
        let at = 0
        // Inject the other nodes' messages only after ours has sent those that preceded them.
        for (const packet of packets) {
          if (at++ === length + 4 || isSynchronised(made, own)) break
          if (packet.origin !== own) made.inject(ring, packet)
          else for (let visit = 0; visit < 4; visit++) made.visit(own)
        }
        assert.ok(isSynchronised(made, own))
      })
    }
  }
})

describe('two 1.4 nodes with different compatibility settings', () => {
  const [captured] = oldRings('legacy14-compat-mixed-2n', '1.4')
  const ids = NODES['1.4'].slice(0, 2)

  for (const [index, own, other] of [
    [0, 'none', 'whitetank'],
    [1, 'whitetank', 'none'],
  ] as const) {
    it(`never finish synchronising, and the node with "compatibility: ${own}" logs the reason`, () => {
      const id = ids[index]!
      const made = cluster('1.4', [id], own)
      const ring = made.form(ids, Number(captured!.id.split('.')[1]))
      made.run(ring, id)
      for (const packet of captured!.packets) if (packet.origin !== id) made.inject(ring, packet)
      made.run(ring, id)
      assert.equal(isSynchronised(made, id), false)
      const peer = ids[1 - index]
      assert.deepEqual(
        (made.node(id) as ServiceNode).logged.filter(line => line.startsWith('error')),
        [
          `error SYNC Node ${peer} has compatibility: ${other}, this node has compatibility: ${own}. They cannot synchronise their services, and provide none. Use the same value on all nodes`,
        ],
      )
    })
  }
})

describe('dynamic linear voting on a 1.4 ring', () => {
  /** Messages of its group, with their origins. */
  const voting = (packets: readonly Packet[]) =>
    messagesOf(packets)
      .filter(({ group }) => group === GroupBits.ykd)
      .map(({ origin, bytes }) => ({ origin, message: readYkdMessage(bytes, 0, bytes.length, true) }))

  it('sends the same messages and finds the same primary components as the recorded C nodes', () => {
    const made = new FakeCluster()
    const nodes = NODES['1.4'].map(id => {
      const map = new LiveMap()
      map.set('quorum.provider', { type: 'str', value: 'corosync_ykd' })
      return new ServiceNode(id, { generation: oldGeneration('1.4', id), map })
    })
    const [one, two, three] = nodes.map(({ id }) => id)
    for (const node of nodes) made.add(node)
    const primary: number[][] = []
    const form = (seq: number, ...rings: readonly (readonly (number | undefined)[])[]) => {
      for (const members of rings) made.run(made.form(members as number[], seq))
      primary.push(nodes.flatMap(({ quorum }, index) => (quorum.quorate ? [index + 1] : [])))
    }
    form(4, [one], [two])
    form(8, [one, two])
    // The third has not finished a ring of its own when it joins.
    form(12, [one, two, three])
    form(16, [one, two], [three])
    form(20, [one, two, three])
    assert.deepEqual(primary, [
      [1, 2],
      [1, 2],
      [1, 2, 3],
      [1, 2],
      [1, 2, 3],
    ])

    const captured = oldRings('legacy14-ykd-3n', '1.4')
    assert.equal(captured.length, 4)
    for (const { id, packets } of captured) {
      const ring = made.rings.find(({ identity, members }) => `${members[0]}.${identity.seq}` === id)
      assert.deepEqual(voting(ring!.packets), voting(packets), id)
    }
  })
})

describe('truncated or corrupted service messages on a 1.4 ring', () => {
  it('throw no exception, and do not prevent the next ring from synchronising', () => {
    const [one, two] = NODES['1.4'] as [number, number]
    const made = new FakeCluster()
    const map = new LiveMap()
    map.set('quorum.provider', { type: 'str', value: 'corosync_votequorum' })
    const node = startNode(made, one, { generation: oldGeneration('1.4', one), map })
    const ring = made.form([one, two], 8)
    const kinds = new Map<string, Received>()
    for (const capture of ['legacy14-udp-plain-3n', 'legacy14-votequorum-3n', 'legacy14-evs-cfg-pload-2n']) {
      for (const message of messagesOf(oldRings(capture, '1.4').flatMap(({ packets }) => packets))) {
        kinds.set(`${message.group} ${message.bytes.readInt32LE(8)}`, message)
      }
    }
    assert.ok(kinds.size >= 14, `${kinds.size}`)
    const receivers = { [GroupBits.services]: GROUP_SERVICES, [GroupBits.sync]: GROUP_SYNC }
    for (const { group, bytes } of kinds.values()) {
      const name = receivers[group as 1 | 2] ?? GROUP_SYNC_V2
      const inject = (message: Uint8Array) =>
        made.inject(ring, { origin: two, bytes: packetOf([grouped(name, message)]), little: true })
      for (let length = 0; length < Math.min(bytes.length, 200); length++) inject(bytes.subarray(0, length))
      for (let at = 0; at < Math.min(bytes.length, 200); at++) {
        const wrong = Buffer.from(bytes)
        wrong[at]! ^= 0xff
        inject(wrong)
      }
    }
    made.run(made.form([one]))
    assert.ok(isSynchronised(made, one))
    assert.equal(node.quorum.members.length, 1)
  })
})
