// The map of a running node: results of writes, the order of change notifications, and computed values.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CsError } from '../../../../../src/base/cs-errors.js'
import { ConfigMap } from '../../../../../src/engine/config/map.js'
import { LiveMap, type LiveMapChange, MapEvent } from '../../../../../src/engine/services/cmap/live-map.js'

const u32 = (value: number) => ({ type: 'u32', value }) as const

describe('the cmap store of a running node', () => {
  it('starts with a copy of the loaded configuration', () => {
    const entries = new ConfigMap()
    entries.set('totem.token', u32(400))
    const map = new LiveMap(entries)
    entries.set('totem.token', u32(500))
    assert.equal(map.getNumber('totem.token', 'u32'), 400)
  })

  it('returns the error codes of the cmap API', () => {
    const map = new LiveMap()
    assert.equal(map.set('ab', u32(1)), CsError.NAME_TOO_LONG)
    assert.equal(map.set('a b', u32(1)), CsError.NAME_TOO_LONG)
    assert.equal(map.set('a.b', { type: 'u8', value: 256 }), CsError.INVALID_PARAM)
    assert.equal(map.set('a.b', { type: 'u8', value: 255 }), CsError.OK)
    assert.equal(map.delete('a.c'), CsError.NOT_EXIST)
    assert.equal(map.adjust('a.c', 1), CsError.NOT_EXIST)
    assert.equal(map.adjust('a.b', 1), CsError.OK)
    assert.equal(map.getNumber('a.b', 'u8'), 0)
    map.set('a.s', { type: 'str', value: 'x' })
    assert.equal(map.adjust('a.s', 1), CsError.INVALID_PARAM)
    map.set('a.q', { type: 'u64', value: 0n })
    map.adjust('a.q', -1)
    assert.equal(map.getBigInt('a.q', 'u64'), 2n ** 64n - 1n)
    map.set('a.i', { type: 'i8', value: -128 })
    map.adjust('a.i', -1)
    assert.equal(map.getNumber('a.i', 'i8'), 127)
  })

  it('marks keys that only the daemon writes as read-only for clients', () => {
    const map = new LiveMap()
    assert.ok(map.isReadOnly('runtime.totem.x'))
    assert.ok(!map.isReadOnly('quorum.wait_for_all'))
    map.setReadOnly('quorum.wait_for_all')
    assert.ok(map.isReadOnly('quorum.wait_for_all'))
  })
})

describe('trackers of the cmap store', () => {
  const recorded = (map: LiveMap) => {
    const seen: string[] = []
    const track = (name: string, key: string, prefix: boolean, mask = 7) =>
      map.track(key, change => seen.push(`${name} ${change.key} ${change.event}`), { prefix, mask })
    return { seen, track }
  }

  it('are notified in order: exact key first, then ever shorter prefixes, then catch-all trackers', () => {
    const map = new LiveMap()
    const { seen, track } = recorded(map)
    track('all1', '', true)
    track('p1', 'a.b', true)
    track('p2', 'a.b', true)
    track('short', 'a', true)
    track('e1', 'a.b', false)
    track('e2', 'a.b', false)
    track('all2', '', true)
    map.set('a.b', u32(1))
    assert.deepEqual(
      seen.map(line => line.split(' ')[0]),
      ['e2', 'e1', 'p1', 'p2', 'short', 'all2', 'all1'],
    )
  })

  it('are notified only of the events that they subscribed to, and not of writes that change nothing', () => {
    const map = new LiveMap()
    const { seen, track } = recorded(map)
    track('deleted', 'a.b', false, MapEvent.DELETE)
    track('any', 'a.b', false)
    map.set('a.b', u32(1))
    map.set('a.b', u32(1))
    map.set('a.bc', u32(1))
    map.delete('a.b')
    assert.deepEqual(seen, ['any a.b 4', 'any a.b 1', 'deleted a.b 1'])
  })

  it('see a nested change made by another tracker before the change that caused it', () => {
    const map = new LiveMap()
    const seen: string[] = []
    const text = (change: LiveMapChange) => (change.after?.type === 'str' ? change.after.value : '')
    map.set('runtime.x', { type: 'str', value: 'no' })
    map.track('runtime.x', change => {
      if (text(change) === 'yes') map.set('runtime.x', { type: 'str', value: 'no' })
    })
    map.track('', change => seen.push(text(change)), { prefix: true })
    map.set('runtime.x', { type: 'str', value: 'yes' })
    assert.deepEqual(seen, ['no', 'yes'])
  })

  it('get no notification after their removal, even in the middle of a change', () => {
    const map = new LiveMap()
    const seen: string[] = []
    const late = map.track('a', () => seen.push('late'), { prefix: true })
    map.track('a.b', () => map.untrack(late))
    map.set('a.b', u32(1))
    assert.deepEqual(seen, [])
  })

  it('can number in the thousands, and are removed in one pass per client', () => {
    const map = new LiveMap()
    let told = 0
    // Simulates four clients that each have the maximum number of trackers.
    const programs = Array.from({ length: 4 }, () =>
      Array.from({ length: 4096 }, () => map.track('runtime.', () => told++, { prefix: true })),
    )
    map.set('runtime.x', u32(1))
    let passes = 0
    const other = map.track('other', () => {})
    Object.defineProperty(other, 'gone', {
      get() {
        passes++
        return false
      },
    })
    for (const trackers of programs) map.untrack(...trackers)
    assert.equal(passes, programs.length, 'one pass over the trackers for each client')
    map.set('runtime.x', u32(2))
    assert.equal(told, 16_384)
  })
})

describe('a computed cmap value', () => {
  it('is evaluated on each read, and is reported to trackers only if it has changed since the last poll', () => {
    const map = new LiveMap()
    let count = 5n
    map.compute('runtime.count', () => ({ type: 'u64', value: count }))
    count = 6n
    assert.equal(map.getBigInt('runtime.count', 'u64'), 6n)
    const seen: LiveMapChange[] = []
    map.track('runtime.', change => seen.push(change), { prefix: true })
    map.tellComputed()
    map.tellComputed()
    count = 7n
    map.tellComputed()
    assert.deepEqual(seen, [
      { key: 'runtime.count', event: MapEvent.MODIFY, before: undefined, after: { type: 'u64', value: 7n } },
    ])
  })
})
