import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ShortLivedMap } from '../../../src/base/short-lived-map.js'

describe('the map for short-lived entries', () => {
  it('keeps long-lived entries in insertion order while others are added and deleted', () => {
    const map = new ShortLivedMap<number, string>()
    for (let key = 0; key < 1000; key++) {
      map.set(key, `${key}`)
      if (key % 400 !== 0) assert.equal(map.delete(key), true)
    }
    assert.deepEqual([map.size, map.get(400), map.has(401), map.delete(401)], [3, '400', false, false])
    assert.deepEqual(map.takeAll(), ['0', '400', '800'])
    assert.equal(map.size, 0)
  })

  it('visits every entry even if entries are deleted during the iteration', () => {
    const map = new ShortLivedMap<number, number>()
    for (let key = 0; key < 1000; key++) map.set(key, key)
    for (const key of map.values()) assert.equal(map.delete(key), true)
    assert.equal(map.size, 0)
  })
})
