// The input and the result of an election's decision (choice.ts), and the arithmetic that its rules share.

import type { RingHosts, StoringNodes } from '../context.js'
import type { ElectionLoss } from '../kernel/losses.js'
import type { ReplicaQuorum } from '../quorum/rules.js'
import type { ReplicaAddress, ReplicaId } from '../replica-id.js'
import type { RecoveryRequest, StatusReport } from '../status/report.js'
import { compareLogs, sameLog, type Term } from '../term.js'
import { majorityOf } from '../voters.js'
import type { Conflict } from './conflicts.js'

export interface ChoiceInput {
  readonly rules: ReplicaQuorum
  /** The latest report of each member that has sent one in this round. */
  readonly reports: readonly StatusReport[]
  /** The members without a report. */
  readonly silent: readonly ReplicaAddress[]
  /** For a service: the replicas without a report that are known to run on this ring, even outside the view. */
  readonly busy: readonly ReplicaAddress[]
  /** The nodes whose replicas run, but are excluded from the view. */
  readonly excluded: readonly number[]
  /** The nodes in the current ring. */
  readonly nodes: readonly number[]
  /** The nodes that must be in the ring before a state starts. Empty without a nodelist. */
  readonly configured: readonly number[]
  /** The voters that a new state would have. An existing log names its own. */
  readonly voters: readonly number[]
  readonly hosts: RingHosts | undefined
  /** See `ConsensusOptions.storingNodes`. */
  readonly storingNodes?: (() => StoringNodes | undefined) | undefined
  /** True if this replica has a directory, with or without fsync. */
  readonly isOnDisk?: boolean
  readonly conflicts: readonly Conflict[]
  /** True if the timeout for the reports has expired. */
  readonly isOverdue: boolean
  /** True during the longer timeout for which a new or recovered service waits for the replicas of all voters. */
  readonly waitsForVoters: boolean
  /** The ring is known to have the cluster's quorum. */
  readonly isQuorate: boolean
  /** Undefined without a primary component, and until it has decided for this ring. */
  readonly isInPrimary: boolean | undefined
  readonly recovery: RecoveryRequest | undefined
  /** The term that opens if this election chooses a log. */
  readonly term: Term
}

/** `best` is the report of the winner, and `holders` are the replicas with the same log. */
export type Choice =
  | {
      readonly kind: 'log'
      readonly best: StatusReport
      readonly holders: readonly ReplicaId[]
      /** Set if the log may lack committed entries. */
      readonly loss: ElectionLoss | undefined
      /** True if too few recorded directories remain, so that those that are present replace them. */
      readonly replacesDirectories: boolean
    }
  /** No replica remembers a state, but one has a log: files without fsync, a backup, or a dispensable state. */
  | { readonly kind: 'leftover'; readonly best: StatusReport; readonly holders: readonly ReplicaId[] }
  /** The winner creates an empty state. */
  | { readonly kind: 'new'; readonly best: StatusReport }
  | NoChoice

export interface NoChoice {
  readonly kind: 'none'
  readonly blockingReason: BlockingReason
}

/**
 * Why no log can be chosen yet, and the nodes that the choice waits for.
 * - `answers`: members have not reported yet.
 * - `voters`: no majority of the voters is present.
 * - `memory`: a majority is present, but too many may have lost committed entries, by a restart or with a directory.
 * - `disk`: too few voters have completed a required disk write.
 * - `nodes`: no replica here holds a state, and one of these nodes may.
 * - `unread`: these nodes have a directory that no replica has read, and that may have the latest state.
 * - `states`: two states were created independently.
 * - `diverged`: these nodes have committed different entries of one state, and neither side is a majority.
 * - `witness`: only witnesses know of the last commands, which these nodes may have.
 * - `damaged`: a directory is damaged, and these nodes may have the entries that it lost.
 * - `replaced`: the directories of these nodes were damaged, and no replica has the state.
 * - `restored`: a backup was restored, and these nodes still have the old cluster's state.
 * - `quorum`: the cluster is not quorate, or this ring is not the primary component without these nodes.
 */
export interface BlockingReason {
  readonly kind:
    | 'answers'
    | 'voters'
    | 'memory'
    | 'disk'
    | 'nodes'
    | 'unread'
    | 'states'
    | 'diverged'
    | 'witness'
    | 'damaged'
    | 'replaced'
    | 'restored'
    | 'quorum'
  readonly nodes: readonly number[]
  /** The subset of `nodes` with a replica that has not answered, if there are any. Only for reports. */
  readonly silent?: readonly number[]
  /** Set if these hosts report the name of the application, or cannot report it. Only for reports. */
  readonly stored?: 'likely' | 'unknown'
  /** Set if a service needs a forced recovery, and no voter reports data in it. Only for reports. */
  readonly isUnused?: true
}

export function waitOn(kind: BlockingReason['kind'], nodes: readonly number[]): NoChoice {
  return { kind: 'none', blockingReason: { kind, nodes } }
}

export function waitForSilent({ silent }: ChoiceInput): NoChoice {
  const nodes = silent.map(({ nodeId }) => nodeId)
  return waitOn('answers', nodes)
}

/** Like `waitOn`, but blames only the silent members among `nodes` if those could complete a majority. */
export function waitForVoters(
  kind: BlockingReason['kind'],
  nodes: readonly number[],
  { log: { voters } }: StatusReport,
  { silent }: ChoiceInput,
): NoChoice {
  const unheard = nodes.filter(node => silent.some(({ nodeId }) => nodeId === node))
  if (unheard.length === 0) return waitOn(kind, nodes)
  const known = voters.length - nodes.length
  if (known < majorityOf(voters) && known + unheard.length >= majorityOf(voters)) return waitOn('answers', unheard)
  return { kind: 'none', blockingReason: { kind, nodes, silent: unheard } }
}

/**
 * Returns the report with the most up-to-date log, as in Raft. The first one wins a tie. The number of copies plays no
 * part. Otherwise, if 1, 2 and 3 of five commit a command and 3 then forms a ring with 4 and 5, those two would outvote
 * 3, and the command would be lost.
 */
export function withBestLog(reports: readonly StatusReport[]): StatusReport | undefined {
  let best = reports[0]
  for (const report of reports) {
    if (best === undefined || /* rule: best-log-wins */ compareLogs(report.log.point, best.log.point) > 0) best = report
  }
  return best
}

export function holdersOfLog(best: StatusReport, reports: readonly StatusReport[]): readonly ReplicaId[] {
  return reports.filter(({ log }) => sameLog(log.point, best.log.point)).map(({ replica }) => replica)
}

export function reportingNodes(reports: readonly StatusReport[]): readonly number[] {
  return [...new Set(reports.map(({ replica }) => replica.nodeId))]
}

/** The voters that have sent none of these reports. */
export function votersWithout(voters: readonly number[], reports: readonly StatusReport[]): readonly number[] {
  return voters.filter(voter => !reports.some(({ replica }) => replica.nodeId === voter))
}

/** The nodes without a vote whose replica runs, but has not reported. It may have the only copy of a state. */
export function busyNonVoters({ busy }: ChoiceInput, voters: readonly number[]): readonly number[] {
  // rule: busy-non-voter-is-awaited
  const nonVoters = busy.filter(({ nodeId }) => !voters.includes(nodeId))
  return [...new Set(nonVoters.map(({ nodeId }) => nodeId))]
}
