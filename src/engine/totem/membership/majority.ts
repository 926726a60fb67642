// Decides whether some nodes can do without the others. Only such nodes remove a slow node or keep a failed one out.
// In: the quorum rules, and the needs of the coordination services. Out: what a set of nodes lacks.

import type { Processor } from '../../../base/wire/generation.js'
import type { RingEnvironment } from '../environment.js'

export type Lack = 'quorum' | 'majority' | 'services'

export class Majority {
  readonly #environment: RingEnvironment
  /**
   * The most nodes seen at once. It stands in for the expected votes where no quorum provider knows them,
   * so that five nodes do not shrink to three and then to two.
   */
  #clusterSize = 0

  constructor(environment: RingEnvironment) {
    this.#environment = environment
  }

  /** Notes the number of members, or of candidates for a ring. */
  noteSize(members: number): void {
    this.#clusterSize = Math.max(members, this.#clusterSize)
  }

  /** Whether the nodes have more than half of the votes. Quorum can be less, as with `two_node` or a tie-breaker. */
  isHeldBy(processors: readonly Processor[]): boolean {
    const rules = this.#environment.quorumRules()
    if (rules?.expectedVotes === undefined) return 2 * processors.length > this.#clusterSize
    return 2 * this.#nodeIds(processors).reduce((sum, id) => sum + rules.votesOf(id), 0) > rules.expectedVotes()
  }

  /** Returns what a ring of these nodes would lack, if anything. */
  lackOf(processors: readonly Processor[]): Lack | undefined {
    const { quorumRules, servicesHaveMajority } = this.#environment
    const rules = quorumRules()
    const nodeIds = this.#nodeIds(processors)
    if (rules !== undefined && !(rules.isQuorate() && rules.wouldHaveQuorum(nodeIds))) return 'quorum'
    if (!this.isHeldBy(processors)) return 'majority'
    return servicesHaveMajority(nodeIds) ? undefined : 'services'
  }

  /** Like `lackOf`, for the early removal of the other nodes, which may still be using their locks. */
  lackForRemoval(processors: readonly Processor[]): Lack | 'leases' | undefined {
    return this.lackOf(processors) ?? (this.#environment.servicesHaveLeases() ? undefined : 'leases')
  }

  #nodeIds(processors: readonly Processor[]): number[] {
    return processors.map(processor => this.#environment.wire.nodeIdOf(processor))
  }
}
