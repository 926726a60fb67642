// The smallest bounds of the search over the manager and three agents.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { expectClean } from '../../support/availability/search/expect-clean.js'
import { PARTS, scenariosOf } from '../../support/availability/search/plan.js'

describe('the state-space search of failover', () => {
  for (const text of PARTS.quick)
    it(`finds no safety or availability violation in the scenarios selected by "${text}"`, () => expectClean(text))

  it('refuses an unknown fault', () =>
    assert.throws(() => scenariosOf('redis/none/crush'), /'crush' is none of: crash/))
})
