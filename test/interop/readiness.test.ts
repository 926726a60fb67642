// Readiness as the gate of changes to a cluster of embedded nodes, over real sockets on 127.0.0.x.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { describe, it } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import type { Cluster } from '../../src/index.js'
import { followingReplicas } from '../../src/node/membership/local-voters.js'
import { addressed, changingCluster, KEY } from '../support/library/changing-cluster.js'
import { eventually } from '../support/processes/eventually.js'
import { freePort } from '../support/processes/free-port.js'
import { interopSkip } from '../support/testbed/testbed.js'

const SIGNALLED = fileURLToPath(new URL('../support/health/signalled-node.js', import.meta.url))

/** Polls often, to catch the earliest moment at which the node calls itself ready. */
async function firstReady(node: Cluster): Promise<void> {
  const limit = performance.now() + 60_000
  for (;;) {
    const { isOk, reasons } = await node.health.readiness()
    if (isOk) return
    assert.ok(performance.now() < limit, reasons.join('\n'))
    await pause(1)
  }
}

describe('the readiness check of an embedded node', { skip: interopSkip() }, () => {
  it('passes only once another node can safely be stopped, even if the checked node has lost its disk', async t => {
    const site = await changingCluster(t, { handOverMs: 0 })
    const [one, two, old] = await site.found(1, 2, 3)
    await old.close()
    await one.map('orders').set('missed', 'x'.repeat(200_000))
    site.wipe(3)
    const three = await site.start(3, addressed(1, 2, 3))
    await firstReady(three)
    await two.close()
    await three.map('orders').set('last', 1)
    assert.equal(await three.map('orders').get('missed'), 'x'.repeat(200_000))
  })

  it('follows the node list, and passes on a new node only once that node is a voter', async t => {
    const site = await changingCluster(t, { encryption: { key: KEY } })
    const [one, two, three] = await site.found(1, 2, 3)
    const four = await site.join(4)
    await firstReady(four)
    const voters = followingReplicas(four).map(each => each.settledVoters())
    assert.deepEqual(voters, Array(9).fill([1, 2, 3, 4]))
    const listed = async () => (await one.health.metrics()).match(/^corosync_node_member.*/gm)?.length
    await eventually('four nodes are listed', async () => (await listed()) === 4)
    await one.removeNode(3)
    await eventually('three nodes are listed', async () => (await listed()) === 3)
    await eventually('the removed node is not live', () => !three.health.liveness().isOk)
    // Two of the four nodes that there were would be no majority.
    await two.close()
    await eventually('node 2 has left', () => one.members.length === 2)
    await firstReady(one)
  })

  it("fails once a signal starts the node's shutdown", async () => {
    const { stdout, signal } = spawnSync(process.execPath, [SIGNALLED, String(await freePort())], {
      encoding: 'utf8',
    })
    assert.equal(signal, 'SIGTERM')
    assert.deepEqual(JSON.parse(stdout), [
      { isOk: true, reasons: [] },
      { isOk: false, reasons: ['this node is shutting down'] },
    ])
  })
})
