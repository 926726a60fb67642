// Applications whose programs crash, hang and refuse, on nodes that come and go: never two actives where one should be,
// and nothing is left undone that could be done. What breaks when a rule is missing: mutations/availability.test.ts.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { AmfHistory, RetryHistory } from '../support/availability/amf-history.js'
import { MaintenanceHistory } from '../support/availability/maintenance-history.js'

/** These reach the same source lines and kinds of event as seeds 1 to 30. */
const SEEDS = [1, 2, 3, 6, 9, 15, 16, 20, 21, 24, 25, 27, 28, 29]
const HAPPENS = ['crashes', 'cuts', 'freezes', 'agents killed', 'majorities lost', 'lies', 'lock', 'swap', 'restart']

describe('under random faults, applications run by the availability manager', () => {
  it('are left untouched in maintenance mode, and are managed again when it ends', () => {
    const histories = Array.from({ length: 4 }, (_, i) => new MaintenanceHistory(i + 1))
    for (const history of histories) history.run()
    const happened = histories.flatMap(({ counts }) => Object.keys(counts))
    for (const name of ['holds', 'adoptions', 'fences', 'confirm-down']) assert.ok(happened.includes(name), name)
  })

  it('never have two active copies while starts are retried after failed cleanups', () => {
    for (let seed = 1; seed <= 6; seed++) new RetryHistory(seed).run()
  })

  it('do not restart a component with other work while the stop of its earlier work is unconfirmed', () => {
    new RetryHistory(691).run()
  })

  it('never have two active copies, and reach a stable placement', () => {
    const happened = new Set<string>()
    for (const seed of SEEDS) {
      const history = new AmfHistory(seed)
      try {
        history.run()
      } catch (error) {
        throw new Error(`seed ${seed}: ${(error as Error).message}`, { cause: error })
      }
      for (const name of Object.keys(history.counts)) happened.add(name)
    }
    for (const name of HAPPENS) assert.ok(happened.has(name), name)
  })
})
