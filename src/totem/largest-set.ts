// The largest set of nodes that all reach each other: a maximum clique. In: nodes in the order of preference, the ways
// that are broken. Out: the set. Equal input gives an equal result on every node.

import type { BrokenWay, Processor } from '../wire/generation.js'

/** The search is exponential at worst. After this many steps the best set so far is taken; it takes a few ms. */
const STEPS_MAX = 5000

/** Among sets of equal size, the one with the nodes that come first in `nodes`. */
export function largestSet(nodes: readonly Processor[], broken: readonly BrokenWay[]): Processor[] {
  const apart = new Map<Processor, Set<Processor>>()
  for (const { from, to } of broken) {
    apart.set(from, (apart.get(from) ?? new Set()).add(to))
    apart.set(to, (apart.get(to) ?? new Set()).add(from))
  }
  let best: readonly Processor[] = []
  let steps = 0

  /** `open`: nodes that reach all of `chosen`. */
  const search = (chosen: readonly Processor[], open: readonly Processor[]): void => {
    const [first, ...rest] = open
    if (chosen.length + open.length <= best.length || steps++ > STEPS_MAX) return
    if (first === undefined) {
      best = chosen
      return
    }
    const fitting = rest.filter(other => !apart.get(first)?.has(other))
    search([...chosen, first], fitting)
    // Leaving a node out can only pay if that makes room for two others.
    if (rest.length - fitting.length > 1) search(chosen, rest)
  }

  search(
    [],
    nodes.filter(node => apart.has(node)),
  )
  return nodes.filter(node => !apart.has(node) || best.includes(node))
}
