// Negotiates the extensions of the membership protocol. Each node lists its own in its joins, and a ring uses one only
// if all members list it. In: joins. Out: this node's list, and the nodes that lack an extension.

import {
  Feature,
  type Join,
  type JoinNotes,
  PROCESSOR_COUNT_MAX,
  type Processor,
  QUERY_MARK,
} from '../../../base/wire/generation.js'
import type { RingEnvironment } from '../environment.js'

/** The joins of at most this many nodes are remembered between two rings: the members, and as many others. */
export const SENDERS_MAX = 2 * PROCESSOR_COUNT_MAX

export class PeerFeatures {
  readonly #environment: RingEnvironment
  readonly #announced = new Map<Processor, number>()
  /** The nodes that answer queries. That offer is not in the notes, which only 3.x has. */
  readonly #queryable = new Set<Processor>()

  constructor(environment: RingEnvironment) {
    this.#environment = environment
  }

  completeNotes(notes: JoinNotes): JoinNotes {
    const features = this.#own
    return features === 0 ? notes : { ...notes, features }
  }

  /** Call it while the join is the datagram that was opened last. */
  joinCame({ systemFrom, notes }: Join): void {
    if (this.#announced.size >= SENDERS_MAX && !this.#announced.has(systemFrom)) return
    this.#announced.set(systemFrom, notes?.features ?? 0)
    if (this.#environment.wire.header.encapsulated === QUERY_MARK) this.#queryable.add(systemFrom)
    else this.#queryable.delete(systemFrom)
  }

  /** Takes other evidence than a join. Only the representative is sure to have the joins of all members. */
  noteQueryable(processors: readonly Processor[]): void {
    for (const processor of processors) this.#queryable.add(processor)
  }

  answersQueries(processor: Processor): boolean {
    const { self, answersQueries = false } = this.#environment
    return processor === self ? answersQueries : this.#queryable.has(processor)
  }

  ringInstalled(members: readonly Processor[]): void {
    for (const processor of this.#announced.keys()) if (!members.includes(processor)) this.#announced.delete(processor)
    for (const processor of this.#queryable) if (!members.includes(processor)) this.#queryable.delete(processor)
  }

  /** Whether a node has an extension, or undefined if none of its joins has arrived. */
  has(processor: Processor, feature: number): boolean | undefined {
    const features = processor === this.#environment.self ? this.#own : this.#announced.get(processor)
    return features === undefined ? undefined : (features & feature) !== 0
  }

  allHave(processors: readonly Processor[], feature: number): boolean {
    return processors.every(processor => this.has(processor, feature))
  }

  /** Returns the nodes whose joins lack an extension. */
  without(processors: readonly Processor[], feature: number): Processor[] {
    return processors.filter(processor => this.has(processor, feature) === false)
  }

  get #own(): number {
    const { wire, timers } = this.#environment
    if (!wire.behaviour.hasNotes) return 0
    const { removesSlowNodes, removesUnheardNodes, delaysReadmission, parksToken, repeatsEarly } = timers.parameters
    // Parking needs more hold cancels, so a lost one must be repeated.
    const parking = parksToken && repeatsEarly ? Feature.tokenParking : 0
    if (removesSlowNodes) return parking | Feature.probation | Feature.slowNodes
    return parking | (delaysReadmission ? Feature.probation : 0) | (removesUnheardNodes ? Feature.unheardNodes : 0)
  }
}
