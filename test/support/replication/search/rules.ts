// Measures the reach of the search: it disables each rule of election and commit in turn, and looks for a violation
// without the history that is written for that rule. It is given only the mode in which the rule applies.

import { BROKEN_JOINING_RULES } from '../../../sim/replica-rules/joining-rules.js'
import { BROKEN_LEADER_RULES } from '../../../sim/replica-rules/leader-rules.js'
import { BROKEN_OPERATOR_RULES } from '../../../sim/replica-rules/operator-rules.js'
import { BROKEN_RULES } from '../../../sim/replica-rules/rules.js'
import { BROKEN_VIEW_RULES } from '../../../sim/replica-rules/view-rules.js'
import { type Change, skip } from '../../mutants/edits.js'
import { mutate } from '../../mutants/mutate.js'
import { loadCode, type ReplicaCode } from './code.js'
import { MODES } from './modes.js'
import { cpuSeconds, type Finding, searchBounds, searchRandomly } from './plan.js'
import { REACHED_RULES, type Reach } from './reach.js'

export const MUTATIONS: readonly Change[] = [
  ...[...BROKEN_JOINING_RULES, ...BROKEN_RULES, ...BROKEN_VIEW_RULES, ...BROKEN_OPERATOR_RULES].map(
    each => each.change,
  ),
  ...BROKEN_LEADER_RULES.map(([, , change]) => change),
  skip('overflow-forgets'),
  skip('recovery-waits-for-busy-replica'),
]

/** A mutation with several edits first disables the rules that would hide its own. */
export const ruleOf = (change: Change) => change.at(-1)!.rule

function find(code: ReplicaCode, [name, faults, start, bounds]: Reach, seconds: number): Finding | undefined {
  const mode = { ...MODES[name]!, faults }
  const deadline = cpuSeconds() + seconds
  return start === undefined
    ? searchRandomly(mode, [code], deadline)
    : searchBounds(mode, [code], start, bounds!, deadline)
}

/** Returns true if the search finds all mutants of these rules. */
export async function searchMutants(rules: readonly string[], seconds: number): Promise<boolean> {
  const chosen = MUTATIONS.filter(change => rules.includes(ruleOf(change)))
  let found = 0
  for (const change of chosen) {
    const rule = ruleOf(change)
    const reach = REACHED_RULES[rule]!
    const finding = find(await loadCode(undefined, mutate(change)), reach, seconds)
    console.log(
      `${rule}: ${finding ? `${finding.text.split(':')[0]} in ${reach[0]} '${finding.history}'` : 'NOT FOUND'}`,
    )
    if (finding !== undefined) found++
  }
  console.log(`found ${found} of ${chosen.length} mutants`)
  return found === chosen.length
}
