// Each rule of the replicas that acknowledge on commit is needed: without it, a history fails.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { ANY_REPLICA_OPENS, ANY_WINNER_OPENS } from '../sim/replica-rules/joining-rules.js'
import { BROKEN_MEMBERSHIP_RULES } from '../sim/replica-rules/membership-rules.js'
import { BROKEN_OPERATOR_RULES } from '../sim/replica-rules/operator-rules.js'
import { BROKEN_RULES } from '../sim/replica-rules/rules.js'
import { BROKEN_VIEW_RULES } from '../sim/replica-rules/view-rules.js'
import type { Change } from '../support/mutants/edits.js'
import { askMutant } from '../support/mutants/mutant.js'
import { mutate } from '../support/mutants/mutate.js'
import type { ReplicaMutantAnswer } from '../support/replication/replica-mutant-worker.js'

const WORKER = fileURLToPath(new URL('../support/replication/replica-mutant-worker.js', import.meta.url))

/** Far longer than the slowest rule needs on a slow machine. */
const CPU_LIMIT_MS = 300_000

describe('the replication tests detect an injected bug in which', { concurrency: 2 }, () => {
  for (const { words, shown, deliveries, isScript, firstSeed, change } of [
    ...BROKEN_RULES,
    ...BROKEN_VIEW_RULES,
    ...BROKEN_OPERATOR_RULES,
    ...BROKEN_MEMBERSHIP_RULES,
  ]) {
    it(words, async () => {
      const ask = (edits: Change, seeds: { firstSeed?: number | undefined; timings?: number }) =>
        askMutant<ReplicaMutantAnswer>(
          WORKER,
          { mutation: mutate(edits), shown, deliveries, isScript, ...seeds },
          CPU_LIMIT_MS,
        )
      const { fault, seed } = await ask(change, { firstSeed })
      assert.notEqual(fault, undefined, `nothing is wrong in: ${shown}`)
      // If the history needs the behaviour of older releases, that alone must not be the cause.
      const older = change.filter(edit => [...ANY_REPLICA_OPENS, ...ANY_WINNER_OPENS].includes(edit))
      if (older.length > 0) assert.equal((await ask(older, { firstSeed: seed, timings: 1 })).fault, undefined)
    })
  }
})
