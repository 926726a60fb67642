// `lock([a, b])`. ../stores.test.ts runs it against each store.

import assert from 'node:assert/strict'
import { it } from 'node:test'
import { ClusterClient } from '../../../../src/client/client.js'
import { WRITE_MARKS_MAX } from '../../../../src/coordination/fencing/mark-sets.js'
import { LockKind } from '../../../../src/coordination/locks/kind.js'
import { locksOf } from '../../../../src/coordination/locks/replica.js'
import { mapsOf } from '../../../../src/coordination/maps/replica.js'
import { queuesOf } from '../../../../src/coordination/queues/replica.js'
import type { StoreCluster } from '../../../support/coordination/store-cluster.js'

const LOST = { name: 'OwnershipLostError', applied: 'no' }

export function lockSetBehaviour(stores: StoreCluster): void {
  const assertFree = (...names: string[]) => stores.on(3).lock(names, { waitMs: 0 }, () => {})
  const info = async (name: string) => (await stores.on(3).locks()).find(lock => lock.name === name)
  async function untilWaiting(name: string): Promise<void> {
    while (!(await info(name))?.waiting.length);
  }

  it('a multi-lock request takes each name once, in UTF-8 order, and releases them together', async () => {
    const names = ['z', '\uffff', '\u{10000}']
    const lock = await stores.on(1).lock([...names.toReversed(), 'z'])
    assert.deepEqual([lock.name, lock.names, lock.isHeld], ['z', names, true])
    const fences = await Promise.all(names.map(async name => (await info(name))!.holders[0]!.fence!))
    assert.ok(fences[0]! < fences[1]! && fences[1]! < fences[2]!)
    assert.equal(lock.fence, fences[2])
    await lock.release()
    assert.deepEqual([lock.isHeld, lock.signal.aborted], [false, false])
    await assert.rejects(lock.map('ordered').clear(), LOST)
    await assertFree(...names)
  })

  it('a multi-lock request is refused if its list is empty, too long or not a list of names', async () => {
    const names = Array.from({ length: WRITE_MARKS_MAX + 1 }, (_, index) => `many-${index}`)
    for (const bad of [[], names]) await assert.rejects(stores.on(1).lock(bad), /must list 1 to 64 locks/)
    for (const bad of [['a', 1], ['a', ['b']], new Array(1)])
      await assert.rejects(stores.on(1).lock(bad as never), { name: 'TypeError', message: /name\[\d\] must be/ })
    await assert.rejects(stores.on(1).elect(['a'] as never), TypeError)
    assert.equal(await stores.on(1).lock(names.slice(1), lock => lock.map('many').increment('n')), 1)
  })

  it('multi-lock requests never deadlock, whatever the order of their names', async () => {
    const add = (id: number, names: string[]) =>
      stores.on(id).lock(names, async lock => {
        const map = lock.map<number>('crossed')
        await map.set('n', ((await map.get('n')) ?? 0) + 1)
      })
    await Promise.all([1, 2, 3].flatMap(id => [add(id, ['left', 'right']), add(id, ['right', 'left'])]))
    assert.equal(await stores.on(1).map('crossed').get('n'), 6)
  })

  it('a shared multi-lock request takes all of its locks in shared mode', async () => {
    const shared = await Promise.all([1, 2].map(id => stores.on(id).lock(['s1', 's2'], { shared: true })))
    for (const lock of [...shared, ...shared]) await lock.map('shared set').increment('n')
    await assert.rejects(assertFree('s2'), { name: 'WaitTimeoutError' })
    for (const lock of shared) await lock.release()
  })

  it('a multi-lock request holds nothing after a failed try, an abort or an error in its callback', async () => {
    const busy = await stores.on(2).lock('f2')
    await assert.rejects(stores.on(1).lock(['f1', 'f2'], { waitMs: 0 }), /the lock 'f2' was not free/)
    await assertFree('f1')
    const controller = new AbortController()
    const aborted = assert.rejects(stores.on(1).lock(['f1', 'f2'], { signal: controller.signal }), RangeError)
    await untilWaiting('f2')
    controller.abort(new RangeError('enough'))
    await aborted
    await assertFree('f1')
    await busy.release()
    await assert.rejects(stores.on(1).lock(['f1', 'f2'], { signal: controller.signal }), RangeError)
    await assert.rejects(
      stores.on(1).lock(['f1', 'f2'], () => assert.fail('mine')),
      /mine/,
    )
    await assertFree('f1', 'f2')
  })

  it('a multi-lock request has one deadline for all of its locks', async () => {
    const [first, second] = [await stores.on(2).lock('d1'), await stores.on(2).lock('d2')]
    const { timers } = stores.cluster.node(1).context
    const startedAt = timers.now()
    const waiting = stores.on(1).lock(['d1', 'd2'], { waitMs: 4000 })
    const failed = assert.rejects(waiting, /the lock 'd2' was not free within 4000 ms/).then(() => timers.now())
    await stores.cluster.advance(3000)
    await first.release()
    await untilWaiting('d2')
    const tookMs = (await stores.cluster.advanceUntil(failed)) - startedAt
    assert.ok(tookMs >= 4000 && tookMs < 5500, `${tookMs} ms`)
    await second.release()
    await assertFree('d1', 'd2')
  })

  it('a multi-lock counts its time to live from the last grant, and renews all of its locks together', async () => {
    const busy = await stores.on(2).lock('t2')
    const waiting = stores.on(1).lock(['t1', 't2'], { ttlMs: 3000 })
    await untilWaiting('t2')
    const { fence } = (await info('t1'))!.holders[0]!
    await stores.cluster.advance(5800)
    await busy.release()
    const lock = await waiting
    assert.equal((await info('t1'))!.holders[0]!.fence, fence)
    await stores.cluster.advance(2600)
    await lock.renew()
    await stores.cluster.advance(2600)
    assert.ok(lock.isHeld)
    await stores.cluster.advance(1000)
    assert.deepEqual([lock.isHeld, lock.signal.reason.name], [false, LOST.name])
    await assert.rejects(lock.renew(), { name: LOST.name })
  })

  it('a multi-lock is lost when any of its locks is lost, and then releases the others', async () => {
    for (const lost of ['l1', 'l2']) {
      const lock = await stores.on(1).lock(['l1', 'l2'])
      await info(lost)
      const { number } = locksOf(stores.cluster.node(3)).replica.machine.holder(LockKind.LOCK, lost)!
      const client: unknown = stores.on(1)
      const { access } = client instanceof ClusterClient ? client.lockService : locksOf(stores.on(1)).service
      await access.write('lock.release', { numbers: [number] })
      await stores.cluster.advanceUntil(stores.on(2).lock(['l1', 'l2'], { waitMs: 5000 }, () => {}))
      assert.match(lock.signal.reason.message, new RegExp(`the lock '${lost}' was lost`))
      await assert.rejects(lock.queue('lost set').put(1), LOST)
    }
  })

  it('a write under a multi-lock is retried if a competing command invalidates its fencing for one lock', () =>
    stores.on(1).lock(['m1', 'm2'], async lock => {
      const [map, queue] = [lock.map('marked'), lock.queue('marked')]
      await Promise.all([map.increment('n'), queue.put(1)])
      for (const name of lock.names) {
        await mapsOf(stores.cluster.node(3)).replica.write('map.mark', { kind: 'lock', name })
        await queuesOf(stores.cluster.node(3)).replica.write('queue.mark', { kind: 'lock', name })
        await Promise.all([map.increment('n'), queue.put(1)])
      }
      assert.deepEqual([await map.get('n'), (await stores.on(2).queue('marked').counts()).pending], [3, 3])
    }))

  it('a multi-lock request starts over if it loses one lock while it waits for the next', async () => {
    const busy = await stores.on(2).lock('p2')
    const waiting = stores.on(1).lock(['p1', 'p2'])
    await untilWaiting('p2')
    await stores.partition(1)
    const between = await stores.cluster.advanceUntil(stores.on(2).lock('p1'))
    await stores.cluster.advance(12_000)
    await stores.heal()
    await Promise.all([busy.release(), between.release()])
    const lock = await stores.cluster.advanceUntil(waiting)
    assert.ok(lock.isHeld && (await info('p1'))!.holders[0]!.fence! > between.fence)
    await lock.release()
  })
}
