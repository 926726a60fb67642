import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { RevisionUnavailableError } from '../../../../../src/index.js'
import { mapServiceOf } from '../../../../../src/library/coordination/maps/api.js'
import { TRANSACTION_ITEMS_MAX } from '../../../../../src/library/coordination/maps/options.js'
import { ConnectedMachine } from '../../../../../src/library/coordination/state/connections.js'
import { createTestCluster, type TestCluster } from '../../../../../src/testing.js'
import { CoordinationServers } from '../../../../support/coordination/shared-hosts.js'

describe('maps of three nodes', () => {
  let cluster: TestCluster
  const mapOn = (id: number, name: string) => cluster.node(id).map<number>(name)
  before(async () => {
    cluster = await createTestCluster({ nodes: 3 })
  })
  after(() => cluster.close())

  it('count concurrent increments, and refuse other values', async () => {
    const counts = await Promise.all([1, 2, 3, 1, 2, 3].map(id => mapOn(id, 'hits').increment('all')))
    assert.deepEqual(counts.toSorted(), [1, 2, 3, 4, 5, 6])
    const hits = mapOn(1, 'hits')
    assert.deepEqual([await hits.increment('all', -10), await hits.get('all')], [-4, -4])
    await assert.rejects(hits.increment('all', Number.MIN_SAFE_INTEGER), /-4 \+ -\d+ is not a safe integer/)
    await hits.set('all', 0.5)
    await assert.rejects(hits.increment('all'), { applied: 'no', message: /'all' of the map 'hits'.*its value is not/ })
    await assert.rejects(hits.increment('all', 0.5), /by must be a whole number/)
  })

  it('commit concurrent writes in batches, in order, and each with its own result', async () => {
    const map = mapOn(1, 'batched')
    const { replica } = mapServiceOf(cluster.node(1))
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

  it('keep the expiry and the owner in an update, unless an option changes them', async () => {
    const [one, two] = [mapOn(1, 'sessions'), mapOn(2, 'sessions')]
    const lifetime = async () => {
      const { ttlMs, ephemeral } = (await two.getEntry('ann'))!
      return [ttlMs && Math.round(ttlMs / 100) * 100, ephemeral]
    }
    await one.set('ann', 1, { ttlMs: 5000, ephemeral: true })
    await cluster.advance(1000)
    await two.update('ann', n => n! + 1)
    await two.compareAndSet('ann', 2, 3)
    await two.increment('ann', 1, { ttlMs: 9000 })
    assert.deepEqual(await lifetime(), [4000, true])
    await two.set('ann', 1, { ttlMs: 'keep' })
    assert.deepEqual(await lifetime(), [4000, false])
    await two.update('ann', n => n, { ttlMs: 7000, ephemeral: true })
    assert.deepEqual(await lifetime(), [7000, true])
    await two.update('ann', n => n, { ttlMs: Number.POSITIVE_INFINITY, ephemeral: false })
    assert.deepEqual(await lifetime(), [undefined, false])
  })

  it('show no entry that is past its time, even before its timer has deleted it', async t => {
    for (const node of cluster.nodes) t.mock.method(mapServiceOf(node).replica, 'submitIfOpen', async () => {})
    const map = mapOn(2, 'short')
    const reads: (() => Promise<unknown>)[] = [
      () => map.get('a', { local: true }),
      () => map.get('a'),
      () => map.getEntry('a'),
      async () => (await map.entries()).get('a'),
      async () => (await map.page()).entries.get('a'),
      () => map.update('a', value => value),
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
    t.mock.method(mapServiceOf(cluster.node(2)).replica, 'now', () => 1)
    assert.equal(await map.has('a'), false)
  })

  it('need about one attempt for each concurrent update', async () => {
    let attempts = 0
    const update = (id: number) =>
      mapOn(id, 'burst').update('n', n => {
        attempts++
        return (n ?? 0) + 1
      })
    const failing = mapOn(1, 'burst').update('n', () => assert.fail('of the application'))
    const counts = Promise.all(Array.from({ length: 20 }, () => update(1)))
    await assert.rejects(failing, /of the application/)
    assert.deepEqual([await counts, attempts], [Array.from({ length: 20 }, (_, i) => i + 1), 20])
    attempts = 0
    await Promise.all(Array.from({ length: 30 }, (_, i) => update(1 + (i % 3))))
    assert.equal(await mapOn(1, 'burst').get('n'), 50)
    assert.ok(attempts <= 3 * 30, `${attempts} attempts`)
  })

  it('let one of two transactions on the same versions succeed', async () => {
    await mapOn(1, 'accounts').set('ann', 10)
    const { version } = (await mapOn(2, 'accounts').getEntry('ann'))!
    const move = (id: number, key: string) =>
      mapOn(id, 'accounts').transaction({
        conditions: [
          { key: 'ann', version },
          { key, version: 0 },
        ],
        writes: [
          { key: 'ann', delete: true },
          { key, value: 10, ttlMs: 60_000 },
        ],
      })
    const results = await Promise.all([move(1, 'bob'), move(2, 'eve')])
    assert.deepEqual(results.map(({ succeeded }) => succeeded).toSorted(), [false, true])
    const [key, ...others] = (await mapOn(3, 'accounts').entries()).keys()
    const entry = await mapOn(3, 'accounts').getEntry(key!)
    assert.deepEqual([others, entry?.version], [[], results.find(({ succeeded }) => succeeded)?.versions.get(key!)])
    assert.ok(entry!.ttlMs! > 0)
  })

  it('refuse a malformed transaction as a whole', async () => {
    const map = mapOn(1, 'malformed')
    const writesOf = (length: number) => Array.from({ length }, (_, i) => ({ key: `${i}`, value: i }))
    const writes = writesOf(1)
    const cases: [unknown, RegExp][] = [
      [undefined, /transaction must be an object/],
      [{ condition: [], writes }, /Unknown option 'condition'.*'conditions'/],
      [{ conditions: {}, writes }, /conditions must be an array/],
      [{ conditions: [{ key: 'a' }], writes }, /conditions\[0\].version must be a whole number/],
      [{ writes: [...writes, { key: 'a' }] }, /writes\[1\].value must be given/],
      [{ writes: [...writes, { key: 'a', value: 1, delete: true }] }, /writes\[1\].value must be absent/],
      [{ writes: [...writes, ...writes] }, /writes\[1\].key must be a key that no other write has/],
      [{ writes: writesOf(TRANSACTION_ITEMS_MAX + 1) }, /the number of writes must be/],
    ]
    for (const [transaction, message] of cases) await assert.rejects(map.transaction(transaction as never), message)
    assert.equal((await map.entries()).size, 0)
    assert.equal((await map.transaction({ writes: writesOf(TRANSACTION_ITEMS_MAX) })).succeeded, true)
  })

  it('page through a prefix in key order while it changes', async () => {
    const map = mapOn(1, 'pages')
    await Promise.all(['u/3', 'v', 'u/', 'u/1', 'a', 'u/4', 'u/5'].map(key => map.set(key, 1)))
    const pageAfter = async (after: string | undefined) => {
      const { entries, next } = await mapOn(2, 'pages').page({ prefix: 'u/', limit: 2, after })
      return [...entries.keys(), next]
    }
    assert.deepEqual(await pageAfter(undefined), ['u/', 'u/1', 'u/1'])
    await Promise.all([map.delete('u/1'), map.delete('u/3'), map.set('u/2', 1), map.set('u/4', 2), map.set('u/6', 1)])
    assert.deepEqual(await pageAfter('u/1'), ['u/2', 'u/4', 'u/4'])
    assert.deepEqual(await pageAfter('u/4'), ['u/5', 'u/6', undefined])
    assert.deepEqual([await pageAfter('b'), await pageAfter('w')], [['u/', 'u/2', 'u/2'], [undefined]])
    await assert.rejects(map.page({ limit: 0 }), /limit must be a whole number from 1/)
  })

  it('deliver all changes to a watch after a partition, and resume it on another node', async () => {
    const [one, three] = [mapOn(1, 'watched'), mapOn(3, 'watched')]
    const watch = await three.watch()
    await cluster.partition([3])
    for (const value of [1, 2]) await one.set('a', value)
    await one.delete('a')
    await cluster.heal()
    await three.has('a')
    const resumed = await mapOn(2, 'watched').watch('', { afterRevision: watch.revision })
    for (const each of [watch, resumed]) {
      await each.stop()
      const seen: unknown[] = []
      for await (const { value, isResync } of each) seen.push(isResync || value)
      assert.deepEqual(seen, [1, 2, undefined])
    }
    await assert.rejects(one.watch('', { afterRevision: 5 }), RevisionUnavailableError)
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

describe('maps before the switch to feature level 4', () => {
  it('refuse new operations, count downtime, and keep their TTLs after it', async t => {
    const { featureLevelChanged } = ConnectedMachine.prototype
    const delayed = t.mock.method(
      ConnectedMachine.prototype,
      'featureLevelChanged',
      function (this: never, to: number) {
        featureLevelChanged.call(this, Math.min(to, 1))
      },
    )
    const cluster = await createTestCluster({ nodes: 1 })
    t.after(() => cluster.close())
    const map = cluster.node(1).map<number>('m')
    const calls = [
      map.increment('a'),
      map.transaction({}),
      map.getEntry('a'),
      map.watch('', { afterRevision: 0 }),
      map.set('a', 1, { ttlMs: 'keep' }),
      map.update('a', () => 1, { ttlMs: 'keep' }),
    ]
    const refusal = { code: 'CS_ERR_NOT_SUPPORTED', message: /not available until the service 'maps' is upgraded/ }
    await Promise.all(calls.map(call => assert.rejects(call, refusal)))
    await map.update('short', () => 1, { ttlMs: 1000 })
    await map.update('long', () => 1, { ttlMs: 9000 })

    const { replica } = mapServiceOf(cluster.node(1))
    const later = replica.timers.timeOfDay() + 2000
    t.mock.method(replica.timers, 'timeOfDay', () => later)
    replica.machine.restarted([replica.self])
    assert.deepEqual([...(await map.page()).entries.keys()], ['long'])

    for (const call of delayed.mock.calls) featureLevelChanged.call(call.this, 4)
    const { ttlMs } = (await map.getEntry('long'))!
    assert.ok(Math.abs(ttlMs! - 7000) < 100, `${ttlMs} ms are left`)
    assert.equal(await map.increment('long'), 2)
  })
})

describe('clients of coordination servers', () => {
  it('share counters, versions, deadlines and revisions', async t => {
    const { shared, run } = await CoordinationServers.start(t)
    const clients = [1, 2, 3].map(node => shared.program(node))
    const [one, two, three] = clients.map(client => client.map<number>('m'))
    const counts = await run(Promise.all([one!, two!, three!].map(map => map.increment('n', 1, { ttlMs: 600_000 }))))
    assert.deepEqual(counts.toSorted(), [1, 2, 3])
    const { version, ttlMs } = (await run(two!.getEntry('n')))!
    assert.ok(ttlMs! > 300_000 && ttlMs! <= 600_000)
    const transaction = { conditions: [{ key: 'n', version }], writes: [{ key: 'n', value: 0 }] }
    const { versions } = await run(one!.transaction(transaction))
    const watch = await run(three!.watch('', { afterRevision: version }))
    const { value } = await watch[Symbol.asyncIterator]().next()
    assert.deepEqual(value, { key: 'n', value: 0, before: 3, revision: versions.get('n'), isResync: false })
    await run(Promise.all(clients.map(client => client.close())))
  })
})
