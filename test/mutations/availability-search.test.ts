// The search of failover on the shipped code, and on mutants of it. Its work is fixed, and does not depend on time.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { expectClean } from '../support/availability/search/expect-clean.js'
import { firstViolation, MutantSearch } from '../support/availability/search/mutants.js'
import { loadWithChange, stateMutants } from '../support/availability/search/mutations.js'
import { MUTANT_SCENARIOS, PARTS, scenariosOf } from '../support/availability/search/plan.js'
import { SEARCH_RULES } from '../support/availability/search/rules.js'

/** The campaign searches all of them. */
const MUTANT_STRIDE = 8

/** Spells out a scenario of plan.ts, which is written as `SERVICE/FENCING/FAULT,FAULT...`. */
function titleOf(text: string): string {
  const [services, cluster = '', faults = '', isSafetyOnly] = text.replaceAll('|', ' or ').split('/')
  const [fencing, level] = cluster.split('@')
  const events = faults.replaceAll('@n', ' on node ').replaceAll(',', '; ')
  const setup = `service type: ${services}; fencing: ${fencing}${level ? `; feature level ${level}` : ''}`
  return `finds no ${isSafetyOnly ? 'safety' : 'safety or availability'} violation for the events "${events}" (${setup})`
}

describe('the state-space search of service failover', () => {
  for (const text of [...PARTS.singles, ...PARTS.sequences]) it(titleOf(text), () => expectClean(text))
})

describe('the state-space search of service failover detects an injected bug in which', () => {
  for (const { words, change, scenario, violation } of SEARCH_RULES) {
    it(words, async () => {
      expectClean(scenario)
      assert.match(firstViolation(await loadWithChange(change), scenariosOf(scenario)[0]!) ?? 'none', violation)
    })
  }

  it('a condition of the state machine is forced to a constant, or a transition is removed', async () => {
    const search = new MutantSearch(MUTANT_SCENARIOS.flatMap(scenariosOf))
    const sample = (await stateMutants()).filter((_, index) => index % MUTANT_STRIDE === 0)
    assert.ok(sample.length > 0)
    assert.deepEqual(
      sample.filter(each => 'survival' in search.fateOf(each)).map(({ name }) => name),
      [],
    )
  })
})
