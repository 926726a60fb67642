import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { Group } from '../../../src/connection/core/group.js'
import { mapsOf } from '../../../src/coordination/maps/replica.js'
import { queuesOf } from '../../../src/coordination/queues/replica.js'
import { createTestCluster } from '../../../src/testing.js'

async function start(t: TestContext) {
  const cluster = await createTestCluster({ nodes: 2 })
  t.after(() => cluster.close())
  const node = cluster.node(1)
  return { node, maps: mapsOf(node).replica.driver!, queues: queuesOf(node).replica.driver! }
}

describe('the event loop driver of a replica', () => {
  it('processes its own queued events before it hands over at shutdown, but does not wait for other services', async t => {
    const { maps, queues } = await start(t)
    const { mock } = t.mock.getter(Group.prototype, 'hasBacklog', function (this: Group) {
      return this.name === maps.name
    })
    const haveDeparted = () => [maps, queues].map(({ algorithm }) => algorithm.control!.hasDeparted)
    const busy = maps.handOver(10_000)
    await queues.handOver(10_000)
    assert.deepEqual(haveDeparted(), [false, true])
    mock.restore()
    await busy
    assert.deepEqual(haveDeparted(), [true, true])
  })

  it('sends a state transfer in time slices', async t => {
    const { node, maps } = await start(t)
    const map = node.map('m', { bytes: true })
    await map.has('k')
    t.mock.getter(maps.algorithm.control!, 'activity', () => 'sending')
    const { mock } = t.mock.method(maps.algorithm, 'take')
    const began = maps.timers.now()
    const clock = t.mock.method(maps.timers, 'now', () => began + mock.callCount())
    const writes = Array.from({ length: 20 }, () => map.set('k', new Uint8Array(20_000)))
    while (mock.callCount() === 0) await nextTurn()
    const taken = mock.callCount()
    await Promise.all(writes)
    clock.mock.restore()
    assert.ok(taken <= 4, `${taken} messages`)
  })
})
