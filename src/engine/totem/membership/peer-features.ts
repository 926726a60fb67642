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

/** Stands for QUERY_MARK among the announced features. It is no bit of the notes, which only 3.x has. */
export const QUERIES = 0x100

export class PeerFeatures {
  readonly #environment: RingEnvironment
  readonly #announced = new Map<Processor, number>()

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
    const queries = this.#environment.wire.header.encapsulated === QUERY_MARK ? QUERIES : 0
    this.#announced.set(systemFrom, (notes?.features ?? 0) | queries)
  }

  ringInstalled(members: readonly Processor[]): void {
    for (const processor of this.#announced.keys()) if (!members.includes(processor)) this.#announced.delete(processor)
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
    const { removesSlowNodes, delaysReadmission, parksToken, repeatsEarly } = timers.parameters
    // Parking needs more hold cancels, so a lost one must be repeated.
    const parking = parksToken && repeatsEarly ? Feature.tokenParking : 0
    if (removesSlowNodes) return parking | Feature.probation | Feature.slowNodes
    return parking | (delaysReadmission ? Feature.probation : 0)
  }
}
