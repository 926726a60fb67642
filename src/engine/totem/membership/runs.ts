// Decides whether a leave message or death notice comes from the run of a member that is in the ring. Only then has
// that process exited, and its locks need no lease. In: complete commit tokens. Out: that decision.
//
// Ring numbers cannot tell runs apart. Example: 3 runs once without its ring id file, takes a high number from the
// clock, and leaves. It restarts with the file, rejoins at a lower number, and takes a lock. Then the leave message
// arrives. Joins cannot tell either, because they can be as late. But each member checks its own entry before it
// forwards the complete commit token, so that token names the runs that are really there.

import type { CommitToken, Processor } from '../../../base/wire/generation.js'
import { runIdOfEntry } from '../../../base/wire/run-id.js'

interface Run {
  /** Undefined for a C daemon, an earlier release, and on the wires of 1.4 and 2.4. */
  readonly id: number | undefined
  /** The sequence number of the ring from which it came. */
  readonly entrySeq: number
}

export class Runs {
  /** The latest run of each member of the installed ring, and of the one in RECOVERY. */
  readonly #runs = new Map<Processor, Run>()

  /** `installed` are the members of the installed ring, which the token may lack. */
  ringAgreed({ members, entries }: CommitToken, installed: readonly Processor[]): void {
    for (const processor of this.#runs.keys()) if (!installed.includes(processor)) this.#runs.delete(processor)
    for (const [i, entry] of entries.entries())
      this.#runs.set(members[i] as Processor, { id: runIdOfEntry(entry), entrySeq: entry.ring.seq })
  }

  entrySequenceOf(member: Processor): number | undefined {
    return this.#runs.get(member)?.entrySeq
  }

  /**
   * Whether a message with this run id, or with none, comes from the member's run in the ring. `fitsRingNumbers` is
   * the weaker evidence that applies if neither has an id.
   */
  isInRing(member: Processor, runId: number | undefined, fitsRingNumbers: boolean): boolean {
    const inRing = this.#runs.get(member)?.id
    // rule: ring-numbers-need-no-ids
    const lackIds = inRing === undefined && runId === undefined
    if (lackIds) return fitsRingNumbers
    // rule: exit-names-run-in-ring
    return runId === inRing
  }
}
