// The cases on simulated hosts fail when a rule against two actives is removed.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { runCase } from '../support/availability/hosts/history.js'
import type { CaseMutantTask } from '../support/mutants/case-mutant-worker.js'
import { GATE_RULES } from '../support/mutants/gate-rules.js'
import { askMutant } from '../support/mutants/mutant.js'
import { mutate } from '../support/mutants/mutate.js'

const WORKER = fileURLToPath(new URL('../support/mutants/case-mutant-worker.js', import.meta.url))
const CPU_LIMIT_MS = 60_000

describe('a failover test on simulated hosts detects an injected bug in which', () => {
  for (const { words, change, caughtBy, fault } of GATE_RULES) {
    it(words, async () => {
      await runCase(caughtBy.name)
      const task: CaseMutantTask = { mutation: mutate(change), name: caughtBy.name }
      await assert.rejects(askMutant(WORKER, task, CPU_LIMIT_MS), { message: fault })
    })
  }
})
