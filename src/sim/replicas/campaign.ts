// Aggregates the results of many replica histories. Input: one seed at a time. Output: counts and failures.

import { REPLICA_SIGHTS } from './checker.js'
import { MEMBERSHIP_SIGHTS } from './membership/checker.js'
import { runMembershipHistory } from './membership/run.js'
import { OPERATOR_SIGHTS } from './operator/checker.js'
import { runOperatorHistory } from './operator/run.js'
import { runReplicaHistory } from './run.js'

export interface HistoryKind {
  /** The names of the coverage events that a history of this kind can report. */
  readonly sights: readonly string[]
  run(seed: number, tell?: (line: string) => void): HistoryOutcome | Promise<HistoryOutcome>
}

export interface HistoryOutcome {
  readonly committed: number
  readonly answers: number
  readonly sights: ReadonlySet<string>
  readonly fault: string | undefined
}

/** The kinds of history, by simulator command name. */
export const HISTORY_KINDS = {
  replicas: { sights: REPLICA_SIGHTS, run: runReplicaHistory },
  operator: { sights: OPERATOR_SIGHTS, run: (seed, tell) => runOperatorHistory(seed, { tell }) },
  membership: { sights: MEMBERSHIP_SIGHTS, run: (seed, tell) => runMembershipHistory(seed, { tell }) },
} as const satisfies Record<string, HistoryKind>

export interface ReplicaCounts {
  histories: number
  committed: number
  answers: number
  faults: number
  readonly sights: Record<string, number>
}

export function createReplicaCounts({ sights }: HistoryKind): ReplicaCounts {
  return {
    histories: 0,
    committed: 0,
    answers: 0,
    faults: 0,
    sights: Object.fromEntries(sights.map(sight => [sight, 0])),
  }
}

/** Adds one history to the counts, and returns its failure, if any. */
export function countHistory(
  { committed, answers, sights, fault }: HistoryOutcome,
  counts: ReplicaCounts,
): string | undefined {
  counts.histories++
  counts.committed += committed
  counts.answers += answers
  for (const sight of sights) counts.sights[sight] = (counts.sights[sight] ?? 0) + 1
  if (fault !== undefined) counts.faults++
  return fault
}
