// When V8's heap may grow. `npm run bench footprint` measures the effect.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  BUFFER_ROOM_BYTES,
  BUFFER_ROOM_MS,
  BUFFER_ROOM_SHARE,
  BUSY_COLLECTIONS,
  BUSY_WINDOW_MS,
  FRUGAL_FLAGS,
  HeapGrowth,
} from '../../../../src/base/sys/heap-growth.js'

const AMPLE_BYTES = 2 ** 34

describe('the heap growth policy', () => {
  it('lets the V8 heap grow while minor garbage collections are frequent', () => {
    const areFrugal: boolean[] = []
    const growth = new HeapGrowth(flags => areFrugal.push(flags.join() === FRUGAL_FLAGS.join()), AMPLE_BYTES)
    let now = 0
    const collect = (count: number, intervalMs: number) => {
      for (let i = 0; i < count; i++) {
        now += intervalMs
        growth.collectedYoung(now)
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

  function observed(memoryBytes = AMPLE_BYTES) {
    const percents: number[] = []
    return { percents, growth: new HeapGrowth(([old]) => percents.push(Number(old!.split('=')[1])), memoryBytes) }
  }

  it('gives buffers a fixed room while full collections are frequent', () => {
    const { percents, growth } = observed()
    growth.collectedAll(0, BUFFER_ROOM_BYTES / 2)
    growth.collectedAll(BUSY_WINDOW_MS + 1, BUFFER_ROOM_BYTES / 2)
    assert.deepEqual(percents, [30])
    const start = 2 * BUSY_WINDOW_MS + 1
    growth.collectedAll(start, BUFFER_ROOM_BYTES / 2)
    growth.collectedAll(start + BUFFER_ROOM_MS, BUFFER_ROOM_BYTES)
    growth.collectedYoung(start + 2 * BUFFER_ROOM_MS)
    assert.deepEqual(percents, [30, 200, 100])
    growth.collectedYoung(start + 2 * BUFFER_ROOM_MS + 1)
    assert.deepEqual(percents, [30, 200, 100, 30])
  })

  it('gives buffers less room on a node with little memory', () => {
    const heapBytes = BUFFER_ROOM_BYTES / 4
    const { percents, growth } = observed(heapBytes / 2 / BUFFER_ROOM_SHARE)
    for (let atMs = 0; atMs < 3; atMs++) growth.collectedAll(atMs, heapBytes)
    assert.deepEqual(percents, [30, 50])
  })

  it('leaves the limit of a large heap alone, because it already has that room', () => {
    const { percents, growth } = observed()
    for (let atMs = 0; atMs < 3; atMs++) growth.collectedAll(atMs, 4 * BUFFER_ROOM_BYTES)
    assert.deepEqual(percents, [30])
  })
})
