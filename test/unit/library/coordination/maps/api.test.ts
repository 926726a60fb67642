import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { EntryChange } from '../../../../../src/library/coordination/maps/watchers.js'
import { threePrograms } from '../../../../support/coordination/fake-programs.js'
import { quiesce } from '../../../../support/library/fake-cluster.js'

const programs = () => threePrograms(cluster => cluster.map('orders').entries())

/** Stops the watch, and returns its changes as short strings. */
async function changes<Value>(watch: AsyncIterable<EntryChange<Value>> & { stop(): Promise<void> }): Promise<string[]> {
  await watch.stop()
  const seen: string[] = []
  for await (const { key, value, before } of watch) seen.push(`${key}: ${before ?? '-'} ${value ?? '-'}`)
  return seen
}

describe('a shared map', () => {
  it('has the same entries at all programs, with values as they were', async () => {
    const { a, b, run } = await programs()
    const orders = a.map<{ item: string; count: number }>('orders')
    await run(orders.set('1', { item: 'nail', count: 100 }))
    const others = b.map<{ item: string; count: number }>('orders')
    assert.deepEqual(await run(others.get('1')), { item: 'nail', count: 100 })
    assert.deepEqual(await run(others.get('1', { local: true })), { item: 'nail', count: 100 })
    assert.equal(await run(others.has('2')), false)
    assert.deepEqual([...(await run(others.entries()))], [['1', { item: 'nail', count: 100 }]])
    assert.deepEqual([await run(others.delete('1')), await run(others.delete('1'))], [true, false])
    assert.equal(await run(orders.get('1')), undefined)
    assert.equal((await run(a.map('other').entries())).size, 0)
  })

  it('has bytes if that is wanted, and refuses what JSON does not have', async () => {
    const { a, b, run } = await programs()
    const blobs = a.map('blobs', { bytes: true })
    await run(blobs.set('x', Uint8Array.of(0, 255)))
    assert.deepEqual(await run(b.map('blobs', { bytes: true }).get('x')), Uint8Array.of(0, 255))
    await assert.rejects(a.map('orders').set('x', undefined), { code: 'CS_ERR_INVALID_PARAM' })
  })

  it('changes a value only if it is the expected one', async () => {
    const { a, b, run } = await programs()
    const [one, other] = [a.map<{ by?: string }>('m'), b.map<{ by?: string }>('m')]
    assert.equal(await run(one.compareAndSet('x', undefined, { by: 'a' })), true)
    assert.equal(await run(other.compareAndSet('x', undefined, { by: 'b' })), false)
    assert.equal(await run(other.compareAndSet('x', { by: 'a' }, { by: 'b' })), true)
    assert.equal(await run(one.compareAndSet('x', { by: 'a' }, undefined)), false)
    assert.equal(await run(one.compareAndSet('x', { by: 'b' }, undefined)), true)
    assert.equal(await run(one.has('x')), false)
  })

  it('counts right, however many count at the same time', async () => {
    const { a, b, c, run } = await programs()
    const counting = [a, b, c, a, b, c].map(cluster => cluster.map<number>('visits').update('all', n => (n ?? 0) + 1))
    const counts = await run(Promise.all(counting))
    assert.deepEqual(
      counts.toSorted((x, y) => x! - y!),
      [1, 2, 3, 4, 5, 6],
    )
  })

  it('tells of changes, with what there was at the beginning', async () => {
    const { a, b, cpg, run } = await programs()
    const map = a.map<number>('m')
    await run(map.set('a1', 1))
    await run(map.set('b1', 1))
    const watch = await run(b.map<number>('m').watch('a'))
    assert.deepEqual([...watch.entries], [['a1', 1]])
    await run(map.set('a1', 2))
    await run(map.set('b1', 2))
    await run(map.delete('a1'))
    await quiesce(cpg)
    assert.deepEqual(await changes(watch), ['a1: 1 2', 'a1: 2 -'])
  })

  it('loses entries with their program, and a node that was cut off is told what it has missed', async () => {
    const { a, b, cpg, run } = await programs()
    await run(a.map<number>('m').set('here', 1, { ephemeral: true }))
    await run(a.map<number>('m').set('stays', 1))
    const watch = await run(a.map<number>('m').watch())
    cpg.reconfigure([[1], [2, 3]])
    await quiesce(cpg)
    assert.deepEqual([...(await run(b.map<number>('m').entries())).keys()], ['stays'])
    await run(b.map<number>('m').set('new', 1))
    // A local read returns stale data, without waiting.
    assert.equal(await run(a.map<number>('m').get('here', { local: true })), 1)
    cpg.reconfigure([[1, 2, 3]])
    await quiesce(cpg)
    assert.deepEqual((await changes(watch)).toSorted(), ['here: 1 -', 'new: - 1'])
  })
})
