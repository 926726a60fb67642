// Whole nodes with transport iba, on scripted RDMA ports with an MTU of 1024.

import assert from 'node:assert/strict'
import { afterEach, beforeEach, describe, it } from 'node:test'
import { CsError } from '../../../../../src/base/cs-errors.js'
import { Errno, SysError } from '../../../../../src/base/sys/errno.js'
import { explainRdmaError } from '../../../../../src/runtime/executive/transport/iba-link.js'
import { ScriptedFabric, type ScriptedNode } from '../../../../support/rdma/scripted-fabric.js'

let fabric: ScriptedFabric
const logged = (pattern: RegExp) => fabric.until(() => fabric.lines.some(line => pattern.test(line)))

function member({ node }: ScriptedNode) {
  const lengths: number[] = []
  const connection = node.cpg.connect({
    deliver: (_node, _pid, _buf, _off, len) => lengths.push(len),
    deliverPartial() {},
    membershipChanged() {},
    ringChanged() {},
  })
  assert.equal(connection.join(Buffer.from('g'), 1, 0), CsError.OK)
  fabric.settle()
  return { lengths, send: (bytes: number) => connection.mcast(new Uint8Array(bytes), 0, bytes) }
}

describe('the InfiniBand transport (iba)', () => {
  beforeEach(() => {
    fabric = new ScriptedFabric()
  })
  afterEach(() => {
    for (const node of fabric.nodes) fabric.stop(node)
  })

  for (const wire of ['1.4', '2.4'] as const) {
    it(`fits a full retransmit list and recovery messages into the MTU, with wire protocol ${wire}`, () => {
      const nodes = [1, 2, 3].map(id => fabric.start(id, wire))
      fabric.settle()
      const [sender, receiver] = nodes.map(member)
      const longest = { token: 0, frame: 0 }
      fabric.drops = message => {
        const kind = message[0] === 0 ? 'token' : 'frame'
        longest[kind] = Math.max(longest[kind], message.length)
        return message[0] === 1 && fabric.nodes.size === 3
      }
      sender!.send(40_000)
      fabric.until(() => longest.token > 1000)
      fabric.stop(nodes[2]!)
      fabric.until(() => receiver!.lengths.includes(40_000))
      assert.deepEqual(longest, { token: 1022, frame: 1024 })
      for (const { transport } of nodes)
        assert.deepEqual([transport.stats.sendFailures, transport.stats.rejectedOwn > 0], [0, true])
      assert.doesNotMatch(fabric.lines.join('\n'), /too large/)
    })
  }

  it('restores a ring after a failed RDMA completion, while the other ring keeps the membership', () => {
    const nodes = [1, 2].map(id => fabric.start(id, '2.4', [0, 1]))
    fabric.settle()
    for (const address of ['127.0.0.1', '127.0.1.1']) {
      fabric.lines.length = 0
      fabric.ports.get(address)!.tokens.failure = 'flushed'
      logged(/is down: flushed/)
      logged(/is now up/)
      const end = fabric.now + 3000
      fabric.until(() => fabric.now === end || nodes.some(({ node }) => node.ring.members.length < 2))
      assert.equal(fabric.now, end)
      assert.ok(nodes.every(({ transport }) => transport.rings().every(({ faulty }) => !faulty)))
    }
  })

  it('stays down while the MTU is too small for its frames', () => {
    const { transport } = fabric.start(1, '2.4')
    fabric.settle()
    fabric.mtu = 512
    fabric.ports.get('127.0.0.1')!.group.failure = 'flushed'
    logged(/RDMA MTU is now 512 bytes/)
    assert.match(transport.rings()[0]!.status, /FAULTY: the RDMA MTU/)
    fabric.mtu = 1024
    fabric.until(() => transport.linkState === 'up')
  })

  it('stops the node that would make the ring too large, and keeps the others', () => {
    for (let id = 1; id <= 11; id++) fabric.start(id, '1.4')
    fabric.settle()
    fabric.start(12, '1.4')
    logged(/^12: exit: a ring of 12 nodes is too large.*allows 11 nodes/)
    fabric.settle()
    assert.equal(fabric.nodes.size, 11)
  })

  it('refuses to start with a nodelist that is too large', () => {
    const nodes = Array.from({ length: 12 }, (_, i) => `node {\nring0_addr: 127.0.0.${i + 1}\nnodeid: ${i + 1}\n}\n`)
    assert.throws(() => fabric.start(1, '2.4', [0], `nodelist {\n${nodes.join('')}}\n`), /allows 11 nodes/)
    assert.equal(fabric.ports.size, 0)
  })

  it('logs the protocol version of a peer whose version (1.4 or 2.4) differs from its own', () => {
    fabric.start(1, '1.4')
    fabric.start(2, '2.4')
    logged(/^1: Ignoring packets from 127.0.0.2, .*"wire: 2.4"/)
    logged(/^2: Ignoring packets from 127.0.0.1, .*"wire: 1.4"/)
  })

  it('reports the cause when it fails to start', () => {
    const explain = (errno: number, call: string) =>
      explainRdmaError(new SysError(errno, call, ''), '10.0.0.1', '/nonexistent')
    assert.match(explain(Errno.ENOMEM, 'ibv_reg_mr'), /LimitMEMLOCK/)
    assert.match(explain(Errno.ENODEV, 'rdma_create_event_channel'), /rdma_ucm/)
    assert.match(explain(Errno.EADDRINUSE, 'rdma_bind_addr'), /mcastport is in use/)
  })
})
