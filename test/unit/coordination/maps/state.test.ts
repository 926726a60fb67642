import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { EntryDifference } from '../../../../src/coordination/maps/catch-up.js'
import type { VersionedValue } from '../../../../src/coordination/maps/history.js'
import { changeCommand, clearCommand, expireEntriesCommand, MapTable } from '../../../../src/coordination/maps/state.js'

const owner = (nodeId: number) => ({ nodeId, pid: 7 })
const textOf = (entry: VersionedValue | undefined) =>
  entry === undefined ? '-' : new TextDecoder().decode(entry.value)

class Maps {
  readonly told: string[] = []
  readonly #tell = ({ key, before, after }: EntryDifference) =>
    this.told.push(`${key}: ${textOf(before)} ${textOf(after)}`)
  readonly table = new MapTable(() => {}, {
    observer: {
      maps: new Set(['m']),
      watches: () => true,
      changed: this.#tell,
      changedMany: (_, report) => {
        Array.from(report.steps({ changed: this.#tell, skipped: () => ({ add: this.#tell, end: () => {} }) }))
        report.close()
      },
    },
  })

  change(key: string, value: string | undefined, options: Partial<Parameters<typeof changeCommand>[0]> = {}, node = 1) {
    const bytes = value === undefined ? undefined : new TextEncoder().encode(value)
    const request = { map: 'm', key, value: bytes, expected: 'any' as const, isEphemeral: false, ttlMs: 0, clock: 0 }
    return this.table.apply(changeCommand({ ...request, ...options }), owner(node))
  }

  get content(): string {
    return [...this.table.entries('m').values()].map(entry => `${entry.key}=${textOf(entry)}`).join(' ')
  }
}

describe('a map', () => {
  it('keeps its entries in the order in which their keys were first set, and reports each change', () => {
    const maps = new Maps()
    maps.change('b', '1')
    maps.change('a', '2')
    maps.change('b', '3')
    assert.equal(maps.content, 'b=3 a=2')
    assert.equal(maps.change('b', undefined).isDone, true)
    assert.equal(maps.change('b', undefined).isDone, false)
    assert.deepEqual(maps.told, ['b: - 1', 'a: - 2', 'b: 1 3', 'b: 3 -'])
    maps.change('', '')
    assert.equal(maps.content, 'a=2 =')
    maps.table.apply(clearCommand('m'), owner(1))
    assert.deepEqual([maps.content, maps.table.names], ['', []])
  })

  it('applies a conditional write only if the entry has the expected version', () => {
    const maps = new Maps()
    assert.deepEqual(maps.change('a', '1', { expected: 5 }), { isDone: false, version: 0 })
    const { version } = maps.change('a', '1', { expected: 0 })
    assert.deepEqual(maps.change('a', '2', { expected: 0 }), { isDone: false, version })
    assert.ok(maps.change('a', '2', { expected: version }).version > version)
    assert.equal(maps.change('a', undefined, { expected: version }).isDone, false)
    assert.equal(maps.content, 'a=2')
    // An entry that is deleted and set again has a new version.
    const seen = maps.table.find('m', 'a')!.version
    maps.change('a', undefined)
    maps.change('a', '2')
    assert.equal(maps.change('a', '3', { expected: seen }).isDone, false)
  })

  it('assigns increasing entry versions that follow the wall clock, unless that clock goes back', () => {
    const maps = new Maps()
    const clocks = [50, 50, 90, 10]
    assert.deepEqual(
      clocks.map(clock => maps.change('a', 'x', { clock }).version),
      [50, 51, 90, 91],
    )
  })
})

describe('map entries', () => {
  it('that are ephemeral are deleted when their owner leaves, unless they have been overwritten', () => {
    const maps = new Maps()
    maps.change('a', '1', { isEphemeral: true })
    maps.change('b', '1', { isEphemeral: true })
    maps.change('c', '1')
    maps.change('d', '1', { isEphemeral: true })
    maps.change('b', '2', { isEphemeral: true }, 2)
    maps.change('d', '2')
    maps.table.left([owner(1)])
    assert.equal(maps.content, 'b=2 c=1 d=2')
  })

  it('expire after their TTL, unless they have been set again', () => {
    const maps = new Maps()
    maps.change('a', '1', { ttlMs: 5 })
    maps.change('b', '1', { ttlMs: 5 })
    const expire = expireEntriesCommand([...maps.table.entries('m').values()])
    maps.change('b', '1', { ttlMs: 5 })
    maps.table.apply(expire, owner(2))
    assert.equal(maps.content, 'b=1')
  })
})

describe('a snapshot of the map state machine', () => {
  it('contains the complete state, and reports the differences when it is restored', () => {
    const maps = new Maps()
    maps.change('a', '1', { ttlMs: 9 })
    maps.change('b', '1', { isEphemeral: true }, 2)
    maps.change('\uFEFF\uFEFFmarks', '1')
    const copy = new Maps()
    copy.table.restore(maps.table.snapshot())
    maps.change('b', '2', { isEphemeral: true }, 2)
    maps.change('c', '1')
    maps.change('a', undefined)
    copy.told.length = 0
    copy.table.restore(maps.table.snapshot())
    assert.deepEqual(copy.told, ['a: 1 -', 'b: 1 2', 'c: - 1'])
    assert.deepEqual(copy.table.snapshot(), maps.table.snapshot())
    copy.table.left([owner(2)])
    assert.equal(copy.content, '\uFEFF\uFEFFmarks=1 c=1')
  })

  it('is rejected without effect if it is truncated or has an unsupported format version', () => {
    const maps = new Maps()
    maps.change('a', '1')
    const snapshot = maps.table.snapshot()
    assert.throws(() => maps.table.restore(Uint8Array.from([3, ...snapshot.subarray(1)])), /version 3, not 1 or 2/)
    assert.throws(() => maps.table.restore(snapshot.subarray(0, -1)), /malformed data: truncated/)
    assert.equal(maps.content, 'a=1')
  })
})

describe('commands of the map state machine', () => {
  it('are rejected without effect if they are malformed', () => {
    const maps = new Maps()
    maps.change('a', '1')
    const before = maps.table.snapshot()
    const clear = clearCommand('m')
    for (const bytes of [clear.subarray(0, -1), Uint8Array.from([...clear, 0]), Uint8Array.of(9, 0, 0, 0)]) {
      assert.throws(() => maps.table.apply(bytes, owner(1)), RangeError)
    }
    assert.deepEqual(maps.table.snapshot(), before)
  })
})
