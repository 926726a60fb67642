// What applications see of locks and elections. ../stores.test.ts runs it against each store.

import assert from 'node:assert/strict'
import { it } from 'node:test'
import { LockTable } from '../../../../src/coordination/locks/state.js'
import { OwnershipLostError } from '../../../../src/index.js'
import type { StoreCluster } from '../../../support/coordination/store-cluster.js'

export function lockBehaviour(stores: StoreCluster): void {
  const clients = () => [stores.on(1), stores.on(2), stores.on(3)] as const
  const isSession = stores.kind === 'tls'
  const onFirst = { nodeId: 1, pid: process.pid, ...(isSession && { client: 'app-1' }) }
  const idle = () => stores.cluster.advance(0)

  it('a lock is granted to waiters in order, with a higher fencing token each time', async () => {
    const [a, b, c] = clients()
    const first = await a.lock('printer')
    const second = b.lock('printer')
    await idle()
    const third = c.lock('printer')
    await idle()
    const [{ holders, waiting } = assert.fail()] = await b.locks()
    assert.deepEqual(holders, [{ ...onFirst, since: new Date(stores.cluster.now()), fence: first.fence }])
    assert.deepEqual(
      waiting.map(({ nodeId }) => nodeId),
      [2, 3],
    )
    await first.release()
    const held = await second
    await held[Symbol.asyncDispose]()
    await using last = await third
    assert.ok(first.fence < held.fence && held.fence < last.fence)
    assert.equal(first.signal.aborted || held.signal.aborted, false)
  })

  it('a lock request that times out names the current holder, and a cancelled waiter is skipped', async () => {
    const [a, b, c] = clients()
    const held = await a.lock('a')
    await assert.rejects(b.lock('a', { waitMs: 0 }), {
      code: 'CS_ERR_TIMEOUT',
      message: /^the lock 'a' was not free: (process \d+ on node 1|the client 'app-1') has held it since \S+Z$/,
    })
    await assert.rejects(stores.cluster.advanceUntil(b.lock('a', { waitMs: 5 })), /within 5 ms: .* has held it/)
    const control = new AbortController()
    const unwanted = b.lock('a', { signal: control.signal })
    const next = c.lock('a')
    await idle()
    control.abort()
    await assert.rejects(unwanted, { name: 'AbortError' })
    await held.release()
    await (await next).release()
    assert.deepEqual(await a.locks(), [])
  })

  it('a lock request that is cancelled immediately does not stay queued', async () => {
    const [a, b, c] = clients()
    await using _ = await a.lock('shared', { shared: true })
    for (let ticks = 0; ticks < 8; ticks++) {
      const control = new AbortController()
      const unwanted = b.lock('shared', { signal: control.signal })
      for (let n = 0; n < ticks; n++) await Promise.resolve()
      control.abort()
      await assert.rejects(unwanted, { name: 'AbortError' })
      await idle()
      // This request would wait if the abandoned one were still queued.
      await (await c.lock('shared', { shared: true, waitMs: 0 })).release()
    }
  })

  it('a lock expires after its time to live, counted from the last renewal', async () => {
    const [a, b] = clients()
    const start = stores.cluster.now()
    const held = await a.lock('ttl', { ttlMs: 1000 })
    await stores.cluster.advance(700)
    await held.renew()
    await using _ = await stores.cluster.advanceUntil(b.lock('ttl'))
    assert.equal(Math.round((stores.cluster.now() - start) / 100), 17)
    await assert.rejects(held.renew(), /longer than 1000 ms/)
  })

  it('a partitioned node loses its locks, and reports no election leader until it rejoins', async () => {
    const [a, b, c] = clients()
    const lost = await a.lock('split')
    const next = b.lock('split')
    await using _ = await c.elect('split')
    const leaders = await a.followLeader('split')
    const back = a.lock('split')
    await idle()
    await stores.partition(1)
    const held = await next
    assert.ok(held.fence > lost.fence)
    assert.ok(lost.signal.reason instanceof OwnershipLostError)
    const cause = isSession ? 'no majority has confirmed its lease' : 'this node is partitioned from the majority$'
    assert.match(lost.signal.reason.message, new RegExp(`^the lock 'split' was lost: ${cause}`))
    await stores.heal()
    await lost.release()
    await held.release()
    await (await back).release()
    assert.deepEqual(await c.locks(), [])
    // A coordination server reports the leader once its next heartbeat has renewed its lease.
    await stores.cluster.advance(500)
    assert.deepEqual(
      (await stores.drain(leaders)).map(({ leader }) => leader?.nodeId),
      [3, undefined, 3],
    )
  })

  it('an election has one leader at a time, and does not notify the observers of other elections', async t => {
    const [a, b, c] = clients()
    const [leaders, others] = [await c.followLeader('x'), await c.followLeader('y')]
    const { mock } = t.mock.method(LockTable.prototype, 'holder')
    const first = await a.elect('x')
    const next = b.elect('x')
    await idle()
    assert.deepEqual(await b.leader('x'), {
      ...onFirst,
      since: new Date(stores.cluster.now()),
      term: first.term,
    })
    await first.resign()
    const second = await next
    assert.ok(second.term > first.term)
    await idle()
    await second.resign()
    assert.deepEqual(
      (await stores.drain(leaders)).map(({ leader }) => leader?.nodeId),
      [undefined, 1, 2, undefined],
    )
    assert.equal(await c.leader('x'), undefined)
    assert.deepEqual(new Set(mock.calls.map(({ arguments: [, name] }) => name)), new Set(['x']))
    await others.stop()
  })

  it('a lock taken with a callback is held for as long as the callback runs', async () => {
    const [a, b] = clients()
    const lock = await a.lock('callback', async lock => {
      await assert.rejects(
        b.lock('callback', { waitMs: 0 }, () => assert.fail()),
        { code: 'CS_ERR_TIMEOUT' },
      )
      assert.ok(lock.isHeld)
      return lock
    })
    assert.deepEqual([lock.isHeld, lock.signal.aborted], [false, false])
    await assert.rejects(
      b.lock('callback', {}, () => assert.fail('jam')),
      /jam/,
    )
    await a.lock('callback', { waitMs: 0 }, early => early.release())
    await assert.rejects(
      a.elect('callback', () => assert.fail('jam')),
      /jam/,
    )
    assert.equal(await b.elect('callback', lead => lead.resign().then(() => lead.isHeld)), false)
    await assert.rejects(a.lock('callback', idle as never, {} as never), /callback must be last/)
    await assert.rejects(a.lock('callback', {}, idle() as never), /must be a function/)
  })

  it('a lock counts as lost as soon as its time to live has passed, even before the expiry timer fires', async t => {
    const [a] = clients()
    const outlast = () => stores.cluster.advance(20)
    await assert.rejects(a.lock('late', { ttlMs: 10 }, outlast), /longer than 10 ms/)
    await a.elect('late', { ttlMs: 10 }, outlast)
    await using lock = await a.lock('late', { ttlMs: 10 })
    const later = stores.cluster.node(1).context.timers.now() + 10
    const { mock } = t.mock.method(stores.cluster.node(1).context.timers, 'now', () => later)
    const seen = [lock.isHeld, lock.signal.aborted]
    mock.restore()
    assert.deepEqual(seen, [false, false])
  })

  it('an election shows the value that its current leader has published', async () => {
    const [a, b, c] = clients()
    const leaders = await c.followLeader('url')
    const first = await a.elect('url', { value: { since: 'a' } })
    const next = b.elect('url', { value: 0 })
    await idle()
    assert.deepEqual((await c.leader('url'))?.value, { since: 'a' })
    const longest = 'x'.repeat(4094)
    await first.publish(longest)
    await first.publish(longest)
    await assert.rejects(first.publish(`${longest}x`), /at most 4096 bytes as JSON, not 4097/)
    await assert.rejects(first.publish(undefined), TypeError)
    await idle()
    await first.resign()
    await using _ = await next
    await assert.rejects(first.publish('stale'), OwnershipLostError)
    const values = (await stores.drain(leaders)).map(({ leader }) => leader?.value)
    assert.deepEqual(values, [undefined, { since: 'a' }, longest, 0])
  })
}
