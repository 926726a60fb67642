import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ProgramTimers } from '../../../../src/saforum/tmr/state.js'

describe('an SA Forum timer', () => {
  it('expires once if it is not periodic, and its id stays valid until it is cancelled', () => {
    const timers = new ProgramTimers()
    timers.start(1n, { at: 300, period: 0 })
    assert.deepEqual(timers.expire(299), [])
    assert.equal(timers.remaining(1n, 100), 200)
    assert.deepEqual(timers.expire(300), [{ id: 1n, count: 1 }])
    assert.deepEqual([timers.expire(9999), timers.remaining(1n, 9999), timers.nextDeadline], [[], 0, Infinity])
    assert.deepEqual([timers.cancel(1n), timers.cancel(1n), timers.remaining(1n, 0)], [true, false, undefined])
  })

  it('keeps its period without drift, and counts skipped and missed expirations', () => {
    const timers = new ProgramTimers()
    timers.start(1n, { at: 100, period: 100 })
    const counts: number[] = []
    for (const now of [105, 210, 300, 400, 500, 790]) {
      for (const { count } of timers.expire(now)) counts.push(count)
      if (now === 105) timers.skip(1n)
    }
    assert.deepEqual(counts, [1, 3, 4, 5, 7])
    assert.equal(timers.nextDeadline, 800)
    timers.start(2n, { at: 900, period: 0 })
    assert.equal(timers.skip(2n), false)
  })

  it('is reported before timers that expired later', () => {
    const timers = new ProgramTimers()
    timers.start(1n, { at: 20, period: 0 })
    timers.start(2n, { at: 10, period: 0 })
    assert.deepEqual(
      timers.expire(50).map(({ id }) => id),
      [2n, 1n],
    )
  })

  it('keeps its place among many that are started, rescheduled and cancelled', () => {
    const timers = new ProgramTimers()
    const times = new Map<bigint, number>()
    for (let i = 0; i < 3000; i++) {
      const [id, at] = [BigInt((i * i) % 701), (i * 7919) % 307]
      if (!times.has(id)) timers.start(id, { at, period: 0 })
      else timers.reschedule(id, { at, period: 0 })
      times.set(id, at)
      if (i % 5 === 0) assert.ok(timers.cancel(id) && times.delete(id))
      assert.equal(timers.nextDeadline, Math.min(...times.values()))
    }
    assert.deepEqual(
      [...timers.expire(150), ...timers.expire(307)].map(({ id }) => id),
      [...times].sort(([a, first], [b, second]) => first - second || Number(a - b)).map(([id]) => id),
    )
  })

  it('is reported once per call, even if its period is below the resolution of the clock', () => {
    const timers = new ProgramTimers()
    timers.start(1n, { at: 2 ** 40, period: 1e-6 })
    assert.deepEqual(timers.expire(2 ** 40), [{ id: 1n, count: 1 }])
  })
})
