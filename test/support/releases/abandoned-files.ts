// Clusters that remember what they have given up. In `recovered`, node 3 has recorded a forced recovery, and nodes 1
// and 2 have continued the abandoned state in later terms. In `moved`, node 3 has left a retired address.

import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { it } from 'node:test'
import type { Cluster } from '../../../src/index.js'
import { eventually } from '../processes/eventually.js'
import { withCluster } from './diverged-files.js'
import { assertNothingSetAside, type Nodes } from './nodes.js'
import { nodesOnCopy } from './read-state.js'
import type { Release } from './release.js'

const NEW_ADDRESS = '127.0.0.33'

function startMoved(nodes: Nodes): Promise<Cluster> {
  const { config } = nodes.options(3)
  const listed = config.nodes.map(node => (node.nodeId === 3 ? { ...node, address: NEW_ADDRESS } : node))
  return nodes.start(3, undefined, { config: { ...config, nodes: listed } })
}

export async function writeAbandonedFiles(release: Release, folder: string): Promise<void> {
  await withCluster(release, join(folder, 'recovered'), async nodes => {
    await nodes.close()
    const alone = await nodes.start(3)
    await nodes.recover(alone)
    await alone.map('m').set('key', 'recovered')
    for (const term of [1, 2, 3]) {
      await nodes.close()
      const [one] = await Promise.all([nodes.start(1), nodes.start(2)])
      await one.map('m').set('key', `abandoned ${term}`)
    }
  })

  await withCluster(release, join(folder, 'moved'), async (nodes, [one, , three]) => {
    await three!.close()
    await eventually('the departure', () => one!.members.length === 2)
    await one!.setNodeAddress(3, NEW_ADDRESS)
    const moved = await startMoved(nodes)
    await moved.map('m').set('key', 'moved')
    assert.deepEqual(moved.nodeList()[2]!.retiredAddresses, ['127.0.0.3'])
  })
}

export function testAbandonedFiles(folder: string, reader: () => Promise<Release>): void {
  it('lets a recorded recovery win over a majority that has continued the abandoned state', async t => {
    const nodes = await nodesOnCopy(t, await reader(), folder, { part: 'recovered' })
    const [one] = await Promise.all([nodes.start(1), nodes.start(2)])
    assert.equal(await one.map('m').get('key'), 'abandoned 3')
    const three = await nodes.start(3)
    await eventually('the ring', () => three.members.length === 3)
    await nodes.ready()
    assert.deepEqual(Object.fromEntries(await one.map('m').entries()), { early: 'everywhere', key: 'recovered' })
    assertNothingSetAside(nodes.stateDir)
  })

  it('keeps a moved node at its new address, and refuses an empty disk at the retired one', async t => {
    const nodes = await nodesOnCopy(t, await reader(), folder, { part: 'moved' })
    const [one, , three] = await Promise.all([nodes.start(1), nodes.start(2), startMoved(nodes)])
    await nodes.ready()
    const { address, retiredAddresses } = one.nodeList()[2]!
    assert.deepEqual([address, retiredAddresses], [NEW_ADDRESS, ['127.0.0.3']])
    assert.deepEqual(Object.fromEntries(await three.map('m').entries()), { early: 'everywhere', key: 'moved' })
    assertNothingSetAside(nodes.stateDir)
    await three.close()
    rmSync(join(nodes.stateDir, 'services-shop-3'), { recursive: true })
    const emptied = nodes.start(3).then(node => new Promise((_, reject) => node.on('end', reject)))
    await assert.rejects(emptied, /127\.0\.0\.3 is retired for node 3/)
  })
}
