// `npm run campaign amf-search`: searches the states of the manager and three agents, or measures the reach of that
// search.

import { parseArgs } from 'node:util'
import * as shipped from './code.js'
import { explore, historyText, type Scenario } from './explore.js'
import { firstViolation, MutantSearch } from './mutants.js'
import { loadWithChange, stateMutants } from './mutations.js'
import { MUTANT_SCENARIOS, nameOf, PARTS, scenariosOf } from './plan.js'
import { SEARCH_RULES } from './rules.js'

const DEFAULT_PARTS = ['singles', 'sequences', 'pairs']
const USAGE = `usage: npm run campaign amf-search -- [PART | SCENARIO]...
       npm run campaign amf-search -- --mutants [TEXT...]

  PART       ${Object.keys(PARTS).join(', ')}; by default ${DEFAULT_PARTS.join(', ')}
  SCENARIO   SERVICE/FENCING/FAULT,FAULT..., such as 'redis|nginx/none/restart by hand@n1,any'.
             FENCING@8 selects a cluster of 0.5.0 at feature level 8.
             With /safety at its end, it also has the faults that need an operator
  --mutants  search the mutants whose names contain a TEXT, by default all; fail if one survives`

function orUsage<Value>(read: () => Value): Value {
  try {
    return read()
  } catch (error) {
    console.error(`amf-search: ${(error as Error).message}\n${USAGE}`)
    process.exit(2)
  }
}

function searchPart(name: string, scenarios: readonly Scenario[]): void {
  let total = 0
  const allResets: Record<string, number> = {}
  for (const scenario of scenarios) {
    const { states, resets, findings } = explore(shipped, scenario)
    total += states
    for (const [role, count] of Object.entries(resets)) allResets[role] = (allResets[role] ?? 0) + count
    console.log(`${nameOf(scenario)}: ${states} states`)
    for (const [violation, visit] of findings) {
      console.log(`VIOLATION of ${violation}\n${historyText(shipped, scenario, visit)}`)
      process.exitCode = 1
    }
  }
  console.log(`total of ${name}: ${scenarios.length} scenarios, ${total} states, resets ${JSON.stringify(allResets)}`)
}

async function searchMutants(texts: readonly string[]): Promise<void> {
  const isChosen = (name: string): boolean => texts.length === 0 || texts.some(text => name.includes(text))
  const counts = { found: 0, survivors: 0 }
  const report = (name: string, violation: string | undefined, survival = 'no violation'): void => {
    counts[violation ? 'found' : 'survivors']++
    console.log(violation ? `found ${name}\n  ${violation}` : `SURVIVES ${name}\n  ${survival}`)
  }
  for (const { change, scenario } of SEARCH_RULES.filter(each => isChosen(each.change[0]!.rule)))
    report(change[0]!.rule, firstViolation(await loadWithChange(change), scenariosOf(scenario)[0]!))
  const search = new MutantSearch(MUTANT_SCENARIOS.flatMap(scenariosOf))
  for (const mutant of (await stateMutants()).filter(({ name }) => isChosen(name))) {
    const fate = search.fateOf(mutant)
    if ('violation' in fate) report(mutant.name, fate.violation)
    else report(mutant.name, undefined, fate.survival)
  }
  console.log(`mutants: ${counts.found} found, ${counts.survivors} survivors`)
  if (counts.survivors > 0 || counts.found === 0) process.exitCode = 1
}

const flag = { type: 'boolean' } as const
const { values, positionals } = orUsage(() =>
  parseArgs({ options: { mutants: flag, help: flag }, allowPositionals: true }),
)

if (values.help) console.log(USAGE)
else {
  if (values.mutants) await searchMutants(positionals)
  else {
    const names = positionals.length > 0 ? positionals : DEFAULT_PARTS
    const textsOf = (name: string): readonly string[] =>
      Object.hasOwn(PARTS, name) ? PARTS[name as keyof typeof PARTS] : [name]
    const parts = orUsage(() => names.map(name => textsOf(name).flatMap(scenariosOf)))
    for (const [index, name] of names.entries()) searchPart(name, parts[index]!)
  }
  console.log(`${Math.round(process.cpuUsage().user / 1e6)} CPU s`)
}
