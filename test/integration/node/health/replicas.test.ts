// The readiness of replicas, on a test cluster with a virtual clock.

import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { type Cluster, replicate } from '../../../../src/index.js'
import { absentServerReadings } from '../../../../src/node/health/replicas.js'
import { createTestCluster } from '../../../../src/testing/test-cluster.js'

const machine = () => ({ apply: () => undefined, snapshot: () => new Uint8Array(), restore: () => {} })
const reasonsOf = async (node: Cluster) => (await node.health.readiness()).reasons.join('\n')

async function start(t: TestContext) {
  const cluster = await createTestCluster()
  t.after(() => cluster.close())
  return cluster
}

describe('the readiness of a node', () => {
  it('is lost only on the minority side of a partition, and returns once the node has the state again', async t => {
    const cluster = await start(t)
    await cluster.node(1).map('m').set('k', 1)
    await cluster.partition([3])
    assert.match(await reasonsOf(cluster.node(3)), /^the ring has no majority without nodes 1 2\n.*maps/)
    assert.equal(cluster.node(3).health.liveness().isOk, true)
    assert.deepEqual([await reasonsOf(cluster.node(1)), await reasonsOf(cluster.node(2))], ['', ''])
    await cluster.heal()
    assert.equal(await reasonsOf(cluster.node(3)), '')
  })

  it("depends on the application's own replicas until they are closed", async t => {
    const cluster = await start(t)
    const open = (id: number, name: string) => replicate(cluster.node(id), name, machine(), { quorum: 'majority' })
    const first = await open(1, 'orders')
    assert.match(await reasonsOf(cluster.node(1)), /^replica:orders: /)
    assert.match(await cluster.node(1).health.metrics(), /^corosync_replica_ready\{name="replica:orders"\} 0$/m)
    await Promise.all([open(2, 'orders'), open(3, 'orders')])
    await cluster.advanceUntil(first.submit('x'))
    assert.equal(await reasonsOf(cluster.node(1)), '')
    const lonely = await open(1, 'lonely')
    assert.match(await reasonsOf(cluster.node(1)), /^replica:lonely: /)
    await cluster.advanceUntil(lonely.close())
    assert.equal(await reasonsOf(cluster.node(1)), '')
  })

  it("is lost if the daemon's coordination server has died and left its socket behind", () => {
    const file = fileURLToPath(import.meta.url)
    assert.match(absentServerReadings(file)[0]!.notReadyReason!, /restart the coordination server/)
    assert.deepEqual(absentServerReadings(`${file}.absent`), [])
  })

  it('is lost when the node is killed, and so is liveness', async t => {
    const cluster = await start(t)
    const { health } = cluster.node(3)
    await cluster.kill(3)
    assert.match(health.liveness().reasons.join(), /^the node has stopped: /)
    assert.deepEqual(await health.readiness(), health.liveness())
  })
})
