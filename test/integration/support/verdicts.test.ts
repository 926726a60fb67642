// The mutation campaign counts a mutant as caught only if its test notices the changed behaviour.

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it } from 'node:test'
import { type Change, rewrite } from '../../support/mutants/edits.js'
import { askMutant } from '../../support/mutants/mutant.js'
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
  it(`mutation testing gives a mutant that ${name} the verdict "${expected}"`, async () => {
    const { result, detail } = await verdictOf({ ...MUTATION, change })
    assert.equal(result, expected, detail)
  })
}

it('mutation testing stops a mutant in an endless loop at its CPU limit', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'corosync-mutant-'))
  t.after(() => rmSync(folder, { recursive: true }))
  writeFileSync(join(folder, 'worker.js'), 'for (;;);')
  await assert.rejects(askMutant(join(folder, 'worker.js'), {}, 1000), /SIG(KILL|XCPU); its CPU limit is 1000 ms/)
})

it('mutation testing reports a mutant as BROKEN if its test does not run', async () => {
  const { result, detail } = await verdictOf({ ...MUTATION, test: { ...MUTATION.test, name: 'no such test' } })
  assert.equal(result, 'BROKEN', detail)
})
