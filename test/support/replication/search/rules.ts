// Measures the reach of the search: it disables each rule of election and commit in turn, and looks for a violation
// without the history that is written for that rule.

import { BROKEN_JOINING_RULES } from '../../../sim/replica-rules/joining-rules.js'
import { BROKEN_OPERATOR_RULES } from '../../../sim/replica-rules/operator-rules.js'
import { BROKEN_RULES } from '../../../sim/replica-rules/rules.js'
import { BROKEN_VIEW_RULES } from '../../../sim/replica-rules/view-rules.js'
import { mutate } from '../../mutants/mutate.js'
import { loadCode, type ReplicaCode } from './code.js'
import { MODES } from './modes.js'
import { cpuSeconds, searchSeeds } from './plan.js'

const SEEDS_AT_A_TIME = 10

function firstFinding(code: ReplicaCode, seconds: number): string | undefined {
  const deadline = cpuSeconds() + seconds
  for (let seed = 1; cpuSeconds() < deadline; seed += SEEDS_AT_A_TIME) {
    for (const [name, mode] of Object.entries(MODES)) {
      const found = searchSeeds(mode, [code], seed, SEEDS_AT_A_TIME)
      if (found !== undefined) return `${name} ${found.history}: ${found.text.split(':')[0]}`
    }
  }
  return undefined
}

/** Returns false if a name is not that of a rule. */
export async function searchMutants(names: readonly string[], seconds: number): Promise<boolean> {
  const all = [...BROKEN_JOINING_RULES, ...BROKEN_RULES, ...BROKEN_VIEW_RULES, ...BROKEN_OPERATOR_RULES].map(
    ({ change }) => change,
  )
  if (!names.every(name => all.some(([edit]) => edit!.rule === name))) return false
  const chosen = all.filter(([edit]) => names.length === 0 || names.includes(edit!.rule))
  const missed: string[] = []
  for (const change of chosen) {
    const { rule } = change[0]!
    const finding = firstFinding(await loadCode(undefined, mutate(change)), seconds)
    console.log(`${rule}: ${finding ?? 'not found'}`)
    if (finding === undefined) missed.push(rule)
  }
  console.log(`found ${chosen.length - missed.length} of ${chosen.length}; beyond the search: ${missed.join(', ')}`)
  return true
}
