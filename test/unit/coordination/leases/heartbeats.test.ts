import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Group } from '../../../../src/connection/core/group.js'
import { locksOf } from '../../../../src/coordination/locks/replica.js'
import { createTestCluster } from '../../../../src/testing.js'

describe("a replica's lease heartbeat", () => {
  it('is not sent until the replica has processed its queued events up to the current ring', async t => {
    const cluster = await createTestCluster({ nodes: 1 })
    t.after(() => cluster.close())
    await cluster.node(1).lock('printer')
    const { replica } = locksOf(cluster.node(1))
    const driver = replica.driver!
    const { ringSeq } = driver
    driver.ringSeq--
    t.mock.getter(Group.prototype, 'hasBacklog', () => true)
    const pause = t.mock.method(driver.timers, 'pause', async () => driver.ringChanged(ringSeq, []))
    await replica.heartbeat()
    assert.equal(pause.mock.callCount(), 1)
  })
})
