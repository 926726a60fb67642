// Measures the reach of the search. A run on the shipped code notes which faults lead to each input of `step`. A mutant
// is then searched only under the faults that reach an input on which it differs, those that have found others first.

import * as shipped from './code.js'
import { type Step, viewsOf, withoutEvidence } from './component-states.js'
import { explore, faultsOf, initialWorld, pathTo, play, type Scenario, type Visit } from './explore.js'
import type { Code } from './manager-states.js'
import type { Mutant } from './mutations.js'
import { Setup, Turn } from './world.js'

/** Why the search has not found a mutant. */
export type Survival =
  /** It has the same result for every input that the search has reached. */
  'same results' | 'only text' | 'no violation'

export type Fate = { readonly violation: string } | { readonly survival: Survival }

interface Witness {
  readonly scenario: Scenario
  kills: number
}

interface Input {
  readonly step: Pick<Step, 'from' | 'event' | 'policy'>
  readonly result: string
  readonly witnesses: Set<Witness>
  readonly histories: History[]
}

type History = readonly [Scenario, Visit]

/** Bounds the time for a mutant that survives. Whole sequences are searched beyond this number. */
const WITNESSES_MAX = 30

/** Most mutants fail at their first wrong transition, so the histories that lead there are played before any search. */
function replayAll(code: Code, histories: readonly History[]): string | undefined {
  const setups = new Map<string, Setup>()
  for (const [scenario, visit] of histories) {
    const key = `${scenario.service} ${scenario.fencing} ${scenario.level}`
    const setup = setups.get(key) ?? setups.set(key, new Setup(code, scenario)).get(key)!
    let world = initialWorld(setup)
    for (const { move, node } of pathTo(visit)) {
      const turn = move!.when(new Turn(setup, world, node)) ? play(setup, world, move!, node) : undefined
      if (turn === undefined || turn.isExcluded) break
      if (turn.violation !== undefined) return turn.violation
      world = turn
    }
  }
  return undefined
}

function resultOf(code: Code, { from, event, policy }: Input['step']): string {
  try {
    const { state, effect } = code.step(from, event, policy)
    return JSON.stringify([state, effect, viewsOf(code, state)])
  } catch {
    return 'exception'
  }
}

export function firstViolation(code: Code, scenario: Scenario): string | undefined {
  return orException(() => [...explore(code, scenario, { stopsAtFinding: true }).findings.keys()][0])
}

function orException(search: () => string | undefined): string | undefined {
  try {
    return search()
  } catch (error) {
    return `exception: ${(error as Error).message}`
  }
}

export class MutantSearch {
  readonly #sequences = new Set<string>()
  readonly #inputs = new Map<string, Input>()
  readonly #witnesses = new Map<string, Witness>()

  /** Throws if the shipped code fails in one of the scenarios. */
  constructor(scenarios: readonly Scenario[]) {
    for (const scenario of scenarios) this.#record(scenario)
  }

  #record(scenario: Scenario): void {
    const seen = new Set<Step>()
    // A wrong transition may show only after further faults, so a narrow scenario is kept whole.
    const isNarrow = scenario.faults.every(names => names.length === 1)
    if (isNarrow) this.#sequences.add(JSON.stringify(scenario))
    const { findings } = explore(shipped, scenario, {
      onStep: (step, visit) => {
        if (seen.has(step)) return
        seen.add(step)
        this.#note(step, { ...scenario, faults: faultsOf(visit).map(name => [name]) }).histories.push([scenario, visit])
        if (isNarrow) this.#note(step, scenario)
      },
    })
    for (const violation of findings.keys())
      throw new Error(`the shipped code fails for ${scenario.service}/${scenario.fencing}: ${violation}`)
  }

  #note({ from, event, policy }: Step, scenario: Scenario): Input {
    const step = { from, event, policy }
    const [inputKey, witnessKey] = [JSON.stringify(step), JSON.stringify(scenario)]
    if (!this.#inputs.has(inputKey))
      this.#inputs.set(inputKey, { step, result: resultOf(shipped, step), witnesses: new Set(), histories: [] })
    if (!this.#witnesses.has(witnessKey)) this.#witnesses.set(witnessKey, { scenario, kills: 0 })
    this.#inputs.get(inputKey)!.witnesses.add(this.#witnesses.get(witnessKey)!)
    return this.#inputs.get(inputKey)!
  }

  fateOf(mutant: Mutant): Fate {
    const code = mutant.load()
    const differing: Input[] = []
    let survival: Survival = 'same results'
    for (const input of this.#inputs.values()) {
      const result = resultOf(code, input.step)
      if (result === input.result) continue
      if (survival !== 'no violation')
        survival = withoutEvidence(result) === withoutEvidence(input.result) ? 'only text' : 'no violation'
      differing.push(input)
    }
    const witnesses = new Set(differing.flatMap(input => [...input.witnesses]))
    const direct = orException(() =>
      replayAll(
        code,
        differing.flatMap(({ histories }) => histories),
      ),
    )
    if (direct !== undefined) return { violation: direct }
    const ordered = [...witnesses].sort(
      (a, b) => b.kills - a.kills || a.scenario.faults.length - b.scenario.faults.length,
    )
    for (const witness of ordered.filter(
      ({ scenario }, index) => index < WITNESSES_MAX || this.#sequences.has(JSON.stringify(scenario)),
    )) {
      const violation = firstViolation(code, witness.scenario)
      if (violation === undefined) continue
      witness.kills++
      return { violation }
    }
    return { survival }
  }
}
