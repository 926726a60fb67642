import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { queuesOf } from '../../../../src/coordination/queues/replica.js'
import { STEP_ITEMS } from '../../../../src/coordination/state-machine/steps.js'
import { createTestCluster } from '../../../../src/testing.js'

describe('long queue listings for one client', () => {
  it('are built one at a time, even after one has failed', async t => {
    const cluster = await createTestCluster({ nodes: 1 })
    t.after(() => cluster.close())
    const queue = cluster.node(1).queue<number>('q')
    await Promise.all(Array.from({ length: STEP_ITEMS + 1 }, (_, i) => queue.put(i)))
    const { replica } = queuesOf(cluster.node(1))
    const { listings } = replica.machine
    const list = listings.list.bind(listings)
    const events: string[] = []
    listings.list = function* (name, time, describer) {
      events.push('start')
      const lists = yield* list(name, time, describer)
      events.push('end')
      return lists
    }
    let turns = 0
    const turn = async (): Promise<void> => assert.notEqual(++turns, 2)
    await Promise.allSettled([1, 2, 3].map(() => replica.serve(store => store.info('q', turn))))
    assert.deepEqual(events, ['start', 'end', 'start', 'end'])
  })
})
