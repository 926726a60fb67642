// The comparison of two builds must report a build in which one rule of the election is broken.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { set } from '../support/mutants/edits.js'
import { mutate } from '../support/mutants/mutate.js'
import { compareReports } from '../support/replication/decisions/reports.js'
import { compareSearch } from '../support/replication/decisions/search.js'
import { loadCode } from '../support/replication/search/code.js'

const shipped = await loadCode()
const mutant = await loadCode(undefined, mutate(set('founder-holds-state', 'full.toReversed()')))

describe('the comparison of decisions', () => {
  for (const compare of [compareReports, compareSearch]) {
    it(`${compare.name} reports a mutant, with both results`, () => {
      assert.match(compare(shipped, mutant, 100).difference ?? '', /--- this build:\n.*--- the other build:\n/s)
    })
  }

  it('finds no difference between two runs of one build', () => {
    const { decisions, difference } = compareReports(shipped, shipped, 0.5)
    assert.equal(difference, undefined)
    assert.ok(decisions > 0)
  })
})
