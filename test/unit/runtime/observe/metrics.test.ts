import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { standingOf } from '../../../../src/node/health/standing.js'
import { metricsText } from '../../../../src/runtime/observe/metrics.js'
import type { NodeSnapshot } from '../../../../src/runtime/observe/snapshot.js'
import { SNAPSHOT } from '../../../support/tools/snapshot.js'

const FACTS = {
  residentBytes: 0,
  memoryLimitBytes: 0,
  loopDelayP99: 0,
  stalls: 0,
  changes: new Map(),
  departures: new Map(),
  startedAt: 0,
}

describe('the ring metrics compatible with ha_cluster_exporter', () => {
  const rings = (node: NodeSnapshot) =>
    metricsText(
      { ring: standingOf(node), hasMajority: true, isReady: true, replicas: [] },
      { node, main: FACTS },
      'text',
    )
      .split('\n')
      .filter(line => line.startsWith('ha_cluster_corosync_ring'))
  const cut = (...links: string[]): NodeSnapshot => ({
    ...SNAPSHOT,
    members: [1, 2, 4],
    links: [2, 3, 4].flatMap(nodeId =>
      [0, 1].map(link => ({ ...SNAPSHOT.links[0]!, nodeId, link, connected: !links.includes(`${nodeId}/${link}`) })),
    ),
  })

  it('do not mark a ring as faulty because a node is powered off', () => {
    assert.deepEqual(rings(cut('3/0', '3/1')), [
      'ha_cluster_corosync_ring_errors 0',
      'ha_cluster_corosync_rings{ring_id="1",node_id="1",number="0",address="10.0.0.1"} 1',
      'ha_cluster_corosync_rings{ring_id="1",node_id="1",number="1",address="10.0.1.1"} 1',
    ])
  })

  it('count a faulty ring once, however many members it fails to reach', () => {
    assert.deepEqual(rings(cut('2/1', '3/0', '4/1')), [
      'ha_cluster_corosync_ring_errors 1',
      'ha_cluster_corosync_rings{ring_id="1",node_id="1",number="0",address="10.0.0.1"} 1',
      'ha_cluster_corosync_rings{ring_id="1",node_id="1",number="1",address="10.0.1.1"} 0',
    ])
  })
})
