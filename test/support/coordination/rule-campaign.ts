// Breaks the rules of timed-rules.ts one at a time. A history must find the expected fault in the mutant, and none in
// the unchanged code. In: names of switch points, or none for all. Out: a line for each mutation, and an exit status.

import { fileURLToPath } from 'node:url'
import type { BrokenRule } from '../mutants/broken-rules.js'
import type { HistoryMutantAnswer, HistoryMutantTask } from '../mutants/history-mutant-worker.js'
import { askMutant } from '../mutants/mutant.js'
import { mutate } from '../mutants/mutate.js'
import { SharingHistory } from './sharing-history.js'
import { TIMED_RULES } from './timed-rules.js'

const WORKER = fileURLToPath(new URL('../mutants/history-mutant-worker.js', import.meta.url))
const SEEDS = Number(process.env.SEEDS ?? 2000)
const TIMEOUT_MS = 1_800_000

async function verdictOf({ change, focus, fault: expected }: BrokenRule): Promise<readonly [string, string]> {
  const task: HistoryMutantTask = { histories: 'sharing', mutation: mutate(change), seeds: SEEDS, focus }
  const { fault, seed } = await askMutant<HistoryMutantAnswer>(WORKER, task, TIMEOUT_MS)
  if (fault === undefined) return ['MISSED', `${SEEDS} histories`]
  await new SharingHistory(seed!, undefined, focus).run().catch((error: Error) => {
    throw new Error(`seed ${seed} fails without the mutation: ${error.message}`)
  })
  return [expected.test(fault) ? 'caught' : 'OTHER FAULT', fault.split('\n')[0]!]
}

const names = process.argv.slice(2)
const unknown = names.find(name => !TIMED_RULES.some(({ change }) => change[0]!.rule === name))
if (unknown !== undefined) throw new Error(`no mutation in timed-rules.ts starts with the rule '${unknown}'`)
const chosen = TIMED_RULES.filter(({ change }) => names.length === 0 || names.includes(change[0]!.rule))
let caught = 0
for (const rule of chosen) {
  const [verdict, detail] = await verdictOf(rule).catch(({ message }: Error) => ['BROKEN', message])
  if (verdict === 'caught') caught++
  console.log(`${verdict}  ${rule.change[0]!.rule}: ${rule.words} (${detail})`)
}
console.log(`${caught} of ${chosen.length} mutations were caught`)
process.exitCode = caught === chosen.length ? 0 : 1
