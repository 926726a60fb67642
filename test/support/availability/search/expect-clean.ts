// Runs scenarios of the search on the shipped code in a test. A failure has the history as its message.

import assert from 'node:assert/strict'
import * as shipped from './code.js'
import { explore, historyText } from './explore.js'
import { nameOf, scenariosOf } from './plan.js'

export function expectClean(text: string): void {
  for (const scenario of scenariosOf(text)) {
    const { states, findings } = explore(shipped, scenario)
    for (const [violation, visit] of findings)
      assert.fail(`${nameOf(scenario)}: ${violation}\n${historyText(shipped, scenario, visit)}`)
    assert.ok(states > explore(shipped, { ...scenario, faults: [] }).states, `${nameOf(scenario)} generates no fault`)
  }
}
