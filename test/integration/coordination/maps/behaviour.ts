// What applications see of maps. ../stores.test.ts runs it against each store.

import assert from 'node:assert/strict'
import { it } from 'node:test'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { EventStream } from '../../../../src/connection/core/event-stream.js'
import { TRANSACTION_ITEMS_MAX } from '../../../../src/coordination/maps/options.js'
import { DELETE, RevisionUnavailableError } from '../../../../src/index.js'
import type { StoreCluster } from '../../../support/coordination/store-cluster.js'

export function mapBehaviour(stores: StoreCluster): void {
  const mapOn = (id: number, name: string) => stores.on(id).map<number>(name)

  it('a map has the same entries on all nodes', async () => {
    const [one, two] = [stores.on(1).map('orders'), stores.on(2).map('orders')]
    const order = { item: 'nail', count: 100 }
    await one.set('1', order, { ttlMs: Number.POSITIVE_INFINITY })
    assert.deepEqual([await two.get('1'), await two.get('1', { local: true })], [order, order])
    assert.deepEqual([await two.has('1'), await two.has('2'), await two.getEntry('2')], [true, false, undefined])
    assert.deepEqual([...(await two.entries())], [['1', order]])
    assert.equal((await mapOn(1, 'other').entries()).size, 0)
    assert.deepEqual([await two.delete('1'), await two.delete('1'), await one.get('1')], [true, false, undefined])
    await assert.rejects(one.set('x', undefined), { code: 'CS_ERR_INVALID_PARAM' })
  })

  it('a map reads and compares a deeply nested value, and refuses a circular one', async () => {
    const nested = (depth: number) => `${'['.repeat(depth)}${']'.repeat(depth)}`
    const map = stores.on(2).map('deep')
    await stores
      .on(1)
      .map('deep', { bytes: true })
      .set('raw', Buffer.from(nested(10_000)))
    assert.ok(Array.isArray(await map.get('raw')))
    await map.set('k', JSON.parse(nested(2000)))
    assert.equal(await map.compareAndSet('k', JSON.parse(nested(2000)), 1), true)
    const circular: unknown[] = []
    circular.push(circular)
    await assert.rejects(map.set('k', circular), { code: 'CS_ERR_INVALID_PARAM', message: /contains itself/ })
  })

  it('a map returns a copy of a binary value, which the application may modify', async () => {
    const map = stores.on(1).map('blobs', { bytes: true })
    await map.set('x', Uint8Array.of(0, 255))
    const value = await map.get('x')
    value![0] = 9
    assert.deepEqual(await map.get('x'), Uint8Array.of(0, 255))
    await map.update('x', () => new Uint8Array())
    assert.deepEqual(await map.get('x'), new Uint8Array())
  })

  it('a map applies writes of different kinds in the order of the calls', async () => {
    const map = mapOn(1, 'order')
    const watch = await mapOn(2, 'order').watch()
    await Promise.all([
      map.set('k', 1),
      map.set('k', 2, { ephemeral: true }),
      map.increment('k'),
      map.delete('k'),
      map.transaction({ writes: [{ key: 'k', value: 4, ephemeral: true }] }),
      map.clear(),
      map.set('k', 5, { ttlMs: 'keep' }),
    ])
    assert.deepEqual(
      (await stores.drain(watch)).map(({ value }) => value),
      [1, 2, 3, undefined, 4, undefined, 5],
    )
  })

  it("a map's compareAndSet changes a value only if it equals the expected value", async () => {
    const [one, two] = [stores.on(1).map('swap'), stores.on(2).map('swap')]
    assert.equal(await one.compareAndSet('x', undefined, { by: 'a' }), true)
    assert.equal(await two.compareAndSet('x', undefined, { by: 'b' }), false)
    assert.equal(await two.compareAndSet('x', { by: 'a' }, { by: 'b' }), true)
    assert.equal(await one.compareAndSet('x', { by: 'a' }, DELETE), false)
    assert.equal(await one.compareAndSet('x', { by: 'a' }, undefined), false)
    assert.equal(await one.compareAndSet('x', { by: 'b' }, DELETE), true)
    assert.equal(await one.compareAndSet('x', undefined, 1), true)
    assert.equal(await one.compareAndSet('x', 1, undefined), true)
    assert.equal(await one.has('x'), false)
  })

  it('a map deletes an entry for DELETE, and not for a missing return or argument', async () => {
    const map = stores.on(1).map<string[]>('carts')
    await map.set('ada', ['nail'])
    const before = await map.getEntry('ada')
    const refusal = { name: 'TypeError', message: /key 'ada' of the map 'carts'.*import \{ DELETE \}/ }
    await assert.rejects(
      map.update('ada', cart => void cart!.push('hammer')),
      refusal,
    )
    // @ts-expect-error The new value is missing.
    await assert.rejects(map.compareAndSet('ada', ['nail']), refusal)
    assert.deepEqual(await map.getEntry('ada'), before)
    assert.equal(await map.update('ada', () => DELETE), undefined)
    for (const result of [undefined, DELETE] as const) assert.equal(await map.update('ada', () => result), undefined)
    assert.equal(await map.has('ada'), false)
  })

  it('a map refuses to write back an integer that it has rounded', async () => {
    const [map, raw] = [stores.on(1).map<object>('wide'), stores.on(2).map('wide', { bytes: true })]
    const stored = new TextEncoder().encode('{"n": 1, "user": {"id": 9007199254740993}}')
    await raw.set('k', stored)
    const refusal = { name: 'TypeError', message: /value\.user\.id is a rounded integer: .* 9007199254740993,/ }
    await assert.rejects(
      map.update('k', value => ({ ...value, n: 2 })),
      refusal,
    )
    const read = await map.get('k')
    await assert.rejects(map.compareAndSet('k', read, { ...read, n: 2 }), refusal)
    await assert.rejects(map.compareAndSet('k', read, {}), refusal)
    await assert.rejects(
      map.update('k', () => ({ user: { id: String(2 ** 53) } })),
      refusal,
    )
    await assert.rejects(
      map.update('k', async () => ({})),
      /must be synchronous/,
    )
    assert.deepEqual(await raw.get('k'), stored)
    assert.deepEqual(await map.update('k', () => ({ n: 2 ** 52 })), { n: 2 ** 52 })
  })

  it('a map watch reports a value that is not JSON like a delete, with an error', async () => {
    const [map, raw] = [mapOn(1, 'mixed'), stores.on(2).map('mixed', { bytes: true })]
    await map.set('k', 1)
    await raw.set('old', Buffer.from('text'))
    const watch = await map.watch()
    assert.deepEqual([[...watch.entries], [...watch.unreadable.keys()]], [[['k', 1]], ['old']])
    await raw.set('k', Buffer.from('"caf\xe9"', 'latin1'))
    await map.set('k', 2)
    await map.delete('k')
    assert.deepEqual(
      (await stores.drain(watch)).map(({ value, before, error }) => [value, before, error?.message.split(':')[0]]),
      [
        [undefined, 1, "the entry 'k' of the map 'mixed' cannot be read"],
        [2, undefined, undefined],
        [undefined, 2, undefined],
      ],
    )
  })

  it('concurrent update() calls on a large map value each run their callback once, in call order', async t => {
    const map = stores.on(1).map<string>('large')
    await map.set('k', ' '.repeat(10_000))
    const watch = await map.watch()
    const append = t.mock.fn((text: string, letter: string) => text + letter)
    await Promise.all([...'abc'].map(letter => map.update('k', text => append(text!, letter))))
    await watch.stop()
    assert.deepEqual(
      (await stores.drain(watch)).map(({ value }) => value!.trim()),
      ['a', 'ab', 'abc'],
    )
    assert.equal(append.mock.callCount(), 3)
  })

  it('a map counts concurrent increments correctly, and refuses to increment a non-integer', async () => {
    const counts = await Promise.all([1, 2, 3, 1, 2, 3].map(id => mapOn(id, 'hits').increment('all')))
    assert.deepEqual(counts.toSorted(), [1, 2, 3, 4, 5, 6])
    const hits = mapOn(1, 'hits')
    assert.deepEqual([await hits.increment('all', -10), await hits.get('all')], [-4, -4])
    await assert.rejects(hits.increment('all', Number.MIN_SAFE_INTEGER), /-4 \+ -\d+ is not a safe integer/)
    await hits.set('all', 0.5)
    await assert.rejects(hits.increment('all'), { applied: 'no', message: /'all' of the map 'hits'.*its value is not/ })
    await assert.rejects(hits.increment('all', 0.5), /by must be a whole number/)
  })

  it("a map update keeps the entry's expiry and owner, unless an option changes them", async () => {
    const [one, two] = [mapOn(1, 'sessions'), mapOn(2, 'sessions')]
    const lifetime = async () => {
      const { ttlMs, ephemeral } = (await two.getEntry('ann'))!
      return [ttlMs && Math.round(ttlMs / 100) * 100, ephemeral]
    }
    await one.set('ann', 1, { ttlMs: 5000, ephemeral: true })
    await stores.cluster.advance(1000)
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

  it('concurrent updates of a map entry need about one attempt each', async () => {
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

  it('only one of two map transactions that expect the same entry versions succeeds', async () => {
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

  it('a map refuses a malformed transaction as a whole', async () => {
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

  it('a map can be paged through by prefix in key order while it changes', async () => {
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

  it('a map watch reports the entries and changes under a prefix, with entry versions as revisions', async () => {
    const map = mapOn(1, 'prefix')
    for (const key of ['a', 'b']) await map.set(key, 1)
    const watch = await mapOn(2, 'prefix').watch('a')
    assert.deepEqual([...watch.entries], [['a', 1]])
    for (const key of ['a', 'b']) await map.set(key, 2)
    const revision = (await map.getEntry('a'))!.version
    assert.deepEqual(await stores.drain(watch), [{ key: 'a', value: 2, before: 1, revision, isResync: false }])
    await assert.rejects(map.watch('', { afterRevision: 5 }), RevisionUnavailableError)
  })

  it('a map counts its entries, and deletes those with a prefix in one write', async () => {
    const [map, other] = [mapOn(1, 'ranges'), mapOn(2, 'ranges')]
    assert.equal(await other.size(), 0)
    for (const key of ['é/2', 'é', 'é/1', 'é0', 'a']) await map.set(key, 1, { ephemeral: key === 'é/1' })
    assert.deepEqual([await other.size(), await other.size('é/'), await other.size('é', { local: true })], [5, 2, 4])
    const watch = await other.watch('', { entries: false })
    assert.equal(watch.entries.size, 0)
    await Promise.all([map.clear({ prefix: 'é/' }), map.clear({ prefix: 'none' }), map.set('é/2', 2)])
    assert.deepEqual([...(await other.entries()).keys(), await other.size('é/')], ['é', 'é0', 'a', 'é/2', 1])
    for (const each of [watch, await map.watch('', { entries: false, afterRevision: watch.revision })]) {
      const seen = (await stores.drain(each)).map(({ key, before, value }) => `${key} ${before} ${value}`)
      assert.deepEqual([each.entries.size, ...seen], [0, 'é/1 1 undefined', 'é/2 1 undefined', 'é/2 undefined 2'])
    }
  })

  it('a partitioned node loses its ephemeral map entries, and its watch catches up after it rejoins', async () => {
    const [one, three] = [mapOn(1, 'watched'), mapOn(3, 'watched')]
    await three.set('here', 1, { ephemeral: true })
    await three.set('stays', 1)
    const watch = await three.watch()
    const strict = await three.watch('', { requireQuorum: true })
    await stores.partition(3)
    await assert.rejects(strict[Symbol.asyncIterator]().next(), { name: 'NoQuorumError' })
    assert.deepEqual([...(await one.entries()).keys()], ['stays'])
    // Without a majority, a server cannot check credentials.
    if (stores.kind !== 'tls') assert.equal(await three.get('here', { local: true }), 1)
    for (const value of [1, 2]) await one.set('a', value)
    await one.delete('a')
    await stores.heal()
    await three.has('a')
    for (const each of [watch, await mapOn(2, 'watched').watch('', { afterRevision: watch.revision })]) {
      const seen = (await stores.drain(each)).map(({ key, value, isResync }) => isResync || `${key} ${value}`)
      assert.deepEqual(seen, ['here undefined', 'a 1', 'a 2', 'a undefined'])
    }
  })

  it('a map accepts a time to live of up to ten years, even with a fraction of a millisecond', async () => {
    const map = stores.on(1).map<number>('decade')
    const ttlMs = 3650 * 86_400_000 - 0.5
    await map.set('a', 1, { ttlMs })
    await map.increment('b', 1, { ttlMs })
    await map.update('c', () => 1, { ttlMs })
    for (const key of 'abc') assert.ok(Math.abs((await map.getEntry(key))!.ttlMs! - ttlMs) < 1000)
    await stores.on(1).lock('decade', { ttlMs }, () => stores.cluster.advance(5))
    await assert.rejects(map.set('a', 1, { ttlMs: ttlMs + 1 }), /ttlMs must be .*ten years/)
    await map.clear()
  })

  it('a map watch stops when it is garbage-collected, but not while a loop is waiting on it', async t => {
    const map = stores.on(1).map<number>('unreachable')
    const streams = t.mock.method(EventStream.prototype, 'push').mock
    const stops = t.mock.method(EventStream.prototype, 'stop').mock
    const seen: unknown[] = []
    const follow = async (last: number) => {
      for await (const { value } of await map.watch()) if (value === last) return seen.push(value)
      return assert.fail()
    }
    follow(1)
    follow(2)
    await stores.cluster.advance(0)
    await map.set('a', 1)
    setFlagsFromString('--expose-gc')
    while (!stops.calls.some(stop => streams.calls.some(push => push.this === stop.this))) {
      await stores.cluster.advance(0)
      runInNewContext('gc()')
      await stores.cluster.advance(0)
    }
    await map.set('a', 2)
    await stores.cluster.advance(0)
    assert.deepEqual(seen, [1, 2])
  })
}
