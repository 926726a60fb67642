// The two halves of a quorum rule. A log is safe if every election that a rule permits overlaps every commit that it
// permits. Each file in this folder starts with the reason why that holds, and rules.ts combines them.

import type { ChoiceInput, NoChoice } from '../election/input.js'
import type { ReplicaGroup } from '../group.js'
import type { ElectionLoss } from '../kernel/losses.js'
import type { ReadonlyLog } from '../log.js'
import type { StatusReport } from '../status/report.js'

export interface ElectionQuorum {
  /** Whether the best log may continue. Undefined if this rule has no objection, and the next one decides. */
  verdictOn(best: StatusReport, input: ChoiceInput): ElectionVerdict | undefined
}

export type ElectionVerdict =
  | NoChoice
  /** The log continues under a new state id, although it may lack committed entries. */
  | { readonly kind: 'loss'; readonly loss: ElectionLoss }
  /** The state is not worth a wait, so the election goes on as if no replica remembered it. */
  | { readonly kind: 'dispensable' }

/** The facts that a commit depends on, besides the log. */
export interface CommitFacts {
  /** All nodes of the ring have the entries so far. */
  readonly isCertain: boolean
  /** The holders of the term, and how much each has stored. */
  readonly group: Pick<ReplicaGroup, 'isQuorate' | 'storedLength'>
  /** The ring is known to have the cluster's quorum. */
  readonly isQuorate: boolean
  /** Undefined without a primary component, and until it has decided for this ring. */
  readonly isInPrimary: boolean | undefined
  /** Whether the log has lost a merge of primary components. */
  readonly lineage: { readonly isDefeated: boolean }
}

export interface CommitQuorum {
  /**
   * The length up to which this rule lets a follower commit its log; undefined if it must wait. A majority has stored
   * `directLength` by direct reports.
   */
  commitLimit(log: ReadonlyLog, facts: CommitFacts, directLength: number): number | undefined
}

/** A rule by which a service outside the log decides which side of a partition may commit. */
export interface PartitionArbiter extends CommitQuorum {
  mayCommit(log: ReadonlyLog, facts: CommitFacts): boolean
}
