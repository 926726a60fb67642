// Defines one test per broken rule: random histories must find the expected fault in the mutant.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import type { Change } from './edits.js'
import type { HistoryMutantAnswer, HistoryMutantTask } from './history-mutant-worker.js'
import { askMutant } from './mutant.js'
import type { MutatedModule } from './mutant-hooks.js'
import { mutate } from './mutate.js'

export interface BrokenRule {
  readonly words: string
  readonly change: Change
  readonly fault: RegExp
}

/** A rule without a switch point: replaces compiled text of a file below src/. */
export interface TextRule extends Omit<BrokenRule, 'change'> {
  readonly file: string
  readonly original: string
  readonly replacement: string
}

function replaceText({ file, original, replacement }: TextRule): MutatedModule {
  const url = new URL(`../../../src/${file}.js`, import.meta.url)
  const pattern = original.replaceAll(/[.*+?^${}()|[\]\\]/g, '\\$&').replaceAll(/\s+/g, '\\s+')
  const parts = readFileSync(url, 'utf8').split(new RegExp(pattern))
  assert.equal(parts.length, 2, `${file} must have this once: ${original}`)
  return { url: url.href, source: parts.join(replacement) }
}

const WORKER = fileURLToPath(new URL('./history-mutant-worker.js', import.meta.url))
/** Much more than the slowest needs on a busy machine. */
const TIMEOUT_MS = 300_000
/** Most are found by the first ones, and one by the hundredth. */
const SEEDS = 500

export function testBrokenRules(
  histories: HistoryMutantTask['histories'],
  rules: readonly (BrokenRule | TextRule)[],
): void {
  describe('it shows when', { concurrency: 2 }, () => {
    for (const rule of rules) {
      it(rule.words, async () => {
        const mutation = 'change' in rule ? mutate(rule.change) : replaceText(rule)
        const task: HistoryMutantTask = { histories, mutation, seeds: SEEDS }
        const { fault } = await askMutant<HistoryMutantAnswer>(WORKER, task, TIMEOUT_MS)
        assert.match(fault ?? 'nothing', rule.fault)
      })
    }
  })
}
