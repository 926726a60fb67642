// The cases on simulated hosts fail when a rule against two actives is removed.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { runCase } from '../support/availability/hosts/history.js'
import { ShippedCode } from '../support/availability/hosts/shipped-code.js'
import { GATE_RULES } from '../support/mutants/gate-rules.js'
import { mutate } from '../support/mutants/mutate.js'

describe('a case on simulated hosts fails when', () => {
  const unchanged = new ShippedCode()
  for (const { words, change, caughtBy, fault } of GATE_RULES) {
    it(words, async () => {
      await runCase(unchanged, caughtBy.name)
      await assert.rejects(runCase(new ShippedCode(mutate(change)), caughtBy.name), { message: fault })
    })
  }
})
