// Each rule of the replicas that acknowledge on commit is needed: without it, a history fails.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { BROKEN_MEMBERSHIP_RULES } from '../sim/replica-rules/membership-rules.js'
import { BROKEN_OPERATOR_RULES } from '../sim/replica-rules/operator-rules.js'
import { BROKEN_RULES } from '../sim/replica-rules/rules.js'
import { BROKEN_VIEW_RULES } from '../sim/replica-rules/view-rules.js'
import { askMutant } from '../support/mutants/mutant.js'
import { mutate } from '../support/mutants/mutate.js'
import type { ReplicaMutantAnswer } from '../support/replication/replica-mutant-worker.js'

const WORKER = fileURLToPath(new URL('../support/replication/replica-mutant-worker.js', import.meta.url))

/** Far longer than the slowest rule needs on a slow machine. */
const CPU_LIMIT_MS = 300_000

describe('the checks detect a mutant in which', { concurrency: 2 }, () => {
  for (const { words, shown, deliveries, isScript, firstSeed, change } of [
    ...BROKEN_RULES,
    ...BROKEN_VIEW_RULES,
    ...BROKEN_OPERATOR_RULES,
    ...BROKEN_MEMBERSHIP_RULES,
  ]) {
    it(words, async () => {
      const mutation = mutate(change)
      const { fault } = await askMutant<ReplicaMutantAnswer>(
        WORKER,
        { mutation, shown, deliveries, isScript, firstSeed },
        CPU_LIMIT_MS,
      )
      assert.notEqual(fault, undefined, `nothing is wrong in: ${shown}`)
    })
  }
})
