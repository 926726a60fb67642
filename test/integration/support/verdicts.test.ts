// The mutation campaign counts a mutant as caught only if its test notices the changed behaviour.

import assert from 'node:assert/strict'
import { it } from 'node:test'
import { type Change, rewrite } from '../../support/mutants/edits.js'
import { TESTED_MUTATIONS } from '../../support/mutants/selection.js'
import { verdictOf } from '../../support/mutants/verdicts.js'

const RULE = 'repeats-back-off'
const MUTATION = TESTED_MUTATIONS.find(({ change }) => change[0]!.rule === RULE)!
const CASES: readonly (readonly [string, Change, string])[] = [
  ['breaks a rule', MUTATION.change, 'caught'],
  ['changes nothing', rewrite(RULE, '$it'), 'MISSED'],
  ['is invalid code', rewrite(RULE, 'noSuchFunction()'), 'OTHER FAULT'],
]

for (const [name, change, expected] of CASES) {
  it(`a mutant that ${name} is reported as ${expected}`, async () => {
    const { result, detail } = await verdictOf({ ...MUTATION, change })
    assert.equal(result, expected, detail)
  })
}

it('a mutant whose test does not run is reported as BROKEN', async () => {
  const { result, detail } = await verdictOf({ ...MUTATION, test: { ...MUTATION.test, name: 'no such test' } })
  assert.equal(result, 'BROKEN', detail)
})
