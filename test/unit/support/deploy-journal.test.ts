// The checks of the deploy campaign find each kind of loss.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type JournalLine, violationsOf } from '../../support/deploys/journal.js'

const STATE = { keys: ['a'], jobIds: [2], counter: 1, ballast: 5 }
// biome-ignore format: a table
const JOURNAL: readonly JournalLine[] = [
  ['set', 'a'], ['put', 1], ['put', 2], ['took', 1], ['done', 1], ['counting', 'p'], ['counted', 1],
  // The second token arrives late, but was requested before the first was granted.
  ['lock', 11, 100, 200], ['lock', 10, 150, 250],
]

describe('the data loss checker of the rolling deployment tests', () => {
  it('accepts a state with all acknowledged writes', () => assert.deepEqual(violationsOf(JOURNAL, STATE, 5), []))

  const faults: readonly [JournalLine, RegExp, string][] = [
    [['set', 'b'], /^1 acknowledged map writes are lost, such as b$/, 'an acknowledged map write that is lost'],
    [['put', 3], /^1 acknowledged jobs are lost/, 'an acknowledged job that is lost'],
    [['done', 2], /^1 finished jobs are back/, 'a finished job that is back in the queue'],
    [['counted', 1], /^1 acknowledged increments are lost/, 'two increments that return the same counter value'],
    [['counted', 2], /^1 acknowledged increments are lost/, 'an acknowledged increment that the final counter lacks'],
    [['lock', 9, 201, 300], /^1 fencing tokens/, 'a fencing token that decreases'],
    [['lock', 11, 100, 300], /^1 fencing tokens/, 'a fencing token that is granted twice'],
  ]
  for (const [line, violation, what] of faults) {
    it(`reports ${what}`, () => assert.match(violationsOf([...JOURNAL, line], STATE, 5).join(), violation))
  }

  it('reports an increment that was applied twice', () =>
    assert.match(violationsOf(JOURNAL, { ...STATE, counter: 2 }, 5).join(), /^the counter is 2 after 1/))

  it('reports missing initial entries', () => assert.match(violationsOf(JOURNAL, STATE, 6).join(), /^1 of 6/))
})
