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
