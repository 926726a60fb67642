import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ConfiguredNodes } from '../../../../../src/connection/core/nodelist/configured-nodes.js'
import { configurationText } from '../../../../../src/connection/embedded/node-description.js'
import type { Cluster } from '../../../../../src/node/cluster/cluster.js'
import { fakeCluster } from '../../../../support/library/fake-cluster.js'
import { FakeCpg } from '../../../../support/library/fake-cpg.js'
import { ListedNodesMap } from '../../../../support/library/listed-nodes.js'

function clusterWith(map?: ListedNodesMap): Cluster {
  const { cluster } = fakeCluster(new FakeCpg(), 1)
  map?.serve(cluster)
  return cluster
}

const turn = () => new Promise(resolve => setImmediate(resolve))

describe('the nodes listed in the configuration', () => {
  it('each hold a replica of the coordination services, unless the configuration disables that', async () => {
    const nodes = await ConfiguredNodes.of(
      clusterWith(new ListedNodesMap({ 1: undefined, 2: 'yes', 3: 'no', 10: 'no' })),
    )
    assert.deepEqual(nodes.lists, { nodes: [1, 2, 3, 10], voters: [1, 2] })
  })

  it('are reloaded after a change, and cached otherwise', async () => {
    const map = new ListedNodesMap({ 1: undefined, 2: undefined })
    const cluster = clusterWith(map)
    const nodes = await ConfiguredNodes.of(cluster)
    assert.equal(await ConfiguredNodes.of(cluster), nodes)
    const before = nodes.lists
    map.reload({ 1: undefined, 2: undefined })
    for (let i = 0; i < 50; i++) await turn()
    assert.equal(nodes.lists, before)
    map.reload({ 1: undefined, 2: 'no', 3: undefined })
    while (nodes.lists === before) await turn()
    assert.deepEqual(nodes.lists, { nodes: [1, 2, 3], voters: [1, 3] })
  })

  it('are never read as a mix of two versions of the configuration file', async () => {
    const map = new ListedNodesMap({ 1: undefined, 2: undefined, 3: undefined, 4: undefined })
    let keys = 0
    map.beforeKey = () => {
      if (++keys === 4) map.reload({ 4: undefined, 5: undefined, 6: undefined, 7: undefined })
    }
    const nodes = await ConfiguredNodes.of(clusterWith(map))
    assert.deepEqual(nodes.lists?.nodes, [4, 5, 6, 7])
  })

  it('are watched, so that listeners are notified when the local node becomes a voter', async () => {
    const map = new ListedNodesMap({ 1: 'no', 2: undefined })
    const nodes = await ConfiguredNodes.of(clusterWith(map))
    const acts: string[] = []
    for (const purpose of ['a', 'a', 'b']) nodes.whenVoting(purpose, () => acts.push(purpose))
    assert.equal(acts.length, 0)
    map.reload({ 1: undefined, 2: undefined })
    while (acts.length === 0) await turn()
    nodes.whenVoting('c', () => acts.push('c'))
    assert.deepEqual(acts, ['a', 'b', 'c'])
  })

  it('can be supplied programmatically', () => {
    const nodes = [
      { nodeId: 1, address: '10.0.0.1' },
      { nodeId: 2, address: '10.0.0.2', sharedState: false },
    ]
    const [, first = '', second = ''] = configurationText({ nodeId: 1, nodes }).split('node {')
    assert.deepEqual([first.includes('shared_state'), second.includes('shared_state: no\n')], [false, true])
  })

  it('are unknown while a node has no id, or when cmap cannot be read', async () => {
    const map = new ListedNodesMap({ 1: undefined })
    const nodes = await ConfiguredNodes.of(clusterWith(map))
    const before = nodes.lists
    map.set([['nodelist.node.0.ring0_addr', { type: 'str', value: '10.0.0.1' }]])
    for (let i = 0; i < 50; i++) await turn()
    assert.equal(nodes.lists, before)
    assert.equal((await ConfiguredNodes.of(clusterWith())).lists, undefined)
  })
})
