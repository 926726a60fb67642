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

describe('a knet link', () => {
  it('comes up with the third pong', () => {
    const { beat, stats } = heartbeat()
    answer(beat, 2)
    assert.equal(beat.connected, false)
    answer(beat, 1, 1, 200)
    assert.equal(beat.connected, true)
    assert.equal(stats.up_count, 1)
  })

  it('goes down after the ping timeout if another link can take over, and later if none can', () => {
    const { beat } = heartbeat()
    const last = answer(beat, 4)
    assert.equal(Math.round(beat.deadline(last, false)), last + 1 + LINK.pingTimeoutMs + 2)
    assert.ok(beat.deadline(last, true) > last + 5 * LINK.pingTimeoutMs)
    assert.equal(Math.round(beat.deadline(60_000, true)), last + 1 + LINK.pingTimeoutMs + 2)
  })

  it('restarts its pong count if pongs stop while it is coming up', () => {
    const { beat } = heartbeat()
    answer(beat, 2)
    beat.expire(1000)
    answer(beat, 2, 1, 1000)
    assert.equal(beat.connected, false)
  })

  it('applies a shortened ping timeout only after it has pinged at the new interval', () => {
    const { beat } = heartbeat()
    const last = answer(beat, 4)
    const now = last + 0.9 * LINK.pingIntervalMs
    const shorter = { ...LINK, pingIntervalMs: LINK.pingIntervalMs / 5, pingTimeoutMs: LINK.pingTimeoutMs / 5 }
    beat.setParameters(shorter, now)
    assert.equal(beat.nextPing(), now)
    assert.ok(beat.deadline(now, false) >= now + shorter.pingTimeoutMs)
  })
})

describe('a knet pong', () => {
  it('counts only once if it is duplicated', () => {
    const { beat } = heartbeat()
    const stamp = beat.pinged(0, 'timed')
    for (let i = 0; i < 5; i++) beat.ponged(1, stamp)
    assert.equal(beat.connected, false)
  })

  it('is ignored if it matches no ping that was sent', () => {
    const { beat, stats } = heartbeat()
    beat.pinged(0, 'timed')
    for (const stamp of [5000, 17, -1, Number.NaN, Number.POSITIVE_INFINITY]) beat.ponged(10, stamp)
    assert.equal(stats.latency_samples, 0)
  })

  it('is not used as a latency sample if it arrives after the ping timeout', () => {
    const { beat, stats } = heartbeat()
    beat.ponged(LINK.pingTimeoutMs + 1, beat.pinged(0, 'timed'))
    assert.equal(stats.latency_samples, 0)
  })
})

describe('the statistics of a knet link', () => {
  it('report latency in microseconds, jitter and ping loss', () => {
    const { beat, stats } = heartbeat()
    for (let i = 0; i <= 101; i++) {
      const now = i * LINK.pingIntervalMs
      const stamp = beat.pinged(now, 'timed')
      if (i % 4 !== 0) beat.ponged(now + (i % 2 === 0 ? 1 : 3), stamp)
    }
    beat.expire(60_000)
    assert.deepEqual([stats.latency_min, stats.latency_max, stats.latency_samples], [1000, 3000, 76])
    assert.ok(stats.latency_ave > 2000 && stats.latency_ave < 2700)
    assert.ok(stats.jitter > 500 && stats.jitter < 2000)
    assert.deepEqual([stats.loss, stats.loss_between_outages], [250, 250])
  })

  it('report 100 % loss while the link is down', () => {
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

  for (const [when, before, during, after] of [
    ['its host refuses one of them', undefined, 'interrupted', undefined],
    ['its host has refused an earlier packet', 'interrupted', undefined, undefined],
    ['it turns out to have restarted', undefined, undefined, 'peerStarted'],
    ['this node was paused meanwhile', undefined, 'forgive', undefined],
  ] as const) {
    it(`do not count a few pings that the peer did not answer if ${when}, but count later loss`, () => {
      const { beat, stats } = heartbeat()
      let now = answer(beat, 10)
      const miss = () => {
        now += 10
        beat.pinged(now, 'extra')
      }
      const lossAfterPongs = (told?: 'peerStarted') => {
        now = answer(beat, 4, 1, now + LINK.pingIntervalMs)
        if (told) beat[told]()
        beat.expire(now)
        return stats.loss
      }
      if (before) beat[before]()
      miss()
      miss()
      if (during) beat[during](now, LINK.pingIntervalMs)
      assert.equal(lossAfterPongs(after), 0)
      miss()
      miss()
      assert.equal(lossAfterPongs(), 100)
    })
  }

  it('do not count an outage as loss even if it has only a few pings', () => {
    const { beat, stats } = heartbeat()
    const last = answer(beat, 10)
    for (const step of [1, 2, 3]) beat.pinged(last + step * LINK.pingIntervalMs, 'timed')
    beat.expire(answer(beat, 4, 1, last + 4 * LINK.pingIntervalMs))
    assert.equal(stats.loss, 0)
  })

  it('do not count pings as lost while a paused peer may still answer them', () => {
    const { beat, stats } = heartbeat()
    beat.pinged(answer(beat, 10) + LINK.pingIntervalMs, 'timed')
    beat.expire(60_000)
    assert.equal(stats.loss_between_outages, 0)
  })

  it('do not count a complete outage as packet loss afterwards', () => {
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
