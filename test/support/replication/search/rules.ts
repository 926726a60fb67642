// Measures the reach of the search: it disables each rule of election and commit in turn, and looks for a violation
// without the history that is written for that rule. It is given a mode, and bounds or a first seed (reach.ts), but no
// schedule.

import { BROKEN_JOINING_RULES } from '../../../sim/replica-rules/joining-rules.js'
import { BROKEN_LEADER_RULES } from '../../../sim/replica-rules/leader-rules.js'
import { BROKEN_OPERATOR_RULES } from '../../../sim/replica-rules/operator-rules.js'
import { BROKEN_RULES } from '../../../sim/replica-rules/rules.js'
import { BROKEN_VIEW_RULES } from '../../../sim/replica-rules/view-rules.js'
import { type Change, skip } from '../../mutants/edits.js'
import { mutate } from '../../mutants/mutate.js'
import { WHOLE_NODE_RULES } from '../../whole-nodes/rules.js'
import { loadCode, type ReplicaCode } from './code.js'
import { cpuSeconds, replayHistory, searchBounds, searchRandomly } from './plan.js'
import { REACHED_RULES, type Reach } from './reach.js'
import { ALL_MODES } from './scenarios/modes.js'

const MUTATIONS: readonly Change[] = [
  ...[...BROKEN_JOINING_RULES, ...BROKEN_RULES, ...BROKEN_VIEW_RULES, ...BROKEN_OPERATOR_RULES].map(
    each => each.change,
  ),
  ...BROKEN_LEADER_RULES.map(([, , change]) => change),
  skip('overflow-forgets'),
  skip('recovery-waits-for-busy-replica'),
]

/** Some mutations first disable the rule for openings, which would hide their own. */
const ruleOf = (change: Change) => (change.find(({ rule }) => !rule.endsWith('needs-whole-view')) ?? change[0]!).rule

/** Counts the rules that the search catches, and those that only the campaign of whole nodes does. */
export function describeReach(): string {
  const all = [...new Set(MUTATIONS.map(ruleOf))]
  const beyond = all.filter(rule => !Object.hasOwn(REACHED_RULES, rule))
  const byWholeNodes = beyond.filter(rule => WHOLE_NODE_RULES.some(({ change }) => ruleOf(change) === rule))
  const unreached = beyond.filter(rule => !byWholeNodes.includes(rule))
  return [
    `only scripted histories and the simulator check: ${unreached.join(', ')}`,
    `only the campaign of whole nodes catches: ${byWholeNodes.join(', ') || 'none'}`,
    `${all.length - unreached.length} of ${all.length} rules are caught without a script: ${all.length - beyond.length} by the search, and ${byWholeNodes.length} more by whole nodes`,
  ].join('\n')
}

/** Returns how the search has found the mutant. The same schedule must pass on the shipped code. */
function find(mutant: ReplicaCode, shipped: ReplicaCode, reach: Reach, seconds: number): string | undefined {
  const [name, from, faults] = reach
  const mode = { ...ALL_MODES[name]!, faults }
  const deadline = cpuSeconds() + seconds
  const finding =
    typeof from === 'number'
      ? searchRandomly(mode, [mutant], deadline, undefined, from)
      : searchBounds(mode, [mutant], ...from, deadline)
  if (finding === undefined) return undefined
  const where = `${name} '${finding.history}'`
  const control = replayHistory(mode, [shipped], finding.history)
  if (control !== undefined) throw new Error(`the shipped code fails in ${where} with the faults ${faults}: ${control}`)
  return `${finding.text.split(':')[0]} in ${where}`
}

/** Returns true if the search finds the mutant of each rule. */
export async function searchMutants(
  rules: readonly string[],
  seconds: number,
  report: (line: string) => void,
): Promise<boolean> {
  const shipped = await loadCode()
  const chosen = rules.map(rule => MUTATIONS.find(change => ruleOf(change) === rule)!)
  let found = 0
  for (const change of chosen) {
    const rule = ruleOf(change)
    const finding = find(await loadCode(undefined, mutate(change)), shipped, REACHED_RULES[rule]!, seconds)
    report(`${rule}: ${finding ?? 'NOT FOUND'}`)
    if (finding !== undefined) found++
  }
  report(`found ${found} of ${chosen.length} mutants`)
  return found === chosen.length
}
