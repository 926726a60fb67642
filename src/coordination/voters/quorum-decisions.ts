// The decisions of the quorum service, each with the ring that it is for. In: one tracking for all services of a
// cluster handle. Out: calls of listeners, in order.
//
// A decision is never applied to another ring. Example with a quorum device: nodes 1 and 2 are partitioned in ring 9.
// Both still read "quorate" from ring 8 until the device has answered. Only then does votequorum report on ring 9.

import { FeatureKey } from '../../connection/core/context.js'
import type { Tracking } from '../../connection/core/event-stream.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import type { QuorumDecision, QuorumTrackEvent } from '../../connection/core/quorum.js'

const QUORUM_DECISIONS = new FeatureKey<QuorumDecisions>()

/** Receives a quorum decision. Ring sequence number 0 means that it applies to every ring. */
export type DecisionListener = (ringSeq: number, isQuorate: boolean, members: readonly number[]) => void

const EVERY_RING = 0

export class QuorumDecisions {
  readonly #cluster: ClusterHandle
  readonly #listeners = new Set<DecisionListener>()
  #started: Promise<void> | undefined
  #last: Parameters<DecisionListener> | undefined
  /** With YKD: the ring whose vote has begun and has not succeeded. */
  #undecidedSeq: number | undefined

  private constructor(cluster: ClusterHandle) {
    this.#cluster = cluster
  }

  static of(cluster: ClusterHandle): QuorumDecisions {
    return cluster.context.feature(QUORUM_DECISIONS, () => new QuorumDecisions(cluster))
  }

  /** Passes the latest decision and all later ones, until the returned function is called. Rejects like `track`. */
  async listen(listener: DecisionListener): Promise<() => void> {
    this.#started ??= this.#start().catch(error => {
      this.#started = undefined
      throw error
    })
    await this.#started
    this.#listeners.add(listener)
    if (this.#last !== undefined) listener(...this.#last)
    return () => this.#listeners.delete(listener)
  }

  async #start(): Promise<void> {
    const { cmap, quorum } = this.#cluster
    if (!(await quorum.hasProvider())) {
      // The next daemon may have a provider.
      this.#cluster.once('disconnect', () => {
        this.#started = undefined
        this.#last = undefined
      })
      return this.#decide(EVERY_RING, true)
    }
    const isYkd = String((await cmap.get('quorum.provider'))?.value).endsWith('_ykd')
    this.#follow(await quorum.track(), isYkd)
  }

  async #follow(events: Tracking<QuorumTrackEvent>, isYkd: boolean): Promise<void> {
    try {
      for await (const event of events) if (event.type === 'quorum') this.#reported(event, isYkd)
    } catch (error) {
      this.#cluster.context.log('error', `The connection to the quorum service is lost: ${(error as Error).message}`)
    }
    // The last decision can no longer be revoked, so it must not stay in force.
    if (this.#last !== undefined) this.#decide(this.#last[0], false)
    this.#started = undefined
  }

  #reported({ ring: { seq }, quorate, members }: QuorumDecision, isYkd: boolean): void {
    // A provider may report before the first ring.
    if (seq === EVERY_RING) return
    // YKD reports "not quorate" when its vote begins, and nothing if it fails. Only the next ring shows a failure.
    if (this.#undecidedSeq !== undefined && this.#undecidedSeq !== seq) this.#decide(this.#undecidedSeq, false)
    this.#undecidedSeq = isYkd && !quorate ? seq : undefined
    if (this.#undecidedSeq === undefined) this.#decide(seq, quorate, members)
  }

  #decide(ringSeq: number, isQuorate: boolean, members: readonly number[] = []): void {
    this.#last = [ringSeq, isQuorate, members]
    for (const listener of this.#listeners) listener(ringSeq, isQuorate, members)
  }
}
