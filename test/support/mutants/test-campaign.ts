// Runs ordinary tests on mutants: each test must pass on the unchanged code, and fail with its mutation. In: names of
// switch points, or none for all. Out: a line for each mutation, and an exit status.

import { spawnSync } from 'node:child_process'
import { CLOCK_MUTATIONS } from './clock-rules.js'
import { DURABILITY_MUTATIONS, type NamedTest, type TestedMutation } from './durability-rules.js'
import { FORWARDING_MUTATIONS } from './forwarding-rules.js'
import { LINK_MUTATIONS } from './link-rules.js'
import type { MutatedModule } from './mutant-hooks.js'
import { mutate } from './mutate.js'
import { REMOVAL_MUTATIONS } from './removal-rules.js'
import { REPEAT_MUTATIONS } from './repeat-rules.js'
import { SICK_NODE_MUTATIONS } from './sick-node-rules.js'

const MUTATIONS = [
  ...DURABILITY_MUTATIONS,
  ...FORWARDING_MUTATIONS,
  ...REPEAT_MUTATIONS,
  ...LINK_MUTATIONS,
  ...CLOCK_MUTATIONS,
  ...SICK_NODE_MUTATIONS,
  ...REMOVAL_MUTATIONS,
]
/** Longer than the timeouts of the tests themselves. */
const TIMEOUT_MS = 300_000
const HOOK = new URL('./mutated-import.js', import.meta.url).href
/** These errors only show that the mutant is invalid code. */
const CODE_ERRORS = /\b(TypeError|ReferenceError|SyntaxError)\b/

interface Outcome {
  readonly result: 'passed' | 'failed' | 'inconclusive'
  readonly detail: string
}

function runTest({ file, name }: NamedTest, mutation?: MutatedModule): Outcome {
  const pattern = name.replaceAll(/[^\w ]/g, '\\$&')
  const { status, stdout, stderr } = spawnSync(
    process.execPath,
    ['--import', HOOK, '--test-reporter=tap', '--test-force-exit', `--test-name-pattern=${pattern}`, file],
    {
      env: { ...process.env, MUTATED_MODULE: JSON.stringify(mutation ?? null) },
      encoding: 'utf8',
      timeout: TIMEOUT_MS,
      killSignal: 'SIGKILL',
      maxBuffer: 2 ** 28,
    },
  )
  if (status === 0 && /^# pass [1-9]/m.test(stdout)) return { result: 'passed', detail: 'the test passes' }
  const failure = new RegExp(`^ *not ok \\d+ - .*${pattern}.*\\n[^]*?\\n *\\.\\.\\.$`, 'm').exec(stdout)?.[0]
  if (failure === undefined) return { result: 'inconclusive', detail: `the test has not finished: ${stderr}` }
  const detail = /error: (?:\|-\n)?\s*(.*)/.exec(failure)?.[1] ?? ''
  const isCaught = failure.includes("'testCodeFailure'") && !CODE_ERRORS.test(failure)
  return { result: isCaught ? 'failed' : 'inconclusive', detail }
}

const unchanged = new Map<NamedTest, Outcome>()

function isCaught({ words, change, test }: TestedMutation): boolean {
  const before = unchanged.get(test) ?? runTest(test)
  unchanged.set(test, before)
  if (before.result !== 'passed') {
    console.log(`BROKEN TEST  ${test.name}: ${before.detail}`)
    return false
  }
  const { result, detail } = runTest(test, mutate(change))
  console.log(`${result === 'failed' ? 'caught' : 'MISSED'}  ${change[0]!.rule}: ${words} (${detail.slice(0, 80)})`)
  return result === 'failed'
}

function mutationsOf(rule: string): readonly TestedMutation[] {
  const found = MUTATIONS.filter(({ change }) => change[0]!.rule === rule)
  if (found.length === 0) throw new Error(`no mutation starts with the rule '${rule}'`)
  return found
}

const rules = process.argv.slice(2)
const chosen = rules.length === 0 ? MUTATIONS : rules.flatMap(mutationsOf)
const caught = chosen.filter(isCaught).length
console.log(`${caught} of ${chosen.length} mutations were caught`)
process.exitCode = caught === chosen.length ? 0 : 1
