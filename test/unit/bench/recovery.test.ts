// The summary of the recovery benchmark in docs/reference/performance.md.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type Outcome, type Result, summaryOf } from '../../../bench/recovery/results.js'

const CLEAN = { outageMs: 2000, isServing: true, resets: [], actions: [], hadTwoCopies: false, route: [1] }
const trial = (manager: string, service: string, outcome: Partial<Outcome> = {}): Result => ({
  manager,
  service,
  scenario: 'hang',
  ...CLEAN,
  ...outcome,
})

describe('the summary of the recovery benchmark', () => {
  it('has the range of the outages and the totals of all services', () => {
    const table = summaryOf([
      trial('current', 'redis'),
      trial('current', 'nginx', { outageMs: 2400 }),
      trial('pacemaker', 'redis', { outageMs: 26_600, resets: [1], hadTwoCopies: true }),
      trial('pacemaker', 'nginx', { outageMs: 29_000, resets: [2] }),
      trial('pacemaker', 'postgresql', { outageMs: 90_000, isServing: false }),
    ])
    assert.equal(table.split('\n')[2], '| a hang | 2 s | 27 to 29 s, stays down once, 2 resets, **two copies** once |')
  })

  it('is refused if a trial was invalid', () => {
    assert.throws(() => summaryOf([{ manager: 'current', service: 'redis', scenario: 'hang', error: '' }]), /invalid/)
  })
})
