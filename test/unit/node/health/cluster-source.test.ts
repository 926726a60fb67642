// The ring of a handle that has no monitor, like one from `connect()`.

import assert from 'node:assert/strict'
import { it } from 'node:test'
import { ClusterHealthSource } from '../../../../src/node/health/cluster-source.js'
import { createTestCluster } from '../../../../src/testing.js'

it('the health check reports that a ring is forming whenever the daemon says so, even if the quorum service replies', async t => {
  const cluster = await createTestCluster({ nodes: 1 })
  t.after(() => cluster.close())
  const node = cluster.node(1)
  const source = new ClusterHealthSource(node)
  assert.equal((await source.ring()).isForming, false)
  t.mock.method(node.replicaStats, 'get', async () => ({ type: 'str', value: '{"state":"recovery"}' }))
  assert.equal((await source.ring()).isForming, true)
})
