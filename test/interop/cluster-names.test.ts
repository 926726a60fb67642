// Cluster names beside nodes that do not check them: the previous release, and C daemons.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { describe, it, type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import type { Cluster, NodeDescription } from '../../src/index.js'
import { addressed, changingCluster, KEY } from '../support/library/changing-cluster.js'
import { eventually } from '../support/processes/eventually.js'
import { WAIT } from '../support/releases/nodes.js'
import { loadRelease, PREVIOUS_RELEASE, previousBuild, RELEASES } from '../support/releases/release.js'
import { interopSkip, Testbed, until } from '../support/testbed/testbed.js'

const NODE = fileURLToPath(new URL('../support/health/monitored-node.js', import.meta.url))
const LIST = addressed(1, 2, 3)

async function twoReleases(t: TestContext, encryption: { key: string } | false, more: Partial<NodeDescription> = {}) {
  const { library } = await loadRelease(previousBuild(PREVIOUS_RELEASE))
  const older: Cluster[] = []
  t.after(() => Promise.all(older.map(node => node.close())))
  const site = await changingCluster(t, { encryption, handOverMs: 0 })
  const start = async (isOlder: boolean, nodeId: number, clusterName = 'shop') => {
    const volume = `${clusterName}-${nodeId}`
    if (!isOlder) return site.startIn(volume, nodeId, LIST, { clusterName, ...more })
    const options = { ...site.describe(nodeId, LIST, { clusterName, ...more }), stateDir: site.volume(volume) }
    return older[older.push(await library.startNode(options)) - 1]!
  }
  const found = async (isOlder: boolean) => {
    const nodes = await Promise.all([1, 2, 3].map(id => start(isOlder, id)))
    await Promise.all(nodes.map(node => node.ready(WAIT)))
    await nodes[0]!.map('orders').set('first', 1)
    return nodes
  }
  return { start, found, lines: site.lines }
}

describe('cluster names and the previous release', { skip: interopSkip(), timeout: 300_000 }, () => {
  for (const isStrayOlder of [true, false]) {
    it(`keep a node of ${isStrayOlder ? 'that' : 'this'} release out of a cluster of the other`, async t => {
      const { start, found, lines } = await twoReleases(t, false)
      const [one, , three] = (await found(!isStrayOlder)) as [Cluster, Cluster, Cluster]
      await three.close()
      await eventually('node 3 has left', () => one.members.length === 2)
      const members: number[] = []
      one.on('ring', ring => members.push(...ring.members))
      if (isStrayOlder) {
        const stray = await start(true, 3, 'test')
        await assert.rejects(stray.ready({ waitMs: 3000 }))
        assert.ok(lines.some(line => /Node 3 belongs to another cluster/.test(line)))
        await stray.close()
      } else {
        const ending = start(false, 3, 'test').then(async stray => Promise.reject((await once(stray, 'end'))[0]))
        await assert.rejects(ending, /has the clusterName 'shop'/)
      }
      assert.ok(!members.includes(3))
      assert.equal(await (await start(!isStrayOlder, 3)).map('orders').get('first'), 1)
    })
  }

  it('allow a cluster with one name to be upgraded and rolled back node by node', async t => {
    const quorum = { max_feature_level: RELEASES[PREVIOUS_RELEASE].level }
    const { start, found } = await twoReleases(t, { key: KEY }, { quorum })
    const nodes = await found(true)
    let count = 0
    for (const isOlder of [false, true]) {
      for (const i of nodes.keys()) {
        await nodes[i]!.close()
        nodes[i] = await start(isOlder, i + 1)
        await nodes[i].ready(WAIT)
        assert.equal(await nodes[i].map('counters').increment('restarts'), ++count)
      }
    }
  })
})

describe('a named node from a description', { skip: interopSkip(), timeout: 120_000 }, () => {
  it('joins C daemons under any name, and lets one of them restart', async t => {
    const testbed = await Testbed.create({ hosts: 3 })
    t.after(() => testbed.down())
    testbed.configure({ transport: 'udpu' })
    const [, second] = [1, 2].map(id => testbed.host(id).start())
    const nodes = testbed.hosts.map(host => ({ nodeId: host.index, address: host.address() }))
    const config = { nodeId: 3, nodes, clusterName: 'shop', quorum: { provider: 'corosync_votequorum' } }
    const hasMembers = (ids: string) =>
      until(`members ${ids}`, 60_000, async () => `${await testbed.host(1).joinedNodes()}` === ids || undefined)
    await hasMembers('1,2')
    testbed.host(3).spawn(process.execPath, [NODE, JSON.stringify({ config, encryption: false, memoryOnly: true })])
    await hasMembers('1,2,3')
    await second!.stop()
    await hasMembers('1,3')
    testbed.host(2).start()
    await hasMembers('1,2,3')
  })
})
