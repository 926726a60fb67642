import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { handOver } from '../../../src/replication/handover.js'
import type { MajorityControl } from '../../../src/replication/machine/types.js'

/** Returns the time of the departure of a replica whose last entry is committed at `commitMs`. */
function departureMs(commitMs: number): number | undefined {
  let now = 0
  let departedAt: number | undefined
  const replica = {
    handover: 'done',
    hasDeparted: true,
    status: { isReady: true, missingVoters: [] },
    get logProgress() {
      return { length: 5, committed: now < commitMs ? 4 : 5 }
    },
    nodesReaching: () => [],
    depart: () => (departedAt = now),
  } as unknown as MajorityControl
  const options = { now: () => now, timeoutMs: 8000, absentMs: 0, startProbe: () => () => true, awaitsCommits: true }
  for (const ms of handOver(replica, options)) now += ms
  return departedAt
}

describe('a handover before a last snapshot', () => {
  it('departs when its log is committed, or after 500 ms', () => {
    assert.deepEqual([0, 30, Number.POSITIVE_INFINITY].map(departureMs), [0, 30, 500])
  })
})

describe('a handover while a voter is back in the ring without its replica', () => {
  it('waits for three quarters of its time, and still reports that it was the last', () => {
    let now = 0
    const status = { isDurable: true, missingVoters: [1] }
    const replica = { handover: 'last', hasReturningVoter: true, hasDeparted: true, status, depart() {} }
    const options = { now: () => now, timeoutMs: 8000, absentMs: 1000, startProbe: () => () => true }
    const steps = handOver(replica as never, options)
    let step = steps.next()
    for (; !step.done; step = steps.next()) now += step.value
    assert.deepEqual([step.value, now], ['last', 6000])
  })
})

/** Returns when a handover ends, if the ring carries no message from `fromMs` until `untilMs`. A probe takes 10 ms. */
function endMs(status: object, fromMs: number, untilMs: number): number {
  let now = 0
  const send = () => {
    const arrivalMs = now >= fromMs ? Math.max(now, untilMs) + 10 : now + 10
    return () => now >= arrivalMs
  }
  let isAnnounced = () => false
  const replica = {
    handover: 'done',
    get hasDeparted() {
      return isAnnounced()
    },
    status,
    depart: () => (isAnnounced = send()),
  } as unknown as MajorityControl
  for (const ms of handOver(replica, { now: () => now, timeoutMs: 8000, absentMs: 0, startProbe: send })) now += ms
  return now
}

describe('a handover while a new ring forms', () => {
  it('announces the departure on that ring, if the state is in memory or a voter lacks it', () => {
    for (const status of [
      { isDurable: false, missingVoters: [] },
      { isDurable: true, missingVoters: [3] },
    ]) {
      assert.equal(endMs(status, 0, 4400), 4420)
      assert.equal(endMs(status, 5, 4400), 4410)
      assert.equal(endMs(status, 0, Number.POSITIVE_INFINITY), 8000)
    }
  })

  it('ends after 4 s if every voter has the state on disk', () => {
    assert.equal(endMs({ isDurable: true, missingVoters: [] }, 0, 4400), 4000)
  })
})
