// Locks, maps and queues of programs through random histories: what docs/sharing.md promises holds, and everything that
// can happen does. What breaks when a rule is missing: unit/library/coordination/rules.test.ts.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SharingHistory } from '../support/coordination/sharing-history.js'

const HISTORIES = 80
/** Each of these must occur, or its checks have not run. */
const EVENTS = [
  ...['blocks', 'freezes', 'overflows', 'partitions', 'kills', 'clean stops', 'stops of all nodes', 'clock steps'],
  ...['grants', 'fenced writes', 'losses by time to live', 'losses by partition'],
  ...['transactions', 'failed conditions', 'linearizable objects', 'watched changes', 'resumed watches'],
  ...['remaining times', 'expired entries', 'redeliveries', 'backoffs', 'repeated puts', 'dead letters'],
]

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
    for (const name of EVENTS) assert.ok(sums.has(name), `no history has ${name}`)
  })

  it('have the same history for the same seed', async () => {
    const storyOf = async (): Promise<readonly string[]> => {
      const lines: string[] = []
      await new SharingHistory(1, line => lines.push(line), { kind: 'server', isDurable: true }).run()
      return lines
    }
    assert.deepEqual(await storyOf(), await storyOf())
  })
})
