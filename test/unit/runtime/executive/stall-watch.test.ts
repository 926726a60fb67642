import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { STALLS_KEPT, StallWatch, sleepMaxMs, stallThresholdMs } from '../../../../src/runtime/executive/stall-watch.js'

describe('the threshold for reporting a stall of the executive thread', () => {
  it('is half the token timeout, and always longer than a normal sleep', () => {
    assert.equal(stallThresholdMs(3000), 1500)
    assert.equal(stallThresholdMs(400), 500)
    for (const token of [100, 1000, 3650, 60_000]) assert.ok(sleepMaxMs(token) <= stallThresholdMs(token) / 2)
  })
})

describe('an executive thread whose heartbeat advances', () => {
  it('is never reported as stalled', () => {
    const watch = new StallWatch(500, 0, 0)
    for (let now = 100; now < 10_000; now += 100) assert.equal(watch.observe(now, now), undefined)
    assert.equal(watch.count, 0)
  })
})

describe('an executive thread that stalls', () => {
  it('is reported once when the threshold has passed, and once when it resumes', () => {
    const watch = new StallWatch(500, 0, 7)
    assert.equal(watch.observe(500, 7), undefined)
    assert.deepEqual(watch.observe(501, 7), { kind: 'stalled', forMs: 501 })
    assert.equal(watch.observe(600, 7), undefined)
    assert.deepEqual(watch.observe(900, 8), { kind: 'resumed', afterMs: 900 })
    assert.equal(watch.observe(1000, 9), undefined)
    assert.equal(watch.count, 1)
    assert.deepEqual(watch.stalls, [{ at: 501, forMs: 900 }])
  })
  it('is detected even when the heartbeat counter wraps', () => {
    const watch = new StallWatch(500, 0, 2 ** 31 - 1)
    assert.equal(watch.observe(100, -(2 ** 31)), undefined)
    assert.deepEqual(watch.observe(601, -(2 ** 31)), { kind: 'stalled', forMs: 501 })
  })
  it('has its most recent stalls recorded, newest first', () => {
    const watch = new StallWatch(500, 0, 0)
    for (let i = 1; i <= STALLS_KEPT + 2; i++) {
      watch.observe(i * 1000, i - 1)
      watch.observe(i * 1000 + 1, i)
    }
    assert.equal(watch.count, STALLS_KEPT + 2)
    assert.equal(watch.stalls.length, STALLS_KEPT)
    assert.equal(watch.stalls[0]?.at, (STALLS_KEPT + 2) * 1000)
  })
})
