// Many histories of replicas, and what they had in them. In: seeds, one after the other. Out: counts, faults.

import { REPLICA_SIGHTS } from './judge.js'
import { OPERATOR_SIGHTS } from './operator/judge.js'
import { runOperatorHistory } from './operator/run.js'
import { runReplicaHistory } from './run.js'

export interface HistoryKind {
  /** The events that a history may contain. */
  readonly sights: readonly string[]
  run(seed: number, tell?: (line: string) => void): HistoryOutcome
}

export interface HistoryOutcome {
  readonly committed: number
  readonly answers: number
  readonly sights: ReadonlySet<string>
  readonly fault: string | undefined
}

/** By the name of the simulator's command. */
export const HISTORY_KINDS = {
  replicas: { sights: REPLICA_SIGHTS, run: runReplicaHistory },
  operator: { sights: OPERATOR_SIGHTS, run: (seed, tell) => runOperatorHistory(seed, { tell }) },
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

/** One more history; returns its fault, if it has one. */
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
