// `totem.remove_slow_nodes` beside locks that have not announced their leases, on real engines in virtual time.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SLOW_NODES_KEY } from '../../../../src/connection/core/ring-change-time.js'
import { LeaseMarker } from '../../../../src/coordination/leases/lease-marker.js'
import { ClusterNode } from '../../../../src/engine/node/node.js'
import { TotemLog } from '../../../../src/engine/node/totem-log.js'
import { DEFAULT_TOTEM_PARAMETERS } from '../../../../src/engine/totem/parameters.js'
import { MemoryNetwork } from '../../../../src/testing/memory-network.js'
import { createTestCluster } from '../../../../src/testing/test-cluster.js'

describe('a lock holder that is partitioned for less than the token timeout', () => {
  it('keeps its lock, whether or not the cluster may remove its node from the ring as slow', async t => {
    const delayed = t.mock.method(LeaseMarker.prototype, 'review', () => {})
    const split = t.mock.method(MemoryNetwork.prototype, 'split')
    const started = t.mock.method(ClusterNode.prototype, 'start')
    const cluster = await createTestCluster()
    t.after(() => cluster.close())
    for (const node of cluster.nodes) await node.cmap.set(SLOW_NODES_KEY, { type: 'str', value: 'yes' })
    await cluster.heal()
    const network = split.mock.calls[0]!.this as MemoryNetwork
    // The engines' clock stands still while the network counts as stable.
    t.mock.getter(network, 'isStable', () => false)
    for (const call of started.mock.calls) {
      const engine = call.this as ClusterNode
      engine.setTotemParameters(network.nowMs, { ...DEFAULT_TOTEM_PARAMETERS, removesSlowNodes: true })
    }
    const lock = await cluster.advanceUntil(cluster.node(3).lock('a'))
    const granted = t.mock.fn()
    cluster
      .node(1)
      .lock('a')
      .then(granted, () => {})
    const cutOff = async () => {
      await cluster.advance(2000)
      const logged = t.mock.method(TotemLog.prototype, 'write')
      network.split([[3]])
      await cluster.advance(700)
      assert.deepEqual([granted.mock.callCount(), lock.signal.aborted], [0, false])
      network.split([])
      logged.mock.restore()
      return logged.mock.calls.map(call => call.arguments[1])
    }

    const before = await cutOff()
    assert.ok(before.some(event => event.kind === 'slowNodeKept' && event.lacking === 'leases'))
    assert.ok(!before.some(({ kind }) => kind === 'slowNodeRemoved'))

    delayed.mock.restore()
    for (const call of delayed.mock.calls) (call.this as LeaseMarker).review()
    assert.ok((await cutOff()).some(({ kind }) => kind === 'slowNodeRemoved'))
  })
})
