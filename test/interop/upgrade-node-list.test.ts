// A node list with retired addresses, beside the previous release, and after a rollback to it.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { describe, it } from 'node:test'
import type { Cluster } from '../../src/index.js'
import { addressed, changingCluster, idsOf, KEY } from '../support/library/changing-cluster.js'
import { eventually } from '../support/processes/eventually.js'
import { WAIT } from '../support/releases/nodes.js'
import { loadRelease, PREVIOUS_RELEASE, previousBuild } from '../support/releases/release.js'
import { interopSkip } from '../support/testbed/testbed.js'

const FIRST_LIST = addressed(1, 2, 3)
const thirdOf = (node: Cluster) => node.nodeList()[2]!
const ready = (...nodes: Cluster[]) => Promise.all(nodes.map(node => node.ready(WAIT)))

describe(`retired addresses and release ${PREVIOUS_RELEASE}`, { skip: interopSkip(), timeout: 300_000 }, () => {
  it('survive its changes of the list, keep its emptied host out, and allow a rollback', async t => {
    const { library } = await loadRelease(previousBuild(PREVIOUS_RELEASE))
    const older: Cluster[] = []
    t.after(() => Promise.all(older.map(node => node.close())))
    const site = await changingCluster(t, { engine: 'dgram', encryption: { key: KEY }, handOverMs: 0 })
    const track = (node: Cluster) => older[older.push(node) - 1]!
    const startOlder = (nodeId: number) => library.startNode(site.describe(nodeId, FIRST_LIST)).then(track)
    const joinOlder = (host: number, more: { nodeId?: number; member: string }) => {
      const { config: _, ...options } = site.describe(host, [])
      return library.joinCluster({ ...options, port: site.port, address: `127.0.0.${host}`, ...more }).then(track)
    }

    const [one, two, old] = await Promise.all([site.start(1, FIRST_LIST), startOlder(2), startOlder(3)])
    await ready(one, two, old)
    await one.map('orders').set('first', 1)
    await old.close()
    const three = await joinOlder(33, { nodeId: 3, member: '127.0.0.2' })
    await ready(three)
    await eventually('the address is retired', () => `${thirdOf(one).retiredAddresses}` === '127.0.0.3')

    const four = await joinOlder(4, { member: '127.0.0.2' })
    assert.equal(four.nodeId, 4)
    await ready(four)
    await two.removeNode(4)
    await eventually('node 4 is dropped', () => `${idsOf(one)}` === '1,2,3')
    assert.deepEqual(thirdOf(one).retiredAddresses, ['127.0.0.3'])

    site.wipe(3)
    await assert.rejects(joinOlder(3, { nodeId: 3, member: '127.0.0.1' }), /127\.0\.0\.3 is retired for node 3/)
    const emptied = site.start(3, FIRST_LIST).then(async node => Promise.reject((await once(node, 'end'))[0]))
    await assert.rejects(emptied, /127\.0\.0\.3 is retired for node 3/)
    await one.map('orders').set('first', 2)

    await one.close()
    const rolledBack = await joinOlder(1, { member: '127.0.0.2' })
    await ready(rolledBack, two, three)
    assert.equal(await rolledBack.map('orders').get('first'), 2)
    await rolledBack.close()

    const upgraded = await site.start(1, FIRST_LIST)
    await ready(upgraded)
    assert.deepEqual([thirdOf(upgraded).address, thirdOf(upgraded).retiredAddresses], ['127.0.0.33', ['127.0.0.3']])
  })
})
