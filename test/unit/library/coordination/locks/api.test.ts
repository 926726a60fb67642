import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { LockTable } from '../../../../../src/library/coordination/locks/state.js'
import { OwnershipLostError, type WaitTimeoutError } from '../../../../../src/library/core/errors.js'
import { type FakeCluster, fakeCluster, quiesce, settled } from '../../../../support/library/fake-cluster.js'
import { FakeCpg } from '../../../../support/library/fake-cpg.js'

/** Three nodes on one ring, with programs that use locks. */
async function nodes(): Promise<[FakeCpg, FakeCluster['cluster'], FakeCluster['cluster'], FakeCluster['cluster']]> {
  const cpg = new FakeCpg()
  const [a, b, c] = [1, 2, 3].map(id => fakeCluster(cpg, id).cluster)
  cpg.reconfigure([[1, 2, 3]])
  await settled(cpg, Promise.all([a!.locks(), b!.locks(), c!.locks()]))
  return [cpg, a!, b!, c!]
}

describe('a lock', () => {
  it('goes from program to program, with a higher fence each time', async () => {
    const [cpg, a, b, c] = await nodes()
    const first = await settled(cpg, a.lock('printer'))
    const [second, third] = [b.lock('printer'), c.lock('printer')]
    await quiesce(cpg)
    const [info] = await settled(cpg, b.locks())
    assert.deepEqual(
      [info!.holders.map(holder => holder.nodeId), info!.waiting.map(each => each.nodeId)],
      [[1], [2, 3]],
    )
    await settled(cpg, first.release())
    const held = await settled(cpg, second)
    assert.ok(held.fence > first.fence)
    await settled(cpg, held[Symbol.asyncDispose]())
    assert.ok((await settled(cpg, third)).fence > held.fence)
    assert.equal(first.signal.aborted || held.signal.aborted, false)
  })

  it('is not had at once, in time, or by a program that no longer wants it, and then goes to the next', async () => {
    const [cpg, a, b, c] = await nodes()
    const held = await settled(cpg, a.lock('a'))
    await assert.rejects(settled(cpg, b.lock('a', { waitMs: 0 })), (error: WaitTimeoutError) => {
      assert.match(error.message, /^the lock 'a' was not free: process \d+ on node 1 has held it since 2\d{3}-/)
      return error.code === 'CS_ERR_TIMEOUT'
    })
    await assert.rejects(settled(cpg, b.lock('a', { waitMs: 5 })), /within 5 ms/)
    const control = new AbortController()
    const unwanted = b.lock('a', { signal: control.signal })
    const next = c.lock('a')
    await quiesce(cpg)
    control.abort()
    await assert.rejects(unwanted, { name: 'AbortError' })
    await settled(cpg, held.release())
    await settled(cpg, next)
    assert.deepEqual(
      (await settled(cpg, a.locks())).map(({ waiting }) => waiting),
      [[]],
    )
  })

  it('is not waited for by a program that changes its mind at once', async () => {
    const [cpg, a, b, c] = await nodes()
    await settled(cpg, a.lock('a', { shared: true }))
    for (let ticks = 0; ticks < 8; ticks++) {
      const control = new AbortController()
      const unwanted = b.lock('a', { signal: control.signal })
      for (let n = 0; n < ticks; n++) await Promise.resolve()
      control.abort()
      await assert.rejects(unwanted, { name: 'AbortError' })
      await quiesce(cpg)
      // This request would wait if the abandoned one were still queued.
      await settled(cpg, (await settled(cpg, c.lock('a', { shared: true, waitMs: 0 }))).release())
    }
  })

  it('is lost by a node that is cut off, and the others go on', async () => {
    const [cpg, a, b, c] = await nodes()
    const lost = await settled(cpg, a.lock('a'))
    const next = b.lock('a')
    const alsoLost = await settled(cpg, a.lock('b'))
    cpg.reconfigure([[1], [2, 3]])
    const held = await settled(cpg, next)
    assert.ok(held.fence > lost.fence)
    for (const { signal } of [lost, alsoLost]) {
      assert.ok(signal.reason instanceof OwnershipLostError)
      assert.match(signal.reason.message, /^the lock '.' was lost: this node is partitioned from the majority$/)
    }
    // A program of the node that waits gets its turn when the node is back.
    const back = a.lock('a')
    cpg.reconfigure([[1, 2, 3]])
    await quiesce(cpg)
    await lost.release()
    await settled(cpg, held.release())
    await settled(cpg, back)
    assert.equal((await settled(cpg, c.locks())).length, 1)
  })

  it('is free when its node dies', async () => {
    const [cpg, a, b] = await nodes()
    await settled(cpg, a.lock('a'))
    const next = b.lock('a')
    await quiesce(cpg)
    await a.close()
    cpg.reconfigure([[2, 3]])
    await settled(cpg, next)
  })
})

describe('an election', () => {
  it('costs nothing to those who follow other elections', async t => {
    const [cpg, a, b] = await nodes()
    for (const name of ['x', 'y']) await settled(cpg, b.followLeader(name))
    const { mock } = t.mock.method(LockTable.prototype, 'holder')
    await settled(cpg, a.elect('x'))
    await quiesce(cpg)
    assert.deepEqual(new Set(mock.calls.map(({ arguments: [, name] }) => name)), new Set(['x']))
  })

  it('has one leader, of whom others are told', async () => {
    const [cpg, a, b, c] = await nodes()
    const follow = await settled(cpg, c.followLeader('x'))
    const lead = await settled(cpg, a.elect('x'))
    const next = b.elect('x')
    await quiesce(cpg)
    assert.equal((await settled(cpg, b.leader('x')))?.nodeId, 1)
    await settled(cpg, lead.resign())
    const second = await settled(cpg, next)
    assert.ok(second.term > lead.term)
    await settled(cpg, second.resign())
    await quiesce(cpg)
    await follow.stop()
    const seen: (number | undefined)[] = []
    for await (const { leader } of follow) seen.push(leader?.nodeId)
    assert.deepEqual(seen, [undefined, 1, 2, undefined])
    assert.equal(await settled(cpg, c.leader('x')), undefined)
  })
})
