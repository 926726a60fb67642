import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Heartbeat } from '../../../../src/engine/knet/heartbeat.js'
import { createLinkStats } from '../../../../src/engine/knet/link-stats.js'
import { LINK } from '../../../support/engine/knet-net.js'

function heartbeat() {
  const stats = createLinkStats()
  return { beat: new Heartbeat(0, LINK, stats), stats }
}

/** Pings at the interval, each answered after `latency`; ends at the time of the last ping. */
function answer(beat: Heartbeat, count: number, latency = 1, from = 0): number {
  let now = from
  for (let i = 0; i < count; i++) {
    now = from + i * LINK.pingIntervalMs
    beat.ponged(now + latency, beat.pinged(now, 'timed'))
  }
  return now
}

describe('a link', () => {
  it('is up with the third answer', () => {
    const { beat, stats } = heartbeat()
    answer(beat, 2)
    assert.equal(beat.connected, false)
    answer(beat, 1, 1, 200)
    assert.equal(beat.connected, true)
    assert.equal(stats.up_count, 1)
  })

  it('is down after the ping timeout where another can take over, and later where none can', () => {
    const { beat } = heartbeat()
    const last = answer(beat, 4)
    assert.equal(Math.round(beat.deadline(last, false)), last + 1 + LINK.pingTimeoutMs + 2)
    assert.ok(beat.deadline(last, true) > last + 5 * LINK.pingTimeoutMs)
    assert.equal(Math.round(beat.deadline(60_000, true)), last + 1 + LINK.pingTimeoutMs + 2)
  })

  it('begins to count again when answers stay out on the way up', () => {
    const { beat } = heartbeat()
    answer(beat, 2)
    beat.expire(1000)
    answer(beat, 2, 1, 1000)
    assert.equal(beat.connected, false)
  })

  it('is not judged by a shorter timeout before pings leave as often as that wants', () => {
    const { beat } = heartbeat()
    const last = answer(beat, 4)
    const now = last + 0.9 * LINK.pingIntervalMs
    const shorter = { ...LINK, pingIntervalMs: LINK.pingIntervalMs / 5, pingTimeoutMs: LINK.pingTimeoutMs / 5 }
    beat.setParameters(shorter, now)
    assert.equal(beat.nextPing(), now)
    assert.ok(beat.deadline(now, false) >= now + shorter.pingTimeoutMs)
  })
})

describe('an answer', () => {
  it('counts once', () => {
    const { beat } = heartbeat()
    const stamp = beat.pinged(0, 'timed')
    for (let i = 0; i < 5; i++) beat.ponged(1, stamp)
    assert.equal(beat.connected, false)
  })

  it('to a ping that was never sent counts for nothing', () => {
    const { beat, stats } = heartbeat()
    beat.pinged(0, 'timed')
    for (const stamp of [5000, 17, -1, Number.NaN, Number.POSITIVE_INFINITY]) beat.ponged(10, stamp)
    assert.equal(stats.latency_samples, 0)
  })

  it('that comes too late says nothing about the latency', () => {
    const { beat, stats } = heartbeat()
    beat.ponged(LINK.pingTimeoutMs + 1, beat.pinged(0, 'timed'))
    assert.equal(stats.latency_samples, 0)
  })
})

describe('what is measured', () => {
  it('is latency in microseconds, how much it varies, and how many answers stay out', () => {
    const { beat, stats } = heartbeat()
    for (let i = 0; i <= 100; i++) {
      const now = i * LINK.pingIntervalMs
      const stamp = beat.pinged(now, 'timed')
      if (i % 4 !== 0) beat.ponged(now + (i % 2 === 0 ? 1 : 3), stamp)
    }
    beat.expire(60_000)
    assert.deepEqual([stats.latency_min, stats.latency_max, stats.latency_samples], [1000, 3000, 75])
    assert.ok(stats.latency_ave > 2000 && stats.latency_ave < 2700)
    assert.ok(stats.jitter > 500 && stats.jitter < 2000)
    assert.deepEqual([stats.loss, stats.loss_between_outages], [250, 250])
  })

  it('is a loss of everything while the link is down', () => {
    const { beat, stats } = heartbeat()
    beat.expire(0)
    assert.equal(stats.loss, 1000)
    const last = answer(beat, 40)
    beat.expire(last)
    assert.equal(stats.loss, 0)
    beat.down(last)
    assert.equal(stats.loss, 1000)
    beat.expire(last + 60_000)
    assert.deepEqual([stats.loss, stats.loss_between_outages], [1000, 0])
  })

  it('tells outages, when nobody was there to answer, from other losses', () => {
    const { beat, stats } = heartbeat()
    for (let i = 0; i < 30; i++) {
      const now = i * LINK.pingIntervalMs
      const stamp = beat.pinged(now, 'timed')
      if (i < 5 || i > 20) beat.ponged(now + 1, stamp)
    }
    beat.expire(60_000)
    assert.deepEqual([stats.loss, stats.loss_between_outages], [0, 0])
  })
})
