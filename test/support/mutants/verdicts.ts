// Decides whether a mutation is caught. Its test or history must fail on the mutant, and pass on the unchanged code.

import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import type { BrokenRule } from './broken-rules.js'
import type { NamedTest, TestedMutation } from './durability-rules.js'
import type { HistoryMutantAnswer, HistoryMutantTask } from './history-mutant-worker.js'
import { askMutant } from './mutant.js'
import type { MutatedModule } from './mutant-hooks.js'
import { mutate } from './mutate.js'
import type { CampaignMutation } from './selection.js'

/** Longer than the timeouts of the tests themselves. */
const TEST_TIMEOUT_MS = 300_000
const SEARCH_CPU_LIMIT_MS = 1_800_000
const SEEDS = Number(process.env.SEEDS ?? 2000)
const HOOK = new URL('./mutated-import.js', import.meta.url).href
const FAIL_FAST = fileURLToPath(new URL('./fail-fast.js', import.meta.url))
const HISTORY_WORKER = fileURLToPath(new URL('./history-mutant-worker.js', import.meta.url))
/** These errors only show that the mutant is invalid code. */
const CODE_ERRORS = /\b(TypeError|ReferenceError|SyntaxError)\b/

export interface Verdict {
  readonly result: 'caught' | 'MISSED' | 'OTHER FAULT' | 'BROKEN'
  readonly detail: string
}

function runTest({ file, name }: NamedTest, mutation?: MutatedModule): Promise<Verdict> {
  const pattern = name.replaceAll(/[^\w ]/g, '\\$&')
  const flags = ['--import', HOOK, '--test-reporter=tap', '--test-force-exit', `--test-name-pattern=${pattern}`]
  const env = { ...process.env, NODE_TEST_CONTEXT: undefined, MUTATED_MODULE: JSON.stringify(mutation) }
  const options = { env, timeout: TEST_TIMEOUT_MS, killSignal: 'SIGKILL', maxBuffer: 2 ** 28 } as const
  return new Promise(resolve => {
    execFile(process.execPath, [...flags, FAIL_FAST, file], options, (error, stdout, stderr) => {
      const hasPassed = error === null && /^# pass [1-9]/m.test(stdout)
      resolve(hasPassed ? { result: 'MISSED', detail: 'the test passes' } : firstFailure(pattern, stdout, stderr))
    })
  })
}

function firstFailure(pattern: string, report: string, stderr: string): Verdict {
  const failure = new RegExp(`^ *not ok \\d+ - .*${pattern}.*\\n[^]*?\\n *\\.\\.\\.$`, 'm').exec(report)?.[0]
  if (failure === undefined) return { result: 'BROKEN', detail: `the test has not finished: ${stderr}` }
  if (!failure.includes("'testCodeFailure'") || CODE_ERRORS.test(failure))
    return { result: 'OTHER FAULT', detail: failure }
  return { result: 'caught', detail: /error: (?:\|-\n)?\s*(.*)/.exec(failure)?.[1] ?? '' }
}

const unchanged = new Map<NamedTest, Promise<Verdict>>()

async function verdictOfTest({ change, test }: TestedMutation): Promise<Verdict> {
  if (!unchanged.has(test)) unchanged.set(test, runTest(test))
  const { result, detail } = await unchanged.get(test)!
  if (result !== 'MISSED') throw new Error(`'${test.name}' fails without the mutation: ${detail}`)
  return runTest(test, mutate(change))
}

async function verdictOfHistories({ change, focus, firstSeed, fault: expected }: BrokenRule): Promise<Verdict> {
  const task: HistoryMutantTask = { histories: 'sharing', mutation: mutate(change), seeds: SEEDS, focus, firstSeed }
  const { fault, seed } = await askMutant<HistoryMutantAnswer>(HISTORY_WORKER, task, SEARCH_CPU_LIMIT_MS)
  if (fault === undefined) return { result: 'MISSED', detail: `${SEEDS} histories` }
  const control: HistoryMutantTask = { histories: 'sharing', seeds: 0, focus, firstSeed: seed }
  const { fault: ownFault } = await askMutant<HistoryMutantAnswer>(HISTORY_WORKER, control, SEARCH_CPU_LIMIT_MS)
  if (ownFault !== undefined) throw new Error(`a history fails without the mutation: ${ownFault}`)
  return { result: expected.test(fault) ? 'caught' : 'OTHER FAULT', detail: fault.split('\n')[0]! }
}

export function verdictOf(mutation: CampaignMutation): Promise<Verdict> {
  const verdict = 'test' in mutation ? verdictOfTest(mutation) : verdictOfHistories(mutation)
  return verdict.catch(({ message }: Error) => ({ result: 'BROKEN', detail: message }))
}
