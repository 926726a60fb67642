import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { EventStream } from '../../../../src/connection/core/event-stream.js'
import { JSON_VALUES } from '../../../../src/connection/core/validation/values.js'
import { ChangeQueue } from '../../../../src/coordination/maps/change-queue.js'
import { clearCommand, expireEntriesCommand } from '../../../../src/coordination/maps/commands.js'
import { HISTORY_BYTES_MAX, HISTORY_CHANGES_MAX } from '../../../../src/coordination/maps/history.js'
import {
  type EntryChange,
  type MapTracking,
  RevisionUnavailableError,
} from '../../../../src/coordination/maps/watchers.js'
import { STATE_BYTES_MAX } from '../../../../src/coordination/quota/size-limit.js'
import { ownerOn, TimedMaps, writeOf } from '../../../support/coordination/timed-maps.js'

async function changesOf(watch: MapTracking<unknown>): Promise<EntryChange<unknown>[]> {
  await watch.stop()
  const changes: EntryChange<unknown>[] = []
  for await (const change of watch) changes.push(change)
  return changes
}

function textOf(changes: readonly EntryChange<unknown>[]): string {
  return changes
    .map(({ key, before, value, isResync }) => `${isResync ? '!' : ''}${key}:${before ?? ''}>${value ?? ''}`)
    .join(' ')
}

/** Every kind of change, all at the same time. */
function changeEverything(maps: TimedMaps): string {
  maps.set('a', 1)
  maps.set('a', undefined)
  maps.set('b', 1, { ttlMs: 5 })
  maps.apply(expireEntriesCommand([maps.entry('b'), maps.entry('b')]))
  maps.set('c', 1, { isEphemeral: true }, 2)
  maps.table.left([ownerOn(2)])
  maps.increment('d')
  maps.transact({}, [writeOf('d', undefined), writeOf('e', 1), writeOf('f', 1)])
  maps.apply(clearCommand('m'))
  return 'a:>1 a:1> b:>1 b:1> c:>1 c:1> d:>1 d:1> e:>1 f:>1 e:1> f:1>'
}

describe('a map watch', () => {
  it('gets every kind of change, each with its own revision', async () => {
    const maps = new TimedMaps()
    const watch = maps.watch()
    const expected = changeEverything(maps)
    const changes = await changesOf(watch)
    assert.equal(textOf(changes), expected)
    for (const [i, { revision }] of changes.entries()) assert.ok(revision > (changes[i - 1] ?? watch).revision)
  })

  it('gets the same changes if its replica catches up from a snapshot', async () => {
    const [maps, behind] = [new TimedMaps(), new TimedMaps()]
    maps.set('first', 1)
    maps.set('first', undefined)
    const [direct, late] = [maps.watch(), behind.copyFrom(maps).watch()]
    changeEverything(maps)
    behind.copyFrom(maps).copyFrom(maps)
    assert.deepEqual(await changesOf(late), await changesOf(direct))
    for (const each of [maps, behind]) each.set('last', 1)
    assert.deepEqual(behind.table.snapshot(), maps.table.snapshot())
  })

  it('can resume on another replica after any revision, with the entries as of that revision', async () => {
    const maps = new TimedMaps()
    const watch = maps.watch()
    changeEverything(maps)
    const changes = await changesOf(watch)
    const other = new TimedMaps().copyFrom(maps)
    const entries = new Map<string, unknown>()
    assert.deepEqual(await changesOf(other.watch(watch.revision)), changes)
    for (const [i, { key, value, revision }] of changes.entries()) {
      if (value === undefined) entries.delete(key)
      else entries.set(key, value)
      const resumed = other.watch(revision)
      assert.deepEqual([resumed.revision, resumed.entries], [revision, entries])
      assert.deepEqual(await changesOf(resumed), changes.slice(i + 1))
    }
    assert.equal(textOf(await changesOf(other.watch(watch.revision, 'c'))), 'c:>1 c:1>')
  })

  it('that falls behind the change history is resynchronised, or fails if it asked for a start revision', async () => {
    const [maps, behind] = [new TimedMaps(4, 2), new TimedMaps(4, 2)]
    const { version } = maps.set('gone', 1)
    behind.copyFrom(maps)
    const [plain, quiet, resumed] = [behind.watch(), behind.watch(undefined, 'q'), behind.watch(version)]
    for (const [key, value] of [['marker', 0], ['q', 1], ['q'], ['gone'], ['data', 1], ['marker', 1]] as const) {
      maps.set(key, value)
    }
    const { revision } = behind.copyFrom(maps).table
    behind.set('q', 2)
    behind.set('q', 3)
    const changes = await changesOf(plain)
    assert.equal(textOf(changes), '!gone:1> !data:>1 !marker:>1 q:>2 q:2>3')
    assert.deepEqual(
      changes.slice(0, 3).map(change => change.revision),
      [version, version, revision],
    )
    assert.equal(textOf(await changesOf(quiet)), '!q:>2 q:2>3')
    await assert.rejects(changesOf(resumed), { name: 'RevisionUnavailableError', revision: version })
    assert.throws(() => behind.watch(version), RevisionUnavailableError)
  })

  it('without entries fails after a gap, also if a server resynchronises it', async () => {
    const maps = new TimedMaps()
    maps.set('a', 1)
    const request = { map: 'm', prefix: '', afterRevision: undefined, entries: false, format: JSON_VALUES }
    const { watch } = maps.watchers.open(maps.table, request)
    maps.copyFrom(new TimedMaps())
    await assert.rejects(changesOf(watch), RevisionUnavailableError)
    const served = maps.watchers.add(request, [], (what, onStop) => new EventStream<EntryChange<unknown>>(what, onStop))
    served.forward({ key: 'a', value: undefined, before: undefined, revision: 1, isResync: true })
    await assert.rejects(
      changesOf(served.stream as MapTracking<unknown> & EventStream<EntryChange<unknown>>),
      RevisionUnavailableError,
    )
  })

  it('on an idle map can still resume after busy maps have filled the shared change history', async () => {
    const [maps, behind] = [new TimedMaps(4, 2), new TimedMaps(4, 2)]
    const flood = () => {
      for (let i = 0; i < 3; i++) maps.set('n', i, { map: 'busy' })
    }
    flood()
    const unwritten = maps.watch().revision
    flood()
    assert.equal(maps.watch(unwritten).entries.size, 0)
    const { version } = maps.set('a', 1)
    flood()
    const { revision } = maps.watch()
    const open = behind.copyFrom(maps).watch(revision)
    flood()
    maps.set('b', 1)
    behind.copyFrom(maps)
    for (const watch of [open, behind.watch(revision), behind.watch(version)]) {
      assert.equal(textOf(await changesOf(watch)), 'b:>1')
    }
    for (const lost of [unwritten, version + 1]) assert.throws(() => behind.watch(lost), RevisionUnavailableError)
  })

  it('cannot resume if the change history no longer has any record of its map', () => {
    const maps = new TimedMaps(4, 2)
    const { version } = maps.set('a', 1)
    for (let i = 0; i < 6; i++) maps.set('n', i, { map: `other ${i}` })
    const copy = new TimedMaps(4, 2).copyFrom(maps)
    for (const lost of [0, version]) assert.throws(() => copy.watch(lost), RevisionUnavailableError)
    assert.equal(copy.watch(copy.watch().revision).entries.size, 1)
  })

  it('is resynchronised if a merge of partitions discards changes that it has seen', async () => {
    const [loser, winner] = [new TimedMaps(), new TimedMaps()]
    winner.set('common', 1)
    loser.copyFrom(winner).pass(1)
    const { version } = loser.set('lost', 1)
    const plain = loser.watch()
    winner.pass(2)
    winner.set('won', 1)
    loser.copyFrom(winner)
    assert.equal(textOf(await changesOf(plain)), '!lost:1> !won:>1')
    for (const revision of [version, winner.table.revision + 1]) {
      assert.throws(() => winner.watch(revision), RevisionUnavailableError)
    }
  })

  it("is resynchronised if its replica's state is replaced by a different state with the same revision", async () => {
    const [loser, winner] = [new TimedMaps(), new TimedMaps()]
    assert.equal(loser.set('a', 1).version, winner.set('a', 2).version)
    const plain = loser.watch()
    loser.copyFrom(winner)
    assert.deepEqual(loser.content, { a: 2 })
    assert.equal(textOf(await changesOf(plain)), '!a:1>2')
  })

  it('cannot resume across the restore of a backup', () => {
    const maps = new TimedMaps()
    const { version } = maps.set('a', 1)
    maps.table.prepareRestore(maps.time + 1000)
    assert.throws(() => new TimedMaps().copyFrom(maps).watch(version), RevisionUnavailableError)
  })

  it('is resynchronised from snapshots in an older cluster, and gets revisions once the cluster is upgraded', async () => {
    const [maps, behind] = [new TimedMaps(1), new TimedMaps(1)]
    const watch = behind.watch()
    for (const each of [maps, behind]) each.set('a', 1)
    behind.copyFrom(maps)
    for (const each of [maps, behind]) each.set('b', 1)
    maps.set('a', undefined)
    behind.copyFrom(maps)
    for (const each of [maps, behind]) {
      each.set('c', 1)
      each.upgrade()
    }
    const { version } = maps.set('d', 1)
    behind.copyFrom(maps)
    const changes = await changesOf(watch)
    assert.equal(textOf(changes), 'a:>1 b:>1 !a:1> c:>1 d:>1')
    assert.deepEqual(
      changes.map(change => change.revision),
      [0, 0, 0, 0, version],
    )
    assert.throws(() => maps.watch(0), RevisionUnavailableError)
  })
})

describe('the history of map changes, from which watches resume,', () => {
  it('keeps a bounded number of changes', () => {
    const maps = new TimedMaps()
    const versions = Array.from({ length: 2 * HISTORY_CHANGES_MAX + 5 }, () => maps.increment('n').version)
    assert.equal(maps.table.changesAfter('m', versions.at(-HISTORY_CHANGES_MAX - 1)!)?.length, HISTORY_CHANGES_MAX)
    assert.equal(maps.table.changesAfter('m', versions.at(-HISTORY_CHANGES_MAX - 2)!)?.length, undefined)
    // A failed comparison of the list itself would need gigabytes for its message.
    assert.equal(maps.table.changesAfter('m', 0)?.length, undefined)
  })

  it('copies only the changes that match a prefix, even after its buffer has wrapped around', t => {
    const maps = new TimedMaps()
    const { mock } = t.mock.method(ChangeQueue.prototype, 'at')
    for (const round of ['a', 'b']) {
      const [first] = Array.from({ length: HISTORY_CHANGES_MAX }, (_, i) => maps.increment(`${round}${i}/`))
      assert.deepEqual(
        maps.table.changesAfter('m', first!.version, `${round}9000/`)?.map(({ key }) => key),
        [`${round}9000/`],
      )
    }
    assert.equal(mock.callCount(), 2)
  })

  it('keeps a bounded number of bytes', () => {
    const maps = new TimedMaps()
    const value = new Uint8Array(HISTORY_BYTES_MAX / 2 - 130)
    const { version } = maps.set('a', 0, { value })
    maps.set('b', 0, { value })
    assert.equal(maps.table.changesAfter('m', 0)?.length, 2)
    const [one, other] = ['', 'a'].map(prefix => maps.table.changesAfter('m', 0, prefix)![0]!.after!.value.buffer)
    assert.ok(one === other, 'readers share the copy of a large change')
    maps.set('c', 0)
    assert.deepEqual([maps.table.changesAfter('m', 0), maps.table.changesAfter('m', version)?.length], [undefined, 2])
  })

  it('is trimmed to make room for new entries when the state reaches its size limit', () => {
    const maps = new TimedMaps()
    maps.set('a', 1)
    maps.table.stored.bytes = STATE_BYTES_MAX
    const { version } = maps.set('a', 2)
    assert.deepEqual([maps.table.changesAfter('m', 0), maps.table.changesAfter('m', version)], [undefined, []])
  })
})
