// Assembles the quorum rules of a replica from its options and its log. The other parts ask this class what those rules
// allow, and never read the options that select them.
//
//   log                    elects by                          commits by
//   in memory              MEMORY_QUORUM                      MEMORY_QUORUM
//   durable                DISK_QUORUM                        MEMORY_QUORUM, DISK_QUORUM
//   switching to disks     DISK_QUORUM, MEMORY_OR_ALL_DISKS   MEMORY_QUORUM, DISK_QUORUM
//   durable locks          DISK_QUORUM, MEMORY_OR_DISKS       MEMORY_QUORUM
//
// CLUSTER_QUORUM or PRIMARY_COMPONENT may be added to any row. A forced recovery or a takeover skips the row's rules of
// election, but not those two.

import type { ConsensusOptions, PrimaryView } from '../context.js'
import type { ChoiceInput } from '../election/input.js'
import { hasRule } from '../feature-rules.js'
import type { ReadonlyLog } from '../log.js'
import { isDurableLog, type StatusReport } from '../status/report.js'
import { sameFingerprint } from '../term.js'
import { CLUSTER_QUORUM } from './cluster-quorum.js'
import { DISK_QUORUM, HALF_OF_THE_DISKS, hasHalfOfTheDisks } from './disk.js'
import { MEMORY_OR_ALL_DISKS, MEMORY_OR_DISKS, MEMORY_QUORUM } from './memory.js'
import { PRIMARY_COMPONENT } from './primary.js'
import type { CommitQuorum, ElectionQuorum, PartitionArbiter } from './rule.js'

/** The lists are constant, because each commit asks for one. */
const COMMIT_RULES = new Map(
  [undefined, CLUSTER_QUORUM, PRIMARY_COMPONENT].map(arbiter => {
    const inMemory: readonly CommitQuorum[] = arbiter === undefined ? [MEMORY_QUORUM] : [MEMORY_QUORUM, arbiter]
    return [arbiter, { inMemory, onDisk: [...inMemory, DISK_QUORUM] }]
  }),
)

interface OwnLog {
  readonly log: ReadonlyLog
  readonly remembers: boolean
}

export class ReplicaQuorum {
  /**
   * True for a coordination service. It starts in memory or on disk as its voters allow, and without its non-voters.
   * The state of an application has a fixed storage, and starts with all nodes.
   */
  readonly isService: boolean
  /** False for locks, whose directories are written in the background. */
  readonly commitsOnDisk: boolean
  /** True if the replica needs the decisions of the quorum service, now or at a lower feature level. */
  readonly needsClusterQuorum: boolean
  /** True if a primary component is configured, even while the log's level is too low for it. */
  readonly hasPrimary: boolean
  readonly #options: Pick<ConsensusOptions, 'service'>
  readonly #own: OwnLog

  constructor(options: Pick<ConsensusOptions, 'service'>, own: OwnLog) {
    const { service } = options
    this.isService = service !== undefined
    this.commitsOnDisk = !service?.commitsInMemory
    this.needsClusterQuorum = service?.followsQuorum === true
    this.hasPrimary = service?.primary !== undefined
    this.#options = options
    this.#own = own
  }

  /** True if a minority of the voters may take over with the cluster's quorum. A primary component replaces that. */
  get allowsTakeover(): boolean {
    if (!this.hasPrimary) return this.needsClusterQuorum
    const { remembers, log } = this.#own
    // rule: primary-allows-no-takeover
    return remembers && !hasRule(log.features.level, 'primaryComponent')
  }

  /** The same for a log of this feature level. Replicas at the base level know only majorities. */
  allowsTakeoverAt(level: number): boolean {
    return this.allowsTakeover && hasRule(level, 'clusterQuorum')
  }

  /** True if both sides of a partition may create or continue a state, so that two states are no mistake. */
  get allowsMerges(): boolean {
    return this.needsClusterQuorum || this.hasPrimary
  }

  /** The primary component, once it decides for this log. */
  get primary(): PrimaryView | undefined {
    return this.allowsTakeover ? undefined : this.#options.service?.primary
  }

  get arbiter(): PartitionArbiter | undefined {
    if (this.allowsTakeover) return CLUSTER_QUORUM
    return this.hasPrimary ? PRIMARY_COMPONENT : undefined
  }

  /** True if the commits of this replica's log wait for the disks. */
  get waitsForDisks(): boolean {
    return this.commitsOnDisk && this.#own.log.isDurable
  }

  /** An entry is committed when all these rules permit it. */
  get forCommits(): readonly CommitQuorum[] {
    const { inMemory, onDisk } = COMMIT_RULES.get(this.arbiter)!
    // Memory is not enough for a durable state. If only 1 has written a command when the power fails, 2 and 3 would
    // continue without it.
    // rule: commit-waits-for-disks
    return this.waitsForDisks ? onDisk : inMemory
  }

  /** The rules that decide whether the best log continues. The first one with a verdict decides. */
  forElection(best: StatusReport, input: ChoiceInput): readonly ElectionQuorum[] {
    const rules: ElectionQuorum[] = this.allowsTakeoverAt(best.log.level) ? [CLUSTER_QUORUM] : []
    if (input.recovery !== undefined) return rules
    if (!isDurableLog(best.log)) return [...rules, MEMORY_QUORUM]
    rules.push(
      /* rule: half-of-the-directories-suffice */ hasHalfOfTheDisks(best, input) ? HALF_OF_THE_DISKS : DISK_QUORUM,
    )
    if (!this.commitsOnDisk) return [...rules, MEMORY_OR_DISKS]
    const isSwitchCommitted = input.reports.some(
      ({ log }) => log.storage === 'disk' && sameFingerprint(log.stateId, best.log.stateId),
    )
    // Suppose that only 1 learns of the switch to disks, 2 and 3 keep committing in memory, and 2 then restarts. By the
    // rule for disks alone, 1 and 2 would be a majority, and would continue without those commits.
    // rule: both-rules-during-switch
    return isSwitchCommitted ? rules : [...rules, MEMORY_OR_ALL_DISKS]
  }
}
