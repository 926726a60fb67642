// Finds the best fully connected set of nodes, a maximum-weight clique. In: nodes in order of preference, the broken
// paths and the votes. Out: a quorate set if there is one, or else the set with the most votes, or else the largest.
// The result is deterministic, so every node with the same input chooses the same set.

import { type BrokenWay, PROCESSOR_COUNT_MAX, type Processor } from '../../../base/wire/generation.js'
import type { QuorumRules } from '../types.js'

/** The search is exponential at worst. After this many steps the best set so far is taken; it takes a few ms. */
const STEPS_MAX = 5000
/** The weight of one vote, which outweighs any number of nodes. */
const VOTE_WEIGHT = PROCESSOR_COUNT_MAX + 1

type Conflicts = ReadonlyMap<Processor, ReadonlySet<Processor>>
export type Votes = Pick<QuorumRules, 'votesOf' | 'wouldHaveQuorum' | 'tieBreaker'>

/** Returns the best set. Ties go to the set whose nodes come first in `nodes`. Without `votes`, only size counts. */
export function largestSet(nodes: readonly Processor[], broken: readonly BrokenWay[], votes?: Votes): Processor[] {
  const apart = new Map<Processor, Set<Processor>>()
  for (const { from, to } of broken) {
    apart.set(from, (apart.get(from) ?? new Set()).add(to))
    apart.set(to, (apart.get(to) ?? new Set()).add(from))
  }
  const weights = new Map(nodes.map(node => [node, 1 + VOTE_WEIGHT * (votes?.votesOf(node) ?? 0)]))
  const best = heaviestSet(nodes, apart, weights)
  // A set with more votes is never less quorate. Only the tie-breaker can give quorum to a set without more votes.
  const tieBreaker = votes?.tieBreaker()
  if (votes === undefined || tieBreaker === undefined || votes.wouldHaveQuorum(best)) return best
  const reachable = nodes.filter(node => !apart.get(tieBreaker)?.has(node))
  const withTieBreaker = heaviestSet(reachable, apart, weights)
  return votes.wouldHaveQuorum(withTieBreaker) ? withTieBreaker : best
}

function heaviestSet(
  nodes: readonly Processor[],
  apart: Conflicts,
  weights: ReadonlyMap<Processor, number>,
): Processor[] {
  const weightOf = (set: readonly Processor[]): number => set.reduce((sum, node) => sum + weights.get(node)!, 0)
  let best: readonly Processor[] = []
  let steps = 0

  /** `open` holds the remaining nodes that are connected to every node in `chosen`. */
  const search = (chosen: readonly Processor[], open: readonly Processor[]): void => {
    const [first, ...rest] = open
    if (weightOf(chosen) + weightOf(open) <= weightOf(best) || steps++ > STEPS_MAX) return
    if (first === undefined) {
      best = chosen
      return
    }
    const fitting = rest.filter(other => !apart.get(first)?.has(other))
    search([...chosen, first], fitting)
    // Excluding a node can help only if that admits other nodes with a greater total weight.
    if (weightOf(rest) - weightOf(fitting) > weights.get(first)!) search(chosen, rest)
  }

  search(
    [],
    nodes.filter(node => apart.has(node)),
  )
  return nodes.filter(node => !apart.has(node) || best.includes(node))
}
