// Defines one test per broken rule: random histories must find the expected fault in the mutant.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import type { Focus } from '../coordination/history/setup.js'
import type { Change } from './edits.js'
import type { HistoryMutantAnswer, HistoryMutantTask } from './history-mutant-worker.js'
import { askMutant } from './mutant.js'
import { mutate } from './mutate.js'

export interface BrokenRule {
  readonly words: string
  readonly change: Change
  readonly fault: RegExp
  /** Restricts which histories of the coordination services are searched. */
  readonly focus?: Focus
  /** The seed that found the fault, as the test prints it. It only saves time: all other seeds are tried after it. */
  readonly firstSeed?: number
}

const WORKER = fileURLToPath(new URL('./history-mutant-worker.js', import.meta.url))
/** Far longer than the slowest rule needs on a slow machine. */
const CPU_LIMIT_MS = 300_000
/** Most mutants are caught by the first few seeds; one needs about a hundred. */
const SEEDS = 500

export function testBrokenRules(histories: HistoryMutantTask['histories'], rules: readonly BrokenRule[]): void {
  describe('random test histories detect an injected bug in which', { concurrency: 2 }, () => {
    for (const { words, change, fault: expected, focus, firstSeed } of rules) {
      it(words, async t => {
        const task: HistoryMutantTask = { histories, mutation: mutate(change), seeds: SEEDS, focus, firstSeed }
        const { fault, seed } = await askMutant<HistoryMutantAnswer>(
          WORKER,
          { ...task, expected: expected.source },
          CPU_LIMIT_MS,
        )
        assert.match(fault ?? 'nothing', expected)
        t.diagnostic(`seed ${seed}`)
      })
    }
  })
}
