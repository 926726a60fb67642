import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { RecordCursor, RecordTree } from '../../../../src/connection/codecs/record-tree.js'
import { bytesOf, type SnapshotView } from '../../../../src/connection/codecs/snapshot-view.js'
import { ClosedError } from '../../../../src/connection/core/errors.js'
import { JSON_VALUES } from '../../../../src/connection/core/validation/values.js'
import { clearCommand, clearPrefixCommand, expireEntriesCommand } from '../../../../src/coordination/maps/commands.js'
import { SORT_ENTRIES_PER_STEP, sortEntries } from '../../../../src/coordination/maps/entry-steps.js'
import { OVERDUE_RECORDS_MAX } from '../../../../src/coordination/maps/entry-store.js'
import { RUN_SCAN_MAX } from '../../../../src/coordination/maps/mass-delete.js'
import { mapsOf } from '../../../../src/coordination/maps/replica.js'
import type { EntryChange, MapTracking } from '../../../../src/coordination/maps/watchers.js'
import { ENTRY_WORK_PER_STEP } from '../../../../src/coordination/state-machine/entry-work.js'
import { FEATURE_LEVEL } from '../../../../src/replication/consensus/feature-rules.js'
import { createTestCluster } from '../../../../src/testing.js'
import { ownerOn, TimedMaps } from '../../../support/coordination/timed-maps.js'
import { eventually } from '../../../support/processes/eventually.js'

const MANY = 5 * ENTRY_WORK_PER_STEP
const KEYS = Array.from({ length: MANY }, (_, i) => `k${i}`)

async function changesOf(watch: MapTracking<unknown>): Promise<readonly EntryChange<unknown>[]> {
  const changes: EntryChange<unknown>[] = []
  await watch.stop()
  for await (const change of watch) changes.push(change)
  return changes
}

describe('bulk deletes of map entries', () => {
  it('give the same results as single deletes, even while they are still running in the background', async () => {
    let state = 1
    const random = (bound: number): number => {
      state = (state * 48_271) % 2_147_483_647
      return state % bound
    }
    const [maps, single] = [new TimedMaps(FEATURE_LEVEL, 3), new TimedMaps(FEATURE_LEVEL, 3)]
    const prefixes = ['k', 'k1', 'k1é', 'k1😀', 'k1😁', 'k1\uffff', 'k2']
    const watches = [maps.watch(), single.watch()]
    const { store } = maps.table
    const tidy = store.tidy.bind(store)
    store.tidy = () => random(4) > 0 || tidy(1)
    const model = new Map(['m', 'n', 'o'].map(map => [map, new Map<string, number>()]))
    const views: [SnapshotView, Uint8Array][] = []
    for (let step = 0; step < 4000; step++) {
      const [map, key, node, kind] = [
        'mno'[random(3)]!,
        `${prefixes[random(7)]}${random(3)}`,
        1 + random(2),
        random(60),
      ]
      const prefix = prefixes[random(7)]!
      if (kind === 0) {
        const entries = single.table.entries(map).values()
        assert.deepEqual(maps.apply(clearCommand(map)), single.apply(expireEntriesCommand(entries)))
        model.get(map)!.clear()
      } else if (kind === 1) {
        const all = single.table.names.flatMap(name => single.table.entries(name).values())
        const owned = all.filter(entry => entry.isEphemeral && entry.owner.nodeId === node)
        maps.table.left([ownerOn(node)])
        // A departure skips some revisions.
        single.time = maps.time = maps.table.revision - owned.length + 1
        single.apply(expireEntriesCommand(owned.sort((a, b) => a.version - b.version)))
        for (const entry of owned) model.get(entry.map)!.delete(entry.key)
      } else if (kind < 6) {
        const entries = single.table
          .entries(map)
          .values(prefix)
          .toSorted((a, b) => (a.key < b.key ? -1 : 1))
        assert.deepEqual(maps.apply(clearPrefixCommand(map, prefix)), single.apply(expireEntriesCommand(entries)))
        for (const entry of entries) model.get(map)!.delete(entry.key)
      } else {
        const value = kind < 12 ? undefined : step
        const more = { map, isEphemeral: random(3) > 0, ttlMs: random(2) * 1e6 }
        assert.deepEqual(maps.set(key, value, more, node), single.set(key, value, more, node))
        if (value === undefined) model.get(map)!.delete(key)
        else model.get(map)!.set(key, value)
      }
      assert.deepEqual(Object.entries(maps.content), [...model.get('m')!])
      assert.equal(maps.table.stakeOf(ownerOn(node)), single.table.stakeOf(ownerOn(node)))
      assert.deepEqual(store.totals, single.table.store.totals)
      const count = [...model.get(map)!.keys()].filter(each => each.startsWith(prefix)).length
      assert.deepEqual([store.count(map, prefix, 0) ?? count, single.table.store.count(map, prefix, 0)], [count, count])
      if (kind < 7) views.push([maps.table.openSnapshot(), single.table.snapshot()])
      if (kind === 2) views.push([maps.table.openBackup(), bytesOf(single.table.openBackup())])
      while (views.length > 3) assert.deepEqual(bytesOf(views[0]![0]), views.shift()![1])
    }
    assert.deepEqual(await changesOf(watches[0]!), await changesOf(watches[1]!))
    for (const map of model.keys()) maps.apply(clearCommand(map))
    maps.copyFrom(single)
    tidy(Number.POSITIVE_INFINITY)
    for (const [view, bytes] of views) assert.deepEqual(bytesOf(view), bytes)
    assert.equal(store.allocatedBytes, 0)
  })

  const causes: Record<string, (maps: TimedMaps) => void> = {
    'a clear': maps => maps.apply(clearCommand('m')),
    'the departure of their owner': maps => maps.table.left([ownerOn(1)]),
    'a restore': maps => maps.copyFrom(new TimedMaps()),
  }
  for (const [name, cause] of Object.entries(causes)) {
    it(`caused by ${name} reach a watch incrementally, and before later changes`, async t => {
      const maps = new TimedMaps(4, 10)
      for (const key of KEYS) maps.set(key, 1, { isEphemeral: true })
      const watch = maps.watch()
      await eventually(() => watch.entries.size === MANY)
      const { mock } = t.mock.method(RecordCursor.prototype, 'next')
      cause(maps)
      assert.ok(mock.callCount() < 2 * ENTRY_WORK_PER_STEP)
      mock.restore()
      assert.deepEqual([maps.table.size, maps.table.stored.bytes], [0, 0])
      const later = maps.watch()
      maps.set('new', 1)
      const keys = await Promise.all([watch, later].map(async each => (await changesOf(each)).map(({ key }) => key)))
      assert.deepEqual(keys, [[...KEYS, 'new'], ['new']])
    })
  }

  it('of a prefix read no entries beyond those of the history, and reach a watch before later changes', async t => {
    const maps = new TimedMaps(FEATURE_LEVEL, 10)
    for (const key of ['a', ...KEYS, 'z']) maps.set(key, 1)
    const watch = maps.watch()
    await eventually(() => watch.entries.size === MANY + 2)
    const { mock } = t.mock.method(RecordTree.prototype, 'get')
    maps.apply(clearPrefixCommand('m', 'k'))
    assert.ok(mock.callCount() < MANY / 2)
    mock.restore()
    assert.equal(maps.table.changesAfter('m', maps.table.revision - 1)?.length, 1)
    maps.set('k1', 2)
    assert.deepEqual(maps.content, { a: 1, z: 1, k1: 2 })
    assert.deepEqual(
      (await changesOf(watch)).map(({ key }) => key),
      [...KEYS.toSorted(), 'k1'],
    )
  })

  it('of many prefixes in a row free the entries of earlier ones, even without background work', () => {
    const maps = new TimedMaps(FEATURE_LEVEL, 10)
    for (const key of KEYS) maps.set(key, 1)
    maps.set('other', 1)
    const { store } = maps.table
    const full = store.allocatedBytes
    for (let digit = 0; digit <= 9; digit++) maps.apply(clearPrefixCommand('m', `k${digit}`))
    assert.ok(store.allocatedBytes < full / 5)
    assert.equal(store.count('m', 'k1', 0), 0)
  })

  it('need no full scan when a client with ephemeral entries in several maps leaves', t => {
    const maps = new TimedMaps(4, 10)
    const { table } = maps
    for (let i = 0; i <= RUN_SCAN_MAX + 10; i++) maps.set(`k${i}`, 1, { map: i === 99 ? 'n' : 'm', isEphemeral: true })
    maps.set('k', 1, { map: 'other' })
    const revisions = ['m', 'n', 'other'].map(map => [map, table.revisionOf(map)] as const)
    const { mock } = t.mock.method(RecordCursor.prototype, 'next')
    table.left([ownerOn(1)])
    assert.ok(mock.callCount() < ENTRY_WORK_PER_STEP)
    assert.deepEqual(
      revisions.map(([map, revision]) => table.changesAfter(map, revision)),
      [undefined, undefined, []],
    )
    assert.deepEqual([table.size, table.changesAfter('n', table.revisionOf('n'))], [1, []])
  })

  it('are all delivered to a watch before it ends because the client has closed', async () => {
    const maps = new TimedMaps(4, 10)
    for (const key of KEYS) maps.set(key, 1)
    const watch = maps.watch()
    maps.apply(clearCommand('m'))
    maps.set('before', 1)
    maps.watchers.end(new ClosedError('the cluster'))
    maps.set('after', 1)
    const keys: string[] = []
    for await (const { key } of watch) keys.push(key)
    assert.deepEqual(keys, [...KEYS, 'before'])
  })

  it('caused by TTL expiry are split into several commands, and free the memory of the entries', async t => {
    const cluster = await createTestCluster({ nodes: 1 })
    t.after(() => cluster.close())
    const map = cluster.node(1).map<number>('m')
    await Promise.all(KEYS.map((key, i) => map.set(key, i, i % 4 === 0 ? {} : { ttlMs: 500 })))
    assert.deepEqual([...(await map.entries('k')).keys()], KEYS)
    const { replica } = mapsOf(cluster.node(1))
    const { mock } = t.mock.method(replica, 'submitIfOpen')
    await cluster.advance(600)
    await eventually(() => replica.machine.size === MANY / 4)
    assert.ok(mock.callCount() > 1)
    await map.clear()
    await eventually(() => replica.machine.store.allocatedBytes === 0)
  })
})

describe('the size of a large map', () => {
  it('needs no scan, nor does a watch without entries, until deleted or expired entries pile up', async t => {
    const cluster = await createTestCluster({ nodes: 1 })
    t.after(() => cluster.close())
    const map = cluster.node(1).map<number>('m')
    const { replica } = mapsOf(cluster.node(1))
    t.mock.method(replica, 'submitIfOpen', async () => {})
    await Promise.all(KEYS.map(key => map.set(key, 1)))
    const { mock } = t.mock.method(RecordCursor.prototype, 'next')
    assert.deepEqual([await map.size(), await map.size('k1')], [MANY, 1111])
    await (await map.watch('', { entries: false })).stop()
    assert.ok(mock.callCount() < 50)
    mock.restore()
    t.mock.method(replica.machine.store, 'tidy', () => false)
    await map.clear({ prefix: 'k11' })
    assert.deepEqual([await map.size(), await map.size('k1')], [MANY - 111, 1000])
    await Promise.all(Array.from({ length: 1.5 * OVERDUE_RECORDS_MAX }, (_, i) => map.set(`t${i}`, 1, { ttlMs: 5000 })))
    await cluster.advance(5001)
    assert.deepEqual(
      [await map.size('', { local: true }), await map.size(), await map.size('t')],
      [MANY - 111, MANY - 111, 0],
    )
  })
})

describe('a very large number of map entries with the same key prefix', () => {
  it('is sorted in small steps for a listing', async () => {
    const positions = Array.from({ length: 2.5 * SORT_ENTRIES_PER_STEP }, (_, i) => (1 + ((i * 7919) % 100_003)) ** 2)
    let reads = 0
    class Entry {
      readonly at: number
      constructor(at: number) {
        this.at = at
      }
      get position(): number {
        reads++
        return this.at
      }
    }
    const entries = positions.map(at => new Entry(at))
    const sorted = sortEntries(entries)!.then(() => true)
    do {
      assert.ok(reads <= SORT_ENTRIES_PER_STEP)
      reads = 0
    } while (!(await Promise.race([sorted, nextTurn(false)])))
    assert.deepEqual(
      entries.map(({ at }) => at),
      positions.sort((a, b) => a - b),
    )
  })
})

describe('a watch of a large map', () => {
  it('loads the initial entries in steps, as they were before the first change that it reports', async () => {
    const maps = new TimedMaps()
    for (const key of KEYS) maps.set(key, 1)
    const request = { map: 'm', prefix: '', afterRevision: undefined, format: JSON_VALUES }
    const { watch, loaded } = maps.watchers.open(maps.table, request)
    assert.ok(watch.entries.size < MANY)
    const last = KEYS.at(-1)!
    maps.set(last, 0, { value: Buffer.from('{') })
    maps.set('new', 2)
    await loaded
    assert.deepEqual([watch.entries.size, watch.entries.get(last), [...watch.unreadable.keys()]], [MANY, 1, [last]])
    assert.deepEqual(
      (await changesOf(watch)).map(({ key, value }) => [key, value]),
      [
        [last, undefined],
        ['new', 2],
      ],
    )
  })
})

describe('a map value that has been read', () => {
  it('is shared between listings until it changes, if it is large', () => {
    const maps = new TimedMaps()
    for (const key of ['a', 'b']) maps.set(key, 'x'.repeat(5000))
    const first = maps.table.entries('m').values()
    maps.set('b', 'y'.repeat(5000))
    const second = maps.table.entries('m').values()
    assert.equal(first[0]!.value, second[0]!.value)
    assert.equal(String.fromCharCode(first[1]!.value[1]!, second[1]!.value[1]!), 'xy')
  })

  it('does not change when its entry is overwritten', () => {
    const maps = new TimedMaps()
    maps.set('a', 1)
    const { value } = maps.entry('a')
    maps.set('a', 2)
    assert.equal(Buffer.from(value).toString(), '1')
  })
})
