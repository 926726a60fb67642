// Restores and new addresses, on real nodes whose node list has changed before.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { type Cluster, restoreBackup } from '../../../../src/index.js'
import { addressed, changingCluster, idsOf, KEY, untilVoters } from '../../../support/library/changing-cluster.js'
import { eventually } from '../../../support/processes/eventually.js'
import { unless } from '../../../support/requirements.js'

/** Nodes 1, 2 and 3 found the cluster. Node 3 stops and is removed, and node 4 joins. */
async function changedCluster(t: TestContext) {
  const site = await changingCluster(t, { engine: 'dgram', encryption: { key: KEY }, handOverMs: 0 })
  const [one, two, three] = await site.found(1, 2, 3)
  const four = await site.join(4)
  await untilVoters([1, 2, 3, 4], one, two, three, four)
  await three.close()
  await one.removeNode(3)
  await untilVoters([1, 2, 4], one, two, four)
  return { site, one, stopAll: () => Promise.all([one, two, four].map(node => node.close())) }
}

const addressesOf = (node: Cluster) => node.nodeList().map(({ address }) => address)

describe('a cluster whose node list has changed', { skip: unless('loopback network'), timeout: 180_000 }, () => {
  it('forms again after all addresses have changed, using the addresses in the options', async t => {
    const { site, stopAll } = await changedCluster(t)
    await stopAll()
    // No member runs while a node asks to join, and a node's old address is now that of another node.
    const four = await site.join(4, { address: '127.0.0.2', member: ['127.0.0.11', '127.0.0.12'] })
    const two = await site.join(2, { address: '127.0.0.12', member: '127.0.0.11' })
    const one = await site.start(1, [{ nodeId: 1, address: '127.0.0.11' }])
    await untilVoters([1, 2, 4], one, two, four)
    assert.equal(await four.map('orders').get('first'), 1)
    const expected = ['127.0.0.11', '127.0.0.12', '127.0.0.2']
    await eventually('the list has the new addresses', () => `${addressesOf(two)}` === `${expected}`)
  })

  it('can be restored from a backup on a new host while the old host with the same node id is running', async t => {
    const site = await changingCluster(t, { engine: 'dgram', encryption: { key: KEY }, handOverMs: 0 })
    const old = await site.found(1, 2, 3)
    const backup = join(site.volume('backups'), 'nightly')
    await old[0].backup(backup)
    await Promise.all(old.map(node => node.close()))
    for (const host of [2, 3]) site.wipe(host)
    const current = [{ nodeId: 1, address: '127.0.0.11' }, ...addressed(2, 3)]
    await restoreBackup(backup, { ...site.describe(1, current), stateDir: site.volume('new') })
    await site.start(1, addressed(1, 2, 3))
    const nodes = [await site.startIn('new', 1, current), await site.start(2, current), await site.start(3, current)]
    await untilVoters([1, 2, 3], ...nodes)
    assert.deepEqual(nodes.map(addressesOf), Array(3).fill(current.map(({ address }) => address)))
    assert.equal(await nodes[2]!.map('orders').get('first'), 1)
  })

  it('is restored from a backup on the given nodes, and accepts no node list from a removed host', async t => {
    const { site, one, stopAll } = await changedCluster(t)
    const backup = join(site.volume('backups'), 'nightly')
    await one.backup(backup)
    await stopAll()
    for (const host of [1, 2, 4]) site.wipe(host)
    const current = addressed(1, 2, 4)
    assert.deepEqual((await restoreBackup(backup, site.describe(1, current))).nodes, current)

    const first = await site.start(1, current)
    const second = await site.start(2, current)
    const reasons = async () => (await first.health.readiness()).reasons.join()
    await eventually('the restored node names the missing one', async () =>
      /restored backup starts only when all listed nodes run, and node 4 does not/.test(await reasons()),
    )
    await Promise.all([first.close(), second.close()])
    for (const nodeId of [2, 1]) {
      const node = await site.start(nodeId, current)
      // Node 3 has missed its removal. Its start greets the restored node, which has no majority.
      const retired = await site.start(3, addressed(1, 2, 3))
      await Promise.all([node.close(), retired.close()])
    }
    const nodes = [await site.join(1, { member: '127.0.0.2' }), await site.start(2, current), await site.join(4)]
    assert.deepEqual(nodes.map(idsOf), Array(3).fill([1, 2, 4]))
    await untilVoters([1, 2, 4], ...nodes)
    assert.equal(await nodes[2]!.map('orders').get('first'), 1)
    await nodes[1]!.removeNode(4)
    await untilVoters([1, 2], nodes[0]!, nodes[1]!)
  })
})
