// A worker process that runs scenarios on a mutant of the engine. It receives one mutation (or none) and the scenarios,
// and reports each run's violations. Each mutant has its own process, because modules are loaded once and a hung mutant
// must be killable.

import type { Violation } from '../../../src/sim/checker/model.js'
import type { Scenario } from '../../../src/sim/scenario.js'
import { installMutation, type MutatedModule } from './mutant-hooks.js'

export interface MutantTask {
  readonly mutation?: MutatedModule
  readonly scenarios: readonly Scenario[]
  /** Stop once this property has been violated in `seeds` runs. */
  readonly until?: { readonly property: string; readonly seeds: number }
}

export interface MutantFinding {
  readonly seed: number
  /** All violations caused by the event at which the run stopped. */
  readonly violations: readonly Violation[]
}

async function run({ mutation, scenarios, until }: MutantTask): Promise<MutantFinding[]> {
  if (mutation !== undefined) installMutation(mutation)
  const { runScenario } = await import('../../../src/sim/run.js')
  const findings: MutantFinding[] = []
  let found = 0
  for (const scenario of scenarios) {
    const { seed, violations } = runScenario(scenario)
    findings.push({ seed, violations })
    if (until === undefined || !violations.some(({ property }) => property === until.property)) continue
    if (++found === until.seeds) break
  }
  return findings
}

process.once('message', async (task: MutantTask) => {
  try {
    process.send?.({ findings: await run(task) })
  } catch (error) {
    process.send?.({ error: error instanceof Error ? error.message : String(error) })
  }
  process.disconnect()
})
