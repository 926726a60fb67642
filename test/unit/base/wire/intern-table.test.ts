// The table that gives numbers to strings of bytes.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { InternTable } from '../../../../src/base/wire/intern-table.js'

const CAPACITY = 8

function table() {
  return new InternTable(CAPACITY, 2, (id, key) => ({ id, key }))
}

function key(n: number): Uint8Array {
  return Uint8Array.of(n >>> 8, n)
}

describe('the intern table for byte strings', () => {
  it('gives equal strings the same id, and different strings different ids', () => {
    const names = table()
    const ids = [1, 2, 1, 256, 2].map(n => names.intern(key(n))!.id)
    assert.equal(ids[0], ids[2])
    assert.equal(ids[1], ids[4])
    assert.equal(new Set(ids).size, 3)
    assert.deepEqual(names.get(ids[3]!)?.key, key(256))
  })

  it("stores its own copy of the caller's bytes", () => {
    const names = table()
    const bytes = key(5)
    const { id } = names.intern(bytes)!
    bytes[1] = 6
    assert.deepEqual(names.get(id)?.key, key(5))
  })

  it('evicts the oldest unpinned entry when it is full, and never reuses an id', () => {
    const names = table()
    const kept = names.intern(key(1))!
    const lost = names.intern(key(2))!
    names.hold([kept.id])
    const seen = new Set([kept.id, lost.id])
    for (let n = 3; n < 3 + 5 * CAPACITY; n++) {
      names.beginMessage()
      const { id } = names.intern(key(n))!
      assert.ok(!seen.has(id))
      seen.add(id)
    }
    assert.equal(names.intern(key(1)), kept)
    assert.equal(names.get(lost.id), undefined)
    assert.notEqual(names.intern(key(2))!.id, lost.id)
  })

  it('rejects a new string when it is full and all entries are pinned', () => {
    const names = table()
    const ids = Array.from({ length: CAPACITY }, (_, n) => names.intern(key(n))!.id)
    names.hold(ids)
    assert.equal(names.intern(key(99)), undefined)
    names.hold(ids.slice(1))
    names.beginMessage()
    assert.notEqual(names.intern(key(99)), undefined)
    assert.equal(names.get(ids[0]!), undefined)
  })

  it('never evicts an entry that the message being decoded refers to', () => {
    const names = table()
    for (let n = 0; n < CAPACITY; n++) names.intern(key(n))
    names.beginMessage()
    const known = names.intern(key(1))!
    const outsiders = Array.from({ length: CAPACITY - 1 }, (_, n) => names.intern(key(100 + n))!)
    for (const entry of [known, ...outsiders]) assert.equal(names.get(entry.id), entry)
    assert.equal(names.intern(key(200)), undefined)
    names.beginMessage()
    assert.notEqual(names.intern(key(200)), undefined)
  })
})
