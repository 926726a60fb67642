// When V8's heap may grow. `npm run bench footprint` measures the effect.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { BUSY_COLLECTIONS, BUSY_WINDOW_MS, FRUGAL_FLAGS, HeapGrowth } from '../../../../src/base/sys/heap-growth.js'

describe('the heap growth policy', () => {
  it('lets the V8 heap grow only while minor garbage collections are frequent', () => {
    const areFrugal: boolean[] = []
    const growth = new HeapGrowth(flags => areFrugal.push(flags === FRUGAL_FLAGS))
    let now = 0
    const collect = (count: number, intervalMs: number) => {
      for (let i = 0; i < count; i++) {
        now += intervalMs
        growth.collected(now)
      }
    }
    collect(BUSY_COLLECTIONS - 1, 1)
    collect(100, BUSY_WINDOW_MS)
    collect(BUSY_COLLECTIONS - 2, 1)
    assert.deepEqual(areFrugal, [true])
    collect(100, BUSY_WINDOW_MS / BUSY_COLLECTIONS)
    assert.deepEqual(areFrugal, [true, false])
    assert.deepEqual([growth.isBusyAt(now + BUSY_WINDOW_MS), growth.isBusyAt(now + BUSY_WINDOW_MS + 1)], [true, false])
    collect(1, BUSY_WINDOW_MS)
    assert.deepEqual(areFrugal, [true, false, true])
  })
})
