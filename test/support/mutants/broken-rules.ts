// Random histories find every rule that is broken on purpose. In: the kind of histories; changes of the code, each with
// what goes wrong then. Out: a test for each.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import type { HistoryMutantAnswer, HistoryMutantTask } from './history-mutant-worker.js'
import { askMutant } from './mutant.js'
import type { Replacement } from './mutant-hooks.js'

export interface BrokenRule extends Replacement {
  readonly words: string
  readonly fault: RegExp
}

const WORKER = fileURLToPath(new URL('./history-mutant-worker.js', import.meta.url))
/** Much more than the slowest needs on a busy machine. */
const TIMEOUT_MS = 300_000
/** Most are found by the first ones, and one by the hundredth. */
const SEEDS = 500

export function testBrokenRules(histories: HistoryMutantTask['histories'], rules: readonly BrokenRule[]): void {
  describe('it shows when', { concurrency: 2 }, () => {
    for (const { words, fault: expected, ...mutation } of rules) {
      it(words, async () => {
        const task: HistoryMutantTask = { histories, mutation, seeds: SEEDS }
        const { fault } = await askMutant<HistoryMutantAnswer>(WORKER, task, TIMEOUT_MS)
        assert.match(fault ?? 'nothing', expected)
      })
    }
  })
}
