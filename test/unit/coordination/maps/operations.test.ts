import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  changeCommand,
  clearCommand,
  clearPrefixCommand,
  expireEntriesCommand,
  incrementCommand,
  transactCommand,
} from '../../../../src/coordination/maps/commands.js'
import { V0_5_LEVEL } from '../../../../src/replication/consensus/feature-rules.js'
import { MAPS_START, ownerOn, TimedMaps, writeOf } from '../../../support/coordination/timed-maps.js'

const KEEP = { ttlMs: 'keep', isEphemeral: 'keep' } as const

/** A random number generator that gives the same sequence in every run. */
function randomBelow(): (bound: number) => number {
  let state = 1
  return bound => {
    state = (state * 48_271) % 2_147_483_647
    return state % bound
  }
}

describe('the expiry time of a map entry', () => {
  it('survives a snapshot, and makes commands treat the entry as absent once it has passed', () => {
    const first = new TimedMaps()
    const { version } = first.set('a', 1, { ttlMs: 100 })
    first.set('b', 1, { ttlMs: 100 })
    first.pass(50)
    first.transact({}, [writeOf('b', 2, KEEP)])
    const maps = new TimedMaps().copyFrom(first)
    assert.deepEqual([maps.entry('a').expiresAt, maps.entry('b').expiresAt], Array(2).fill(MAPS_START + 100_000))
    maps.time += 49_999
    assert.equal(maps.transact({ a: version }, []).isDone, true)
    maps.time += 1
    assert.equal(maps.set('a', 2, { expected: version }).isDone, false)
    assert.equal(maps.set('b', undefined).isDone, false)
    assert.deepEqual(maps.content, {})
  })

  it('is kept or replaced by a later write, depending on the options of that write', () => {
    const maps = new TimedMaps()
    const lifetime = () => [maps.entry('a').expiresAt, maps.entry('a').isEphemeral, maps.entry('a').owner.nodeId]
    maps.set('a', 1, { ttlMs: 100, isEphemeral: true })
    maps.pass(10)
    maps.transact({}, [writeOf('a', 2, KEEP)], 2)
    assert.deepEqual(lifetime(), [MAPS_START + 100_000, true, 1])
    maps.transact({}, [writeOf('a', 3, { ttlMs: 5, isEphemeral: true })], 2)
    assert.deepEqual(lifetime(), [MAPS_START + 15_000, true, 2])
    maps.transact({}, [writeOf('a', 4)], 3)
    assert.deepEqual(lifetime(), [0, false, 3])
  })

  it('is derived from the time of the write for entries written before a cluster upgrade', () => {
    const old = new TimedMaps(1)
    old.set('a', 1, { ttlMs: 100 })
    old.set('b', 1, { ttlMs: 100, clock: 2 * MAPS_START })
    const restored = new TimedMaps().copyFrom(old)
    old.upgrade()
    for (const maps of [old, restored]) {
      assert.equal(maps.table.lacksDeadlines, true)
      maps.pass(30)
      maps.apply(expireEntriesCommand([]))
      assert.deepEqual(
        [maps.entry('a').expiresAt, maps.entry('b').expiresAt, maps.table.lacksDeadlines],
        [MAPS_START + 100_000, MAPS_START + 130_000, false],
      )
    }
    assert.deepEqual(restored.table.snapshot(), old.table.snapshot())
  })
})

describe('a map increment', () => {
  it('sets the TTL only when it creates the entry, and counts from zero again after the entry expires', () => {
    const maps = new TimedMaps()
    const counts = [0, 60, 39, 1, 99].map(ms => {
      maps.pass(ms)
      return maps.increment('a', 1, 100).count
    })
    assert.deepEqual(counts, [1, 2, 3, 1, 2])
    maps.set('b', 5)
    assert.equal(maps.increment('b', -7, 100).count, -2)
    assert.equal(maps.entry('b').expiresAt, maps.time + 100_000)
  })

  it('changes nothing unless the value and the sum are safe integers', () => {
    const maps = new TimedMaps()
    for (const value of ['1', 1.5, null, [1], 2 ** 53, 1e21, Number.MAX_SAFE_INTEGER]) {
      maps.set('a', value)
      assert.equal(maps.increment('a').isDone, false)
      assert.deepEqual(maps.content, { a: value })
    }
    maps.set('a', 0, { value: new Uint8Array() })
    assert.equal(maps.increment('a').isDone, false)
    assert.equal(maps.increment('b', Number.MIN_SAFE_INTEGER).count, Number.MIN_SAFE_INTEGER)
    assert.equal(maps.increment('b').count, Number.MIN_SAFE_INTEGER + 1)
  })
})

describe('a map transaction', () => {
  it('applies all of its writes if every entry has the expected version, and otherwise none', () => {
    const maps = new TimedMaps()
    const { version } = maps.set('a', 1)
    const writes = [writeOf('a', undefined), writeOf('b', 1), writeOf('c', undefined)]
    for (const versions of [{ a: version + 1 }, { a: 0 }, { a: version, b: version }]) {
      const answer = maps.transact(versions, writes)
      assert.deepEqual([answer.isDone, answer.versions?.get('a'), maps.content], [false, version, { a: 1 }])
    }
    const { isDone, versions } = maps.transact({ a: version, b: 0 }, writes)
    assert.deepEqual([isDone, maps.content], [true, { b: 1 }])
    assert.deepEqual(Object.fromEntries(versions!), { a: 0, b: maps.entry('b').version, c: 0 })
    assert.throws(() => maps.transact({}, [writeOf('b', 2), writeOf('b', 3)]), /written twice/)
    assert.deepEqual(maps.content, { b: 1 })
  })
})

describe('the map state machine in a cluster of the oldest release (feature level 1)', () => {
  it('rejects the commands of later releases, and writes the oldest snapshot format', () => {
    const maps = new TimedMaps(1)
    assert.throws(() => maps.increment('a'), /unknown command: 5/)
    assert.throws(() => maps.transact({}, []), /unknown command: 4/)
    const { version } = maps.set('a', 1, { isEphemeral: true })
    maps.table.left([ownerOn(1)])
    assert.equal(maps.set('a', 1, { ttlMs: 1 }).version, version + 1)
    maps.pass(5)
    assert.equal(maps.set('a', undefined).isDone, true)
    assert.deepEqual([maps.table.snapshot()[0], maps.table.snapshot().length], [1, 16])
  })
})

describe('the map state machine at the feature level of the previous release', () => {
  it('refuses to clear a prefix, and changes nothing', () => {
    const maps = new TimedMaps(V0_5_LEVEL)
    maps.set('a', 1)
    const before = maps.table.snapshot()
    const refusal = { code: 'CS_ERR_NOT_SUPPORTED', applied: 'no', message: /needs feature level 9/ }
    assert.throws(() => maps.apply(clearPrefixCommand('m', 'a')), refusal)
    assert.deepEqual(maps.table.snapshot(), before)
  })
})

describe('the map state machine under random commands', () => {
  it('never grows by more than the estimated size', () => {
    const random = randomBelow()
    const maps = new TimedMaps()
    const keyOf = () => 'abcd'[random(4)]!
    const versionOf = (key: string) => (random(3) === 0 ? 0 : (maps.table.find('m', key)?.version ?? 1))
    for (let step = 0; step < 2000; step++) {
      const [key, node, ttlMs, kind] = [keyOf(), 1 + random(2), random(2) * 5, random(11)]
      const write = writeOf(key, random(4) === 0 ? undefined : step)
      const change = { ...write, map: 'm', ttlMs, isEphemeral: random(2) === 0, clock: maps.time + random(9000) }
      const command =
        [
          clearCommand('m'),
          expireEntriesCommand([{ map: 'm', key, version: versionOf(key) }]),
          changeCommand({ ...change, expected: 'any' }),
          changeCommand({ ...change, expected: 'any' }),
          changeCommand({ ...change, expected: versionOf(key) }),
          changeCommand({ ...change, expected: versionOf(key) }),
          incrementCommand('m', key, 999, ttlMs),
          transactCommand('m', [{ key, version: versionOf(key) }], [{ ...write, ...KEEP }, writeOf('e', step)]),
          transactCommand('m', [], [writeOf('e', undefined), write]),
        ][kind] ?? undefined
      maps.pass(random(2))
      if (command === undefined) maps.table.left([ownerOn(node)])
      else {
        const bytesMax = maps.table.stored.bytes + Math.max(0, maps.table.stored.growthOf(command))
        maps.apply(command, node)
        assert.ok(maps.table.stored.bytes <= bytesMax)
      }
    }
  })
})
