// Calls under a lock, a leadership or a job, and calls with a signal. stores.test.ts runs it against each store.

import assert from 'node:assert/strict'
import { it } from 'node:test'
import { mapsOf } from '../../../src/coordination/maps/replica.js'
import type { StoreCluster } from '../../support/coordination/store-cluster.js'

const LOST = { name: 'OwnershipLostError', applied: 'no' }

export function holderBehaviour(stores: StoreCluster): void {
  const placeLateMark = (name: string) =>
    mapsOf(stores.cluster.node(3)).replica.write('map.mark', { kind: 'lock', name })

  it('reads and writes guarded by a lock, a leadership or a job succeed only while the guard is held', async () => {
    const client = stores.on(1)
    const [lock, lead] = [await client.lock('held'), await client.elect('held')]
    await lock.queue('held').put('job')
    const job = await client.queue('held').take()
    for (const holder of [lock, lead, job]) await holder.map<number>('held').update('n', (n = 0) => n + 1)
    await assert.rejects(lock.map('held').get('n', { local: true }), /cannot read with local/)
    await Promise.all([lock.release(), lead.resign(), job.done()])
    for (const holder of [lock, lead, job]) {
      await assert.rejects(holder.map('held').clear(), LOST)
      await assert.rejects(holder.map('held').clear({ prefix: 'n' }), LOST)
      await assert.rejects(holder.map('held').size(), LOST)
      await assert.rejects(holder.queue('held').put(1), LOST)
    }
    assert.equal(await client.map('held').get('n'), 3)
  })

  it('writes under a lock are retried in order if a late command of the former holder invalidates them', () =>
    stores.on(1).lock('late', async lock => {
      const map = lock.map('late')
      await map.increment('n')
      await placeLateMark('late')
      const calls = [map.increment('n'), map.increment('n'), map.increment('n'), map.get('n')]
      assert.deepEqual(await Promise.all(calls), [2, 3, 4, 4])
    }))

  it('the error from a lock callback does not claim that nothing was written if an earlier write succeeded', async () => {
    const work = stores.on(1).lock('half', async lock => {
      await lock.map('half').increment('n')
      await lock.release()
      await lock.map('half').increment('n')
    })
    const { name, applied, cause } = await work.catch(error => error)
    assert.deepEqual([name, applied, cause.applied], [LOST.name, undefined, 'no'])
  })

  it("holders of a shared lock do not cause each other's writes to be refused", async () => {
    const locks = await Promise.all([1, 2].map(id => stores.on(id).lock('together', { shared: true })))
    for (const lock of [...locks, ...locks]) await lock.map('together').increment('n')
    assert.equal(await locks[0]!.map('together').get('n'), 4)
    for (const lock of locks) await lock.release()
  })

  it('pending writes guarded by a lock or a job complete before the lock is released or the job is done', async () => {
    const client = stores.on(1)
    const lock = await client.lock('pending')
    await Promise.all([lock.queue('pending').put(1), lock.release()])
    const job = await client.queue('pending').take()
    await Promise.all([job.map('pending').update('n', () => 1), job.done()])
    assert.equal(await client.map('pending').get('n'), 1)
    await client.queue('pending').put(2)
    const disposed = await client.queue('pending').take()
    await Promise.all([disposed.map('pending').increment('n'), disposed[Symbol.asyncDispose]()])
    assert.equal(await client.map('pending').get('n'), 2)
  })

  it('a partitioned lock holder cannot overwrite the data of the next holder', async () => {
    const map = (await stores.on(1).lock('cut')).map('cut')
    await map.set('by', 1)
    await stores.partition(1)
    const refused = assert.rejects(map.set('by', 1), { applied: /no|unknown/ })
    await stores.cluster.advanceUntil(stores.on(2).lock('cut', lock => lock.map('cut').set('by', 2)))
    await stores.heal()
    await stores.cluster.advanceUntil(refused)
    assert.equal(await stores.on(2).map('cut').get('by'), 2)
  })
}

export function signalBehaviour(stores: StoreCluster): void {
  it('a call is not started if its AbortSignal is already aborted', async () => {
    const client = stores.on(1)
    const options = { signal: AbortSignal.abort(new RangeError('too late')) }
    const [map, queue, channel] = [client.map('signal'), client.queue('signal'), await client.channel('signal')]
    await map.set('k', 1, { signal: new AbortController().signal })
    const id = await queue.put(1)
    const writes = [
      ...[map.set('k', 2, options), map.delete('k', options), map.clear(options), map.increment('k', 1, options)],
      map.clear({ prefix: 'k', ...options }),
      ...[map.update('k', () => 2, options), map.compareAndSet('k', 1, 2, options), map.transaction({}, options)],
      ...[
        queue.put(2, options),
        queue.cancel(id, options),
        queue.clear(options),
        queue.forgetDeduplicationIds(options),
      ],
      ...[queue.requeueDeadLetters('all', options), queue.removeDeadLetters('all', options)],
      ...[channel.publish(1, options), channel.clear(options)],
    ]
    const reads = [
      client.channel('signal', options),
      map.size('', options),
      ...[map.get('k', options), map.has('k', options), map.getEntry('k', options), map.entries('', options)],
      ...[map.page(options), queue.counts(options), queue.get(id, options), queue.info(options)],
      ...[queue.deadLetters(options), channel.subscribe(options)],
      ...[client.locks(options), client.leader('e', options), client.followLeader('e', options)],
    ]
    await Promise.all([
      ...writes.map(write => assert.rejects(write, { name: 'RangeError', message: 'too late', applied: 'no' })),
      ...reads.map(read => assert.rejects(read, error => error === options.signal.reason)),
    ])
    assert.deepEqual([await map.get('k'), (await queue.info()).jobs.length], [1, 1])
    await assert.rejects(map.delete('k', { signal: 1 as never }), /signal must be an AbortSignal/)
    await channel.close()
  })

  it('an AbortSignal fails an in-flight write with ResultUnknownError, and an event stream with AbortError', async () => {
    const controller = new AbortController()
    const { signal } = controller
    const leaders = await stores.on(1).followLeader('signal', { signal })
    const write = stores.on(1).map('signal').set('k', 3, { signal })
    controller.abort()
    await assert.rejects(write, { name: 'ResultUnknownError', applied: 'unknown' })
    await assert.rejects(stores.drain(leaders), { name: 'AbortError' })
  })

  it('a lock is released even if release() is given an AbortSignal that is already aborted', async () => {
    const lock = await stores.on(1).lock('signal')
    await assert.rejects(lock.release({ signal: AbortSignal.abort() }), { applied: 'unknown' })
    await stores.on(2).lock('signal', () => {})
  })
}
