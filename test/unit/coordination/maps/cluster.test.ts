import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { changeCommand } from '../../../../src/coordination/maps/commands.js'
import { mapsOf } from '../../../../src/coordination/maps/replica.js'
import { MapTable } from '../../../../src/coordination/maps/state.js'
import { createTestCluster, type TestCluster } from '../../../../src/testing.js'

describe('replicated maps on three nodes', () => {
  let cluster: TestCluster
  const mapOn = (id: number, name: string) => cluster.node(id).map<number>(name)
  before(async () => {
    cluster = await createTestCluster({ nodes: 3 })
  })
  after(() => cluster.close())

  it('commit concurrent writes in batches, in order, and each with its own result', async () => {
    const map = mapOn(1, 'batched')
    const { replica } = mapsOf(cluster.node(1))
    await map.set('n', 0)
    // The other replicas have then asked for the time.
    await cluster.advance(0)
    const before = replica.driver!.algorithm.index
    const increments = (count: number) => Array.from({ length: count }, () => map.increment('n'))
    const early = increments(20)
    const malformed = assert.rejects(replica.submit(Uint8Array.of(99, 0, 0, 0)), RangeError)
    // Too large for a batch.
    const reset = map.transaction({
      writes: [
        { key: 'n', value: 100 },
        { key: 'x'.repeat(2000), value: 0 },
      ],
    })
    const late = increments(3)
    assert.deepEqual(await Promise.all([...early, ...late]), [...early.map((_, i) => i + 1), 101, 102, 103])
    await Promise.all([malformed, reset])
    assert.equal(await mapOn(2, 'batched').get('n'), 103)
    assert.ok(replica.driver!.algorithm.index - before <= 5)
  })

  it('hide an expired entry even before the expiry timer has deleted it', async t => {
    for (const node of cluster.nodes) t.mock.method(mapsOf(node).replica, 'submitIfOpen', async () => {})
    const map = mapOn(2, 'short')
    const reads: (() => Promise<unknown>)[] = [
      () => map.get('a', { local: true }),
      () => map.get('a'),
      () => map.getEntry('a'),
      async () => (await map.entries()).get('a'),
      async () => (await map.page()).entries.get('a'),
      () => map.update('a', value => value),
      async () => (await map.size()) || undefined,
      async () => (await map.size('a', { local: true })) || undefined,
      async () => {
        const watch = await map.watch()
        await watch.stop()
        return watch.entries.get('a')
      },
    ]
    for (const read of reads) {
      await map.set('a', 1, { ttlMs: 100 })
      assert.notEqual(await read(), undefined)
      await cluster.advance(101)
      assert.equal(await read(), undefined)
    }
    // A later command has moved the time of the state past the deadline.
    await map.set('a', 1, { ttlMs: 100 })
    await cluster.advance(101)
    await map.set('b', 1)
    t.mock.method(mapsOf(cluster.node(2)).replica, 'now', () => 1)
    assert.equal(await map.has('a'), false)
  })

  it('expire an entry on time across a rolling restart', async () => {
    const deadline = cluster.now() + 100_000
    await mapOn(1, 'tokens').set('a', 1, { ttlMs: 100_000 })
    for (const id of [1, 2, 3]) {
      await cluster.advance(2000)
      await cluster.node(id).close()
      await cluster.restart(id)
    }
    const { ttlMs } = (await mapOn(1, 'tokens').getEntry('a'))!
    assert.ok(Math.abs(cluster.now() + ttlMs! - deadline) < 100, `${ttlMs} ms are left`)
  })
})

describe('map entries that were stored without a deadline (feature level 1)', () => {
  it('count the downtime towards their TTLs', async () => {
    await using cluster = await createTestCluster({ nodes: 1 })
    const map = cluster.node(1).map<number>('m')
    await map.set('first', 1)
    const { replica } = mapsOf(cluster.node(1))
    const stored = new MapTable(() => {})
    const write = { map: 'm', value: Buffer.from('1'), expected: 'any', isEphemeral: false } as const
    const clock = (replica.timers.timeOfDay() - 2000) * 1000
    for (const [key, ttlMs] of Object.entries({ short: 1000, long: 9000 }))
      stored.apply(changeCommand({ ...write, key, ttlMs, clock: Math.floor(clock) }), replica.self)
    replica.machine.restore(stored.snapshot())
    assert.deepEqual([...(await map.page()).entries.keys()], ['long'])
    const { ttlMs } = (await map.getEntry('long'))!
    assert.ok(Math.abs(ttlMs! - 7000) < 100, `${ttlMs} ms are left`)
  })
})
