import assert from 'node:assert/strict'
import { getEventListeners, once } from 'node:events'
import { after, before, describe, it } from 'node:test'
import { LENIENT } from '../../../../src/connection/core/validation/ignored-input.js'
import { checkSurplusArguments } from '../../../../src/connection/core/validation/surplus-arguments.js'
import { mapsOf } from '../../../../src/coordination/maps/replica.js'
import { createTestCluster, type TestCluster } from '../../../../src/testing.js'
import { exampleOf } from '../../../support/tools/page-examples.js'

let cluster: TestCluster
const mapOn = (id: number, name: string) => cluster.node(id).map<number>(name)
before(async () => {
  cluster = await createTestCluster()
})
after(() => cluster.close())

function next<Event>(events: AsyncIterable<Event>): Promise<IteratorResult<Event>> {
  return events[Symbol.asyncIterator]().next()
}

describe('a call to a map method', () => {
  it('with too many arguments is refused in strict mode, unless Array.forEach has passed them', async () => {
    const map = mapOn(1, 'surplus')
    await map.set('a', 1)
    await assert.rejects(Reflect.apply(map.clear, map, [7]), /map.clear\(\) got surplus arguments.*\{ prefix \}/)
    await assert.rejects(Reflect.apply(map.delete, map, ['a', { version: 1 }]), /map.delete\(key\) got surplus/)
    await using channel = await cluster.node(1).channel('surplus')
    await assert.rejects(Reflect.apply(channel.clear, channel, ['zz']), /channel.clear\(\) got surplus/)
    assert.deepEqual(await Promise.all(['a', 'b'].map(map.delete, map)), [true, false])
    assert.equal(await Reflect.apply(map.delete, map, ['a', 'a', new Set('a')]), false)
    assert.equal(await Reflect.apply(map.delete, map, ['a', undefined]), false)
  })

  it('with too many arguments causes a warning outside strict mode', async () => {
    const warned = once(process, 'warning')
    checkSurplusArguments('map.clear', ['zz'], [], LENIENT)
    assert.equal((await warned)[0].code, 'COROSYNC_SURPLUS_ARGUMENT')
  })

  it('never clears all entries because of a mistaken prefix, even without strict mode', async t => {
    const { context } = cluster.node(1)
    context.isStrict = false
    t.after(() => (context.isStrict = true))
    const map = mapOn(1, 'mistakes')
    await map.set('kept', 1)
    const { signal } = new AbortController()
    const prefixes = [undefined, null, '', 7, ['a'], '\ud83d'].flatMap(prefix => [{ prefix }, { prefix, signal }])
    const typos = [{ prefx: 'a' }, { prefx: undefined }, { Prefix: 'a', signal }, { Prefix: undefined, signal }]
    for (const options of [...prefixes, ...typos, 'a', '', ['a'], /a/, new Map([['prefix', 'a']])]) {
      await assert.rejects(map.clear(options as never), TypeError, JSON.stringify(options))
    }
    for (const given of [
      [undefined, { prefix: 'a' }],
      [{}, 'a'],
      ['a', 0, ['a']],
    ]) {
      await assert.rejects(Reflect.apply(map.clear, map, given), TypeError)
    }
    await assert.rejects(
      cluster
        .node(1)
        .queue('jobs')
        .clear({ prefix: 'a' } as never),
      /deletes all waiting/,
    )
    await map.clear(Object.create({ prefix: 'a' }))
    assert.equal(await map.size(), 1)
    await map.clear({ signal: undefined })
    assert.equal(await map.size(), 0)
  })

  it('with an unknown field in a write is refused even without strict mode', async t => {
    const { context } = cluster.node(1)
    context.isStrict = false
    t.after(() => (context.isStrict = true))
    const map = mapOn(1, 'writes')
    for (const write of [
      { value: 1, version: 77 },
      { delete: true, ifVersion: 77 },
      { value: 1, ttl: 5 },
    ]) {
      await assert.rejects(map.transaction({ writes: [{ key: 'a', ...write } as never] }), TypeError)
    }
    assert.equal(await map.has('a'), false)
  })
})

describe('a map watch', () => {
  it('ends with the reason of its AbortSignal, and leaves no listener on that signal', async () => {
    const map = mapOn(1, 'signal')
    const controller = new AbortController()
    const { signal } = controller
    await (await map.watch('', { signal })).stop()
    assert.equal(getEventListeners(signal, 'abort').length, 0)
    const waiting = next(await map.watch('', { signal }))
    controller.abort(new Error('enough'))
    await assert.rejects(waiting, /enough/)
    await assert.rejects(map.watch('', { signal }), /enough/)
  })

  it('fails without a majority only if requireQuorum is set', async () => {
    const options = { requireQuorum: true }
    const plain = await mapOn(1, 'cache').watch()
    const failed = assert.rejects(next(await mapOn(1, 'cache').watch('', options)), { name: 'NoQuorumError' })
    const majority = await mapOn(2, 'cache').watch('', options)
    await cluster.partition([1])
    await failed
    await cluster.heal()
    await mapOn(3, 'cache').set('a', 1)
    for (const watch of [plain, majority]) assert.equal((await next(watch)).value.key, 'a')
    const ended = next(await mapOn(2, 'cache').watch('', options))
    await cluster.node(2).close()
    assert.equal((await ended).done, true)
    await cluster.restart(2)
  })

  it('with requireQuorum fails if its replica does not reply for a lease period', async t => {
    const waiting = next(await mapOn(3, 'cache').watch('', { requireQuorum: true }))
    const start = cluster.now()
    t.mock.method(mapsOf(cluster.node(3)).replica, 'sync', () => cluster.sleep(60_000))
    await assert.rejects(cluster.advanceUntil(waiting), { name: 'NoQuorumError', message: /does not reply/ })
    assert.ok(cluster.now() - start < 15_000)
  })

  it("lets a client write its ephemeral entry again after a partition, as in the manual's example", async () => {
    const source = encodeURIComponent(exampleOf('docs/reference/coordination.md', 'register'))
    const { register } = await import(`data:text/javascript,${source}`)
    const controller = new AbortController()
    const running = register(mapOn(1, 'registry'), 'one', 1, controller.signal)
    const isRegistered = () => cluster.advance(0).then(() => mapOn(2, 'registry').has('one'))
    assert.equal(await isRegistered(), true)
    await cluster.partition([1])
    assert.equal(await isRegistered(), false)
    await cluster.heal()
    assert.equal(await isRegistered(), true)
    controller.abort()
    await assert.rejects(running, { name: 'AbortError' })
  })
})
