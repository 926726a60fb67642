// What a replica knows about commits that it may have missed. In: its terms, ring changes, and departures. Out: whether
// it is sure that there are none, in which case an election needs no majority that remembers (../quorum/memory.ts).

import type { Kernel } from '../kernel/kernel.js'
import { ContinuousPeers } from './continuous-peers.js'
import { Copies } from './copies.js'

export class Certainty {
  readonly copies = new Copies()
  /** True if no voter can have taken over without this replica. ../../majority/quorum-follower.ts decides that. */
  isInSync = false
  readonly #continuousPeers = new ContinuousPeers()

  /** True if no majority can have committed anything without this replica since it last started to follow this log. */
  isSureOf({ log, isOnlyCopy }: Kernel): boolean {
    // Without this rule, if 1 takes over and closes, non-voter 3 would report a loss: it has every write, but has not
    // seen the takeover commit.
    // rule: departure-settles-takeover
    if (log.isTakingOverInMemory && this.copies.areAccountedFor) return true
    // The majorities of other voters need not overlap with the nodes that have stayed.
    if (log.votersMayChange) return false
    // rule: sure-after-departures
    if (this.copies.areAccountedFor) return true
    // rule: sure-replica
    return /* rule: only-copy-is-sure */ isOnlyCopy || this.#continuousPeers.areSure(log.voters)
  }

  /** This replica holds the log of a term. `nodes` have received all messages up to here, if that is known. */
  heldBy(nodes: readonly number[] | undefined): void {
    if (nodes === undefined) this.#continuousPeers.end()
    else this.#continuousPeers.begin(nodes)
  }

  /** Others may continue without this replica. */
  end(): void {
    this.#continuousPeers.end()
    this.copies.end()
  }

  /** Only the nodes `along` move on to the next ring. `observed` also has those that a view has excluded. */
  ringEnds(along: readonly number[], observed: readonly number[]): void {
    // This replica would see any view that an excluded one opens on its ring. Without this, if 1 is frozen and 3
    // restarts, 2 would wait for 1 although it has every lock.
    // rule: exclusion-keeps-certainty
    this.#continuousPeers.cameAlong(observed)
    this.copies.ringEnds(along)
  }
}
