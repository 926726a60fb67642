// Shrinks a failing scenario. It tries the proposals of simplify.ts and keeps those that still fail, until none is left
// or time runs out. Input: a failing scenario and a failure predicate. Output: the smallest failing scenario found,
// which is deterministic unless time ran out. Must not depend on how scenarios are run.

import type { Scenario } from './scenario.js'
import { PASSES } from './simplify.js'

export interface ShrinkOptions {
  /** Called before every attempt. Returning true stops the search. */
  readonly outOfTime?: () => boolean
  /**
   * The number of other seeds to try when a structural proposal (fewer faults, fewer hosts) no longer fails. Such a
   * change alters all random choices of the run.
   */
  readonly otherSeeds?: number
  /** Called whenever a smaller failing scenario is found. */
  readonly found?: (scenario: Scenario, by: string, tries: number) => void
}

export interface ShrinkResult {
  readonly scenario: Scenario
  /** The number of calls to the predicate. */
  readonly tries: number
  /** False when time ran out. */
  readonly complete: boolean
}

/** Shrinks `scenario`, which is assumed to fail. `stillFails` must be a pure function. */
export function shrink(
  scenario: Scenario,
  stillFails: (scenario: Scenario) => boolean,
  options: ShrinkOptions = {},
): ShrinkResult {
  const { outOfTime = () => false, otherSeeds = 0, found } = options
  // Never try a scenario twice: a rejected one would be rejected again, and a kept one is no improvement.
  const seen = new Set<string>([JSON.stringify(scenario)])
  let smallest = scenario
  let tries = 0
  let expired = false

  const fails = (proposal: Scenario): boolean => {
    const key = JSON.stringify(proposal)
    if (seen.has(key)) return false
    expired ||= outOfTime()
    if (expired) return false
    seen.add(key)
    tries++
    return stillFails(proposal)
  }
  const attempt = (proposal: Scenario, seeds: number): Scenario | undefined => {
    if (fails(proposal)) return proposal
    for (let i = 1; i <= seeds; i++) {
      const other = { ...proposal, seed: scenario.seed + i }
      if (fails(other)) return other
    }
    return undefined
  }

  for (;;) {
    const before = smallest
    for (const { name, steps, structural } of PASSES) {
      const proposals = steps(smallest)
      let next = proposals.next()
      while (next.done !== true && !expired) {
        const kept = attempt(next.value, structural === true ? otherSeeds : 0)
        if (kept !== undefined) {
          smallest = kept
          found?.(kept, name, tries)
        }
        next = proposals.next(kept)
      }
      if (expired) return { scenario: smallest, tries, complete: false }
    }
    if (smallest === before) return { scenario: smallest, tries, complete: true }
  }
}
