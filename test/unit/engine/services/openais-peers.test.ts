// Rings with an imitation of openais: one of our nodes, whose messages are changed to those of the real daemon.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { guessGeneration } from '../../../../src/base/wire/guess-generation.js'
import { OPENAIS_FORGET_KEY, OPENAIS_NODES_KEY } from '../../../../src/base/wire/openais-nodes.js'
import { GroupBits } from '../../../../src/engine/pg/types.js'
import type { OpenaisStore } from '../../../../src/engine/services/openais/peers.js'
import { NODES, oldGeneration } from '../../../support/captures/old-ring-messages.js'
import { FakeCluster } from '../../../support/engine/fake-ring.js'
import { type ServiceNode, startNode } from '../../../support/engine/service-node.js'

const [A, B, OLD] = NODES['1.4'] as readonly number[] as [number, number, number]
const ALL = `${OLD}:ckpt,evt,lck,msg`

type Kind = 'plain' | '0.80' | 'lck' | 'evt' | 'ckpt' | 'no evt stub'

class MixedRing extends FakeCluster {
  start(id: number, openaisStore?: OpenaisStore): ServiceNode {
    return startNode(this, id, { generation: oldGeneration('1.4', id), openaisStore })
  }

  /** Restarts node OLD, and forms a ring with node A. */
  meet(kind: Kind): void {
    const { packer, sync } = this.start(OLD).layer
    const steps = { init() {}, process: () => true, activate() {}, abort() {} }
    if (kind === 'lck') sync.register({ id: 5, name: 'lck', sync: steps })
    const send = packer.send.bind(packer)
    packer.send = (group, head, off, len, ...body) => {
      const bytes = Buffer.concat([head.subarray(off, off + len)], 2000)
      const service = bytes.readUInt16LE(10)
      if (service === 62 || (kind === '0.80' && group === GroupBits.syncV2)) return true
      if (service === 4 && kind === 'no evt stub') return true
      if (service === 1) bytes.writeUInt32LE(1, 376)
      if (service === 1 && kind === 'ckpt') bytes.writeUInt16LE(3, 10)
      return send(group, bytes, 0, service === 4 && kind === 'evt' ? 312 : len, ...body)
    }
    this.join(A, OLD)
  }

  join(...ids: number[]): void {
    this.run(this.form(ids))
  }

  forget(node: ServiceNode, id: number): void {
    node.map.set(OPENAIS_FORGET_KEY, { type: 'u32', value: id })
    this.run(node.ring!)
  }
}

function met(kind: Kind, store?: OpenaisStore): [MixedRing, ServiceNode] {
  const ring = new MixedRing()
  const node = ring.start(A, store)
  ring.meet(kind)
  return [ring, node]
}

const listOf = (node: ServiceNode): string | undefined => node.map.getString(OPENAIS_NODES_KEY)

describe('a peer that runs openais services', () => {
  for (const [kind, list, title] of [
    ['plain', 'none', 'is distinguished from a plain corosync 1.4 peer, which is never listed as an openais peer'],
    ['0.80', ALL, 'is listed with all services if it runs openais 0.80, until it rejoins without them'],
    ['lck', `${OLD}:ckpt,lck`, 'is listed as running the lock service until it rejoins without that service'],
    ['evt', `${OLD}:ckpt,evt`, 'is listed as running the event service until it rejoins without that service'],
  ] as const) {
    it(title, () => {
      const [ring, node] = met(kind)
      assert.equal(node.layer.sync.running, false)
      assert.equal(listOf(node), list)
      ring.form([A, OLD])
      ring.join(A)
      assert.equal(listOf(node), list)
      ring.meet('plain')
      assert.equal(listOf(node), 'none')
    })
  }

  it('stays on the list of openais peers if it rejoins and it is unclear whether it still runs the checkpoint service', () => {
    const [ring, node] = met('ckpt')
    ring.meet('plain')
    assert.equal(listOf(node), `${OLD}:ckpt`)
    ring.start(OLD)
    ring.join(A, OLD)
    assert.equal(listOf(node), 'none')
  })

  it('is also known to nodes that join later, until an administrative command makes all nodes forget it', () => {
    const [ring, node] = met('0.80')
    const late = ring.start(B)
    ring.join(A, B)
    assert.equal(listOf(late), ALL)
    ring.forget(late, OLD)
    assert.deepEqual([node, late].map(listOf), ['none', 'none'])
  })

  it('cannot be removed from the list of openais peers while it is a ring member', () => {
    const [ring, node] = met('0.80')
    ring.forget(node, OLD)
    ring.forget(node, 7)
    assert.equal(listOf(node), ALL)
    assert.match(node.logged.join('\n'), /Cannot forget node.*\n.*needs a node id/)
  })

  it('is remembered after a restart, even if the file that records it is damaged', () => {
    const written: string[] = []
    const store: OpenaisStore = { read: () => written.at(-1), write: text => written.push(text) }
    const [ring] = met('0.80', store)
    assert.equal(listOf(ring.start(A, store)), ALL)
    written.push('')
    const node = ring.start(A, store)
    assert.equal(listOf(node), '0:ckpt,evt,lck,msg')
    ring.forget(node, 0)
    assert.equal(written.at(-1), 'none')
  })

  it('has its token hold cancel message recognised as the 1.4 protocol, whatever the second header byte is', () => {
    assert.equal(guessGeneration(Uint8Array.of(5, 0x9c, 0x22, 0xff), 0, 4), '1.4')
  })
})

describe('a stalled service synchronisation', () => {
  it('logs the node that it waits for, once a minute', () => {
    const [ring, node] = met('no evt stub')
    for (const now of [0, 9000, 10_000, 20_000]) node.layer.sync.tokenReceived(now)
    ring.join(A, B)
    for (const now of [30_000, 40_000]) node.layer.sync.tokenReceived(now)
    assert.deepEqual(node.logged.join('\n').match(/(?<=stalled, waiting for node )[^.]+/g), [`${OLD}`, `${B}`])
  })
})
