// The calls of the coordination services, as a client in another language makes them.

import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { CallClient } from '../../../../src/connection/call-protocol/client.js'
import { CallSession } from '../../../../src/connection/call-protocol/session.js'
import { ClusterContext } from '../../../../src/connection/core/context.js'
import { ServiceAttachment } from '../../../../src/coordination/calls/attachment.js'
import { CallScheduler } from '../../../../src/coordination/calls/call-scheduler.js'
import { completeResult, EXECUTING_CALLS_MAX } from '../../../../src/coordination/calls/protocol.js'
import { CONNECTION_UNREAD_BYTES_MAX, ConnectionShare } from '../../../../src/coordination/calls/share.js'
import { COORDINATION_CALLS } from '../../../../src/coordination/calls/table.js'
import { LockKind } from '../../../../src/coordination/locks/kind.js'
import { locksOf } from '../../../../src/coordination/locks/replica.js'
import { commandLimitOf } from '../../../../src/coordination/service/local-replica.js'
import { scanInTurn } from '../../../../src/coordination/state-machine/background.js'
import { ClockedNodes } from '../../../support/coordination/clocked-nodes.js'
import { eventually } from '../../../support/processes/eventually.js'

// biome-ignore lint/suspicious/noExplicitAny: the tests check the shapes of results.
type Result = any

const text = (bytes: Uint8Array) => Buffer.from(bytes).toString()

/** A server on node 1, two clients of it, and the embedded node 2. */
async function served(t: TestContext) {
  const nodes = await ClockedNodes.start(t)
  await nodes.client(1)
  const open = () => {
    const client = new CallClient(nodes.socketPath)
    t.after(() => client.close())
    const send = (name: string, args = {}, signal?: AbortSignal) => client.call<Result>(name, args, signal)
    return { client, send, call: (name: string, args = {}) => nodes.run(send(name, args)) }
  }
  const onAll = (use: (cluster: ReturnType<ClockedNodes['cluster']>) => Promise<unknown>) =>
    nodes.run(Promise.all([1, 2, 3].map(node => use(nodes.cluster(node)))))
  return { nodes, a: open(), b: open(), other: nodes.cluster(2), onAll }
}

describe('the lock and election calls of the client protocol', { timeout: 120_000 }, () => {
  it('share locks with embedded nodes, and release them when the connection closes', async t => {
    const { nodes, a, b, other } = await served(t)
    const { fence } = await a.call('lock.acquire', { name: 'l' })
    await b.call('lock.acquire', { name: 'kept', shared: true })
    await assert.rejects(b.call('lock.acquire', { name: 'l', waitMs: 0 }), { name: 'WaitTimeoutError' })
    const cancel = new AbortController()
    const cancelled = b.send('lock.acquire', { name: 'l' }, cancel.signal)
    cancel.abort()
    await assert.rejects(nodes.run(cancelled), { code: 'CS_ERR_INTERRUPT' })
    a.client.close()
    assert.ok((await nodes.run(other.lock('l'))).fence > fence)
    const { locks } = await b.call('lock.list')
    assert.deepEqual(locks.map(({ name, holders }: Result) => `${name} ${holders[0].nodeId}`).sort(), ['kept 1', 'l 2'])
  })

  it('publish the value of a leader, which must be JSON', async t => {
    const { nodes, a, other } = await served(t)
    const { handle } = await a.call('election.campaign', { name: 'e', value: '"a"' })
    assert.equal((await nodes.run(other.leader('e')))?.value, 'a')
    await assert.rejects(a.call('election.publish', { handle, value: 'b' }), /must be JSON text/)
    await a.call('election.publish', { handle, value: '"b"' })
    assert.equal(text((await a.call('election.leader', { name: 'e' })).leader.value), '"b"')
  })

  it("list the client's process id as the lock holder", async t => {
    const { nodes, other } = await served(t)
    const request = { kind: LockKind.LOCK, name: 'l', ttlMs: 0, isShared: false, clientPid: 4711 }
    await nodes.run(locksOf(nodes.cluster(1)).service.claim(request, {}))
    assert.equal((await nodes.run(other.locks()))[0]!.holders[0]!.pid, 4711)
  })

  it('grant no lease longer than the TTL', async t => {
    const { nodes, a, other } = await served(t)
    const { handle, validMs } = await a.call('lock.acquire', { name: 'l', ttlMs: 1000 })
    assert.equal(validMs, 1000)
    await nodes.advance(600)
    assert.deepEqual(await a.call('lease', { handle }), { validMs: 400 })
    assert.deepEqual(await a.call('renew', { handle }), { validMs: 1000 })
    await nodes.advance(1001)
    assert.match((await a.call('lost', { handle })).reason, /longer than 1000 ms/)
    await assert.rejects(a.call('lease', { handle }), { name: 'OwnershipLostError' })
    await nodes.run(other.lock('l', { waitMs: 0 }))
  })

  it('keep a lock that was lost in a short partition reserved until its lease expires', async t => {
    const { nodes, a, other } = await served(t)
    const { handle, validMs } = await a.call('lock.acquire', { name: 'l' })
    nodes.cpg.reconfigure([[1], [2, 3]])
    assert.equal((await a.call('lost', { handle })).validMs, validMs)
    nodes.cpg.reconfigure([[1, 2, 3]])
    await nodes.advance(validMs)
    await assert.rejects(nodes.run(other.lock('l', { waitMs: 0 })), { name: 'WaitTimeoutError' })
    await nodes.advance(1)
    await nodes.run(other.lock('l'))
  })

  it('elect a leader, and report it', async t => {
    const { a, b } = await served(t)
    const observed = await b.call('election.observe', { name: 'e' })
    assert.deepEqual(await b.call('next', observed), { events: [{}] })
    const { handle, term } = await a.call('election.campaign', { name: 'e' })
    assert.equal((await b.call('next', observed)).events[0].leader.term, term)
    assert.equal((await b.call('election.leader', { name: 'e' })).leader.term, term)
    const lost = a.send('lost', { handle })
    await a.call('close', { handle })
    assert.deepEqual(await lost, { reason: 'the handle was closed', validMs: 0 })
    assert.deepEqual(await b.call('election.list'), { locks: [] })
  })
})

describe('the map, queue and channel calls of the client protocol', { timeout: 120_000 }, () => {
  it('count and clear a prefix, and never take a missing prefix for all entries', async t => {
    const { a } = await served(t)
    const map = 'm'
    for (const key of ['a/1', 'a/2', 'b']) await a.call('map.set', { map, key, value: '1' })
    for (const prefix of ['a/', null])
      await assert.rejects(a.call('map.clear', { map, prefix }), /call map\.clearPrefix/)
    for (const prefix of [undefined, null, '', 1])
      await assert.rejects(a.call('map.clearPrefix', { map, prefix }), { code: 'CS_ERR_INVALID_PARAM' })
    assert.deepEqual(await a.call('map.size', { map, prefix: 'a/' }), { count: 2 })
    await a.call('map.clearPrefix', { map, prefix: 'a/' })
    assert.deepEqual(await a.call('map.size', { map }), { count: 1 })
  })

  it('read and write the same entries as the library, and can read locally without a majority', async t => {
    const { nodes, a, other } = await served(t)
    const at = { map: 'm', key: 'k' }
    assert.deepEqual(await a.call('map.get', at), {})
    await a.call('map.set', { ...at, value: '41', ttlMs: null })
    assert.deepEqual(await a.call('map.increment', at), { count: 42 })
    assert.equal(await nodes.run(other.map('m').get('k')), 42)
    const { version } = await a.call('map.get', at)
    const swap = {
      map: 'm',
      conditions: [{ key: 'k', version }],
      writes: [
        { key: 'k', value: 'x' },
        { key: 'l', value: '' },
      ],
    }
    assert.equal((await a.call('map.transaction', swap)).succeeded, true)
    assert.equal((await a.call('map.transaction', swap)).succeeded, false)
    assert.equal((await a.call('map.page', { map: 'm', limit: 1 })).next, 'k')
    assert.deepEqual(await a.call('map.delete', { map: 'm', key: 'l' }), { existed: true })
    nodes.cpg.reconfigure([[1], [2, 3]])
    assert.equal(text((await a.call('map.get', { ...at, local: true })).value), 'x')
  })

  it('delete the ephemeral entries of a connection that closes, and no others', async t => {
    const { a, b } = await served(t)
    await a.call('map.set', { map: 'm', key: 'a', value: '1', ephemeral: true })
    await b.call('map.transaction', { map: 'm', writes: [{ key: 'b', value: '1', ephemeral: true }] })
    const { handle } = await b.call('map.watch', { map: 'm' })
    a.client.close()
    const [{ key, value }] = (await b.call('next', { handle })).events
    assert.deepEqual([key, value], ['a', undefined])
    assert.deepEqual(await b.call('map.has', { map: 'm', key: 'b' }), { exists: true })
  })

  it('redeliver a job until it is acknowledged', async t => {
    const { a, b, onAll } = await served(t)
    await onAll(cluster => cluster.queue('q').info())
    const queue = { queue: 'q' }
    const { id } = await a.call('queue.put', { ...queue, value: 'job' })
    await a.call('queue.take', queue)
    a.client.close()
    const { handle, attempts, lastError } = await b.call('queue.take', queue)
    assert.deepEqual([attempts, lastError], [2, 'the worker exited or lost its connection to the cluster'])
    await assert.rejects(b.call('job.fail', { handle, retry: false, delayMs: 1 }), TypeError)
    await b.call('job.fail', { handle, error: 'broken', retry: false })
    assert.equal((await b.call('queue.deadLetters', queue)).jobs[0].lastError, 'broken')
    assert.deepEqual(await b.call('queue.requeueDeadLetters', { ...queue, ids: id }), { count: 1 })
    const job = await b.call('queue.take', queue)
    assert.equal(text(job.value), 'job')
    await b.call('job.done', { handle: job.handle })
    await assert.rejects(b.call('job.done', { handle: job.handle }), { code: 'CS_ERR_BAD_HANDLE' })
    assert.deepEqual(Object.values(await b.call('queue.info', queue)).flat(), [])
  })

  it('count no attempt for a job that is granted to a closed connection, or postponed', async t => {
    const { nodes, a, b, onAll } = await served(t)
    await onAll(cluster => cluster.queue('q').info())
    const queue = { queue: 'q' }
    const { id } = await b.call('queue.put', { ...queue, value: 'job', maxAttempts: 1 })
    await a.call('service.attach', { service: 'queues' })
    // The ring stands still until the server has seen the close.
    const { mock } = t.mock.method(ServiceAttachment.prototype, 'close')
    a.send('queue.request', { ...queue, number: 1, mayWait: true, pid: 1, ttlMs: 0 }).catch(() => {})
    await a.send('ping')
    a.client.close()
    await eventually(() => mock.callCount() > 0)
    await nodes.advance(100)
    await b.call('job.postpone', { handle: (await b.call('queue.take', { ...queue, waitMs: 0 })).handle })
    const { handle, attempts } = await b.call('queue.take', queue)
    await b.call('job.fail', { handle, details: 'why' })
    assert.deepEqual([attempts, (await b.call('queue.get', { ...queue, id })).job.lastErrorDetails], [1, 'why'])
  })

  it('deliver retained events first, until the channel is closed', async t => {
    const { nodes, a, b, other, onAll } = await served(t)
    await onAll(async cluster => (await cluster.channel('c')).clear())
    await b.call('channel.publish', {
      ...(await b.call('channel.open', { name: 'c' })),
      value: '1',
      retainMs: 'forever',
    })
    const channel = await a.call('channel.open', { name: 'c' })
    const stream = await a.call('channel.subscribe', { ...channel, retained: true })
    const next = async () =>
      (await a.call('next', stream)).events.map((each: Result) => [text(each.value), each.isRetained])
    assert.deepEqual(await next(), [['1', true]])
    await nodes.run(other.channel('c').then(each => each.publish(2)))
    assert.deepEqual(await next(), [['2', false]])
    await a.call('close', channel)
    assert.deepEqual(await a.call('next', stream), { events: [], done: true })
  })

  it('name the argument that is unknown, missing or invalid', async t => {
    const { a } = await served(t)
    for (const name of Object.keys(COORDINATION_CALLS))
      await assert.rejects(a.call(name, { signal: 1 }), /Unknown option 'signal'/)
    await assert.rejects(a.call('map.set', { map: 'm', key: 'k' }), /needs the argument 'value'/)
    await assert.rejects(a.call('map.set', { map: 'm', key: 'k', value: 1 }), /value must be a byte string or text/)
    await assert.rejects(a.call('lock.acquire', { name: 'l', ttlMs: 0 }), /ttlMs must be/)
    const { handle } = await a.call('lock.acquire', { name: 'l' })
    for (const name of ['next', 'more', 'job.done']) await assert.rejects(a.call(name, { handle }), /wrong kind/)
  })
})

describe('a client that puts a heavy load on the server', { timeout: 120_000 }, () => {
  const value = new Uint8Array(600_000)

  it('gets a long listing in pages, all from one consistent view', async t => {
    const { nodes, a } = await served(t)
    for (const key of 'abc') await a.call('map.set', { map: 'm', key, value })
    const first = await a.call('map.entries', { map: 'm' })
    assert.equal(first.entries.length, 2)
    await a.call('map.clear', { map: 'm' })
    const { entries } = await nodes.run(completeResult(a.client, first))
    assert.equal(entries.map(({ key }: Result) => key).join(''), 'abc')
    await assert.rejects(a.call('more', { handle: first.more }), { code: 'CS_ERR_BAD_HANDLE' })
  })

  it('loses the watches that it does not read, while others keep theirs', async t => {
    const { nodes, a, b } = await served(t)
    const unread = await nodes.run(Promise.all(Array.from({ length: 250 }, () => a.send('map.watch', { map: 'm' }))))
    const { handle } = await b.call('map.watch', { map: 'm' })
    await b.call('map.set', { map: 'm', key: 'k', value })
    await assert.rejects(a.call('next', { handle: unread[0].handle }), { code: 'CS_ERR_NO_RESOURCES' })
    assert.equal((await b.call('next', { handle })).events[0].key, 'k')
  })

  it('does not fill the command queue for other clients', async t => {
    const { nodes, a, b } = await served(t)
    commandLimitOf(nodes.cluster(1)).max = 10
    const at = { map: 'm', key: 'k' }
    const flood = Array.from({ length: 20 }, () => a.send('map.increment', at))
    // The ring does not run during this call.
    await a.send('ping')
    const results = await nodes.run(Promise.all([...flood, b.send('map.increment', at)]))
    assert.deepEqual(results.at(-1), { count: 21 })
  })

  const shareOf = (context: ClusterContext) => ConnectionShare.of(new CallSession({ cluster: { context } } as Result))

  it('has a limited number of calls executed at once, in order', async () => {
    const share = CallScheduler.of(new CallSession({ cluster: { context: new ClusterContext() } } as Result))
    const started: (() => void)[] = []
    const work = () => new Promise<void>(resolve => started.push(resolve))
    share.execute({ work: () => new Promise(() => {}), kind: 'claim' })
    const calls = Array.from({ length: EXECUTING_CALLS_MAX + 2 }, () => share.execute({ work }))
    assert.equal(started.length, EXECUTING_CALLS_MAX)
    started[0]!()
    await calls[0]
    assert.equal(started.length, EXECUTING_CALLS_MAX + 1)
    started.at(-1)!()
    await calls[EXECUTING_CALLS_MAX]
  })

  it('has the full size of unread dead letters counted against its memory budget', async t => {
    const { a, onAll } = await served(t)
    await onAll(cluster => cluster.queue('q').info())
    const bytes = 2 ** 20
    for (const value of [new Uint8Array(bytes), 'y']) {
      await a.call('queue.put', { queue: 'q', value, maxAttempts: 1 })
      const { handle } = await a.call('queue.take', { queue: 'q' })
      await a.call('job.fail', { handle })
    }
    const { mock } = t.mock.method(ConnectionShare.prototype, 'charge')
    await a.call('queue.deadLetters', { queue: 'q' })
    assert.ok(mock.calls.some(call => call.arguments[1] > bytes))
  })

  it("has its large listing built only after another client's listing has finished or failed", async () => {
    const context = new ClusterContext()
    const steps: string[] = []
    const scan = (name: string) =>
      scanInTurn(shareOf(context).copyTurn, async () => {
        steps.push(name)
        await new Promise(setImmediate)
        steps.push(name)
        throw new Error(name)
      })
    await Promise.allSettled([scan('a'), scan('b')])
    assert.equal(steps.join(''), 'aabb')
  })

  it('can list locks and resume an idle watch without waiting for slow readers', async t => {
    const { a, onAll } = await served(t)
    await onAll(cluster => Promise.all([cluster.map('m').set('k', 1), cluster.locks()]))
    const { revision } = await a.call('map.watch', { map: 'm' })
    const enter = t.mock.fn()
    t.mock.getter(ConnectionShare.prototype, 'lists', () => ({ enter, wrote() {}, closed() {} }))
    const resume = () => a.call('map.watch', { map: 'm', afterRevision: revision })
    await Promise.all([a.call('lock.list'), resume()])
    assert.equal(enter.mock.callCount(), 0)
    await a.call('map.set', { map: 'm', key: 'k', value: new Uint8Array(100_000) })
    await resume()
    assert.equal(enter.mock.callCount(), 1)
  })

  it('may have one unread listing buffered in addition to its unread events, but not two', () => {
    const share = shareOf(new ClusterContext())
    share.charge({ overflow() {} }, CONNECTION_UNREAD_BYTES_MAX / 2)
    assert.ok(share.hasRoomFor(1))
    share.charge({ isList: true, overflow() {} }, 1)
    assert.ok(!share.hasRoomFor(1))
  })

  it('loses its unread events first when the server reaches its memory limit', () => {
    const context = new ClusterContext()
    const dropped: number[] = []
    for (const fraction of [0.9, 1, 0.9, 0.9, 0.4]) {
      const share = shareOf(context)
      const backlog = {
        overflow() {
          dropped.push(fraction)
          share.charge(backlog, 0)
        },
      }
      share.charge(backlog, Math.floor(fraction * CONNECTION_UNREAD_BYTES_MAX))
    }
    assert.deepEqual(dropped, [1])
  })
})
