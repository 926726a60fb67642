// Locks, maps and queues of programs through random histories: what docs/sharing.md promises holds, and everything that
// can happen does. What breaks when a rule is missing: unit/client/apps/rules.test.ts.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SharingHistory } from '../support/coordination/sharing-history.js'

const HISTORIES = 80

describe('programs that share things', () => {
  it('keep what they were promised while nodes die and rings break', async () => {
    const sums = new Map<string, number>()
    for (let seed = 1; seed <= HISTORIES; seed++) {
      const history = new SharingHistory(seed)
      await history.run().catch((error: Error) => {
        error.message = `seed ${seed}: ${error.message}`
        throw error
      })
      for (const [name, count] of Object.entries(history.counts)) sums.set(name, (sums.get(name) ?? 0) + count)
    }
    for (const [name, count] of sums) assert.ok(count > HISTORIES / 10, `${name}: ${count}`)
  })
})
