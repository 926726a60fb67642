// Brings the voters of a state in line with the configuration, one change at a time. In: the configured list, and the
// replica's core after each event. Out: calls of `changeVoters`. Only the lowest holder of the state does this, using
// its node's configuration, so that two configurations never compete. It does not know where the list comes from or how
// changes are committed.

import type { ChangingList, NodeLists } from '../../connection/core/nodelist/configured-nodes.js'
import type { ConsensusCore } from '../consensus/core.js'
import { keepsState, type ReplicaId } from '../consensus/replica-id.js'
import { compareTerms, type Term } from '../consensus/term.js'

export class ConfiguredVoters {
  readonly #core: ConsensusCore
  readonly #wanted: () => NodeLists | undefined
  readonly #isConfirmed: ChangingList['confirmsVoters']
  /** The inputs of the last review that found nothing to do. Reviews are skipped until one of them changes. */
  #done: {
    readonly wanted: readonly number[]
    readonly voters: readonly number[]
    readonly holders: readonly ReplicaId[]
  } = { wanted: [], voters: [], holders: [] }
  /** The last proposal: its term, and the index of the list that it was to replace. */
  #proposed: { readonly term: Term; readonly votersAt: number } | undefined

  /** `wanted` must return the same list object until it changes, and undefined or an empty list while it is unknown. */
  constructor(
    core: ConsensusCore,
    wanted: () => NodeLists | undefined,
    isConfirmed: ChangingList['confirmsVoters'] = () => true,
  ) {
    this.#core = core
    this.#wanted = wanted
    this.#isConfirmed = isConfirmed
  }

  /** Call this after each event of the core, and periodically, because the configuration may have changed. */
  review(): void {
    const core = this.#core
    const { log } = core.kernel
    const { voters, votersAt, point } = log
    const { holders } = core.group
    const lists = this.#wanted()
    const wanted = lists?.voters ?? []
    const done = this.#done
    if (wanted.length === 0 || (done.wanted === wanted && done.voters === voters && done.holders === holders)) return
    if (!core.follows || core.blockingReason !== undefined || log.votersMayChange || !log.isOpenCommitted) return
    const last = this.#proposed
    if (last?.votersAt === votersAt && compareTerms(last.term, point.term) === 0) return

    if (core.group.speaks(core.options.self)) {
      const missing = core.group.withoutHolder([...voters, ...wanted])
      // A partial node list does not prove that a voter was removed from the configuration, so keep all current voters.
      const target = lists?.isPartial ? [...new Set([...voters, ...wanted])] : wanted
      const sick = wanted.filter(node => !voters.includes(node) && core.group.sickDisks.has(node))
      for (const next of stepsTowards(target, voters, [...missing, ...sick])) {
        // rule: voters-follow-confirmed-list
        if (!this.#isConfirmed(wanted, holders.filter(keepsState))) return
        const answer = core.changeVoters(next)
        if (answer === 'proposed') this.#proposed = { term: point.term, votersAt }
        if (answer === 'proposed' || answer === 'not now') return
      }
      if (sick.length > 0) return
    }
    this.#done = { wanted, voters, holders }
  }
}

/**
 * Returns the voter lists that are one step closer to the wanted one, best first. Only nodes that hold the state are
 * added. A voter that is present stays until another replaces it, so that fault tolerance never drops.
 */
export function stepsTowards(
  wanted: readonly number[],
  voters: readonly number[],
  missing: readonly number[],
): readonly (readonly number[])[] {
  // Only a primary component gives a node two votes.
  const second = voters.findIndex((node, i) => voters.indexOf(node) < i)
  const isThere = (node: number) => !missing.includes(node)
  const added = wanted.filter(node => !voters.includes(node) && isThere(node))
  const surplus = voters.filter(node => !wanted.includes(node))
  const gone = surplus.filter(node => !isThere(node))
  const present = voters.length > wanted.length ? surplus.filter(isThere) : []
  return [
    ...added.map(node => [...voters, node].sort((a, b) => a - b)),
    ...[...gone, ...present].map(node => voters.toSpliced(voters.indexOf(node), 1)),
    ...(second < 0 ? [] : [voters.toSpliced(second, 1)]),
  ]
}
