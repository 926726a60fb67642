// Clients of a coordination server get the results of embedded nodes, with or without a copy of the state.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Cluster } from '../../../../../src/index.js'
import { CallStream } from '../../../../../src/library/coordination/calls/streams.js'
import { mapServiceOf } from '../../../../../src/library/coordination/maps/api.js'
import { thinServicesOf } from '../../../../../src/library/coordination/service/server-choice.js'
import { listService } from '../../../../../src/library/services/service-listing.js'
import { ClockedNodes } from '../../../../support/coordination/clocked-nodes.js'

async function all<Event>(stream: AsyncIterable<Event>): Promise<Event[]> {
  const events: Event[] = []
  for await (const event of stream) events.push(event)
  return events
}

function reads(cluster: Cluster) {
  const [map, queue] = [cluster.map('m'), cluster.queue('q')]
  const failure = (error: Error) => [error.constructor, error.message]
  return Promise.all([
    ...['a', 'none'].flatMap(key => [map.get(key), map.has(key), map.getEntry(key)]),
    map.entries(),
    map.page({ limit: 1 }),
    map.page({ after: 'b' }),
    map.transaction({ conditions: [{ key: 'a', version: 0 }] }),
    map.watch('', { afterRevision: 5 }).catch(failure),
    queue.info(),
    queue.deadLetters(),
    cluster.locks(),
    cluster.leader('e'),
    cluster.lock('l', { waitMs: 0 }).catch(failure),
    ...['queues', 'locks', 'maps'].map(service => listService(cluster, service)),
  ])
}

for (const isThin of [true, false]) {
  describe(isThin ? 'a thin client' : 'a replicating client', { timeout: 120_000 }, () => {
    it('reads what its server reads', async t => {
      const nodes = await ClockedNodes.start(t)
      const client = await nodes.client(1)
      if (!isThin) thinServicesOf(client).clear()
      const [map, queue] = [client.map('m'), client.queue('q')]
      const write = async () => {
        await Promise.all([1, 2, 3].map(node => nodes.cluster(node).queue('q').info()))
        await map.set('a', 1, { ttlMs: 1000, ephemeral: true })
        for (const key of 'bcd') await map.set(key, key.repeat(600_000))
        for (const delayMs of [0, 0, 0, 1000]) await queue.put(delayMs, { delayMs })
        await (await queue.take()).fail('broken', { retry: false })
        await Promise.all([queue.take(), client.lock('l'), client.elect('e')])
      }
      await nodes.run(write())
      assert.deepEqual(await nodes.run(reads(client)), await nodes.run(reads(nodes.cluster(1))))
      assert.deepEqual(mapServiceOf(client).replica.machine.names, isThin ? [] : ['m'])
      nodes.cpg.reconfigure([[1], [2, 3]])
      assert.equal(await nodes.run(map.get('a', { local: true })), 1)
    })

    it('runs the updates of a key once and in order, and has their changes when a watch stops', async t => {
      const nodes = await ClockedNodes.start(t)
      const client = await nodes.client(1)
      if (!isThin) thinServicesOf(client).clear()
      const map = client.map<string>('m')
      await nodes.run(map.set('k', ' '.repeat(10_000)))
      const watch = await nodes.run(map.watch())
      const append = t.mock.fn((text: string, letter: string) => text + letter)
      await nodes.run(Promise.all([...'abc'].map(letter => map.update('k', text => append(text!, letter)))))
      await nodes.run(watch.stop())
      assert.deepEqual(
        (await all(watch)).map(({ value }) => value!.trim()),
        ['a', 'ab', 'abc'],
      )
      assert.equal(append.mock.callCount(), 3)
    })
  })
}

describe('a thin client at the limits of the server', { timeout: 120_000 }, () => {
  it('resumes a watch whose events the server has dropped', async t => {
    const nodes = await ClockedNodes.start(t)
    const watch = await nodes.run((await nodes.client(1)).map('m').watch())
    t.mock.method(CallStream.prototype, 'push', CallStream.prototype.overflow, { times: 1 })
    const changes = watch[Symbol.asyncIterator]()
    for (const key of 'ab') await nodes.run(nodes.cluster(2).map('m').set(key, 1))
    for (const key of 'ab') {
      const { value } = await nodes.run(changes.next())
      assert.deepEqual([value.key, value.isResync], [key, false])
    }
  })

  it('keeps its connection after a key that is too long', async t => {
    const nodes = await ClockedNodes.start(t)
    const map = (await nodes.client(1)).map('m')
    await nodes.run(map.set('k', 1, { ephemeral: true }))
    await assert.rejects(nodes.run(map.get('k'.repeat(1 << 20))), { code: 'CS_ERR_TOO_BIG' })
    assert.equal(await nodes.run(map.get('k')), 1)
  })
})
