// Reports of stored entries that bypass the order of the ring, so that a commit does not wait for the token. They may
// be lost, repeated and reordered. In: such reports, and requests for ordered ones. Out: the length to commit,
// and whether the term is steady. It knows no clock. docs/internals/safety.md has the safety argument.

import type { ReplicaContext } from '../context.js'
import type { StoredLog } from '../group.js'
import type { DirectStoredMessage } from '../messages.js'
import { type ReplicaId, sameReplica } from '../replica-id.js'
import type { Fingerprint } from '../term.js'
import { majorityOf } from '../voters.js'

interface DirectReport extends StoredLog {
  readonly fingerprint: Fingerprint
}

export class DirectReports {
  /** True if a direct report, and not an ordered one, has completed the last commit. */
  hasCommitted = false
  readonly #context: ReplicaContext
  /** The longest report of each sender, while it is beyond the commit index. */
  #reports: DirectReport[] = []

  constructor(context: ReplicaContext) {
    this.#context = context
  }

  /** The index of the last entry that changes more than the state machine. */
  get changedAt(): number {
    const { openedAt, announcedAt, votersAt, directoryIdsAt, membersAt, features } = this.#context.kernel.log
    return Math.max(openedAt, announcedAt, votersAt, directoryIdsAt, membersAt, features.levelAt)
  }

  /** True while nothing but commands depends on the reports of a term that this replica follows. */
  get isSteady(): boolean {
    const context = this.#context
    const { group, kernel } = context
    if (!context.isCertain || !context.mayCommit || !kernel.log.isDurable) return false
    // rule: steady-needs-all-holders
    if (group.holders.length !== group.members.length) return false
    // rule: steady-needs-secured-changes
    return kernel.log.announced === undefined && context.securedLength >= this.changedAt
  }

  /** The length that should be committed soon, unless a direct report is lost; 0 if there is none. */
  get awaitedLength(): number {
    const { committed, point } = this.#context.kernel.log
    // A replica may get no direct report at all: its own disk may be missing, slow or broken.
    // rule: new-entry-awaits-reports
    let length = this.hasCommitted ? point.length : 0
    for (const report of this.#reports) length = Math.max(length, Math.min(report.length, point.length))
    return length > committed ? length : 0
  }

  /** The length whose commit may depend on direct reports, whether or not any are expected; 0 if there is none. */
  get uncommittedLength(): number {
    const { kernel, rules, usesDirectReports } = this.#context
    const { committed, point } = kernel.log
    if (!usesDirectReports || !rules.waitsForDisks || point.length <= committed) return 0
    // rule: every-entry-has-a-timeout
    return this.isSteady ? point.length : 0
  }

  /**
   * How many further direct reports can neither commit an entry nor start a timer. With three voters, that is the first
   * report of a new entry, and the third.
   */
  get idleReports(): number {
    const { group, kernel } = this.#context
    const { committed, point, voters } = kernel.log
    if (!this.hasCommitted) return 0
    if (point.length <= committed) return group.stored.length
    // Counting a replica twice, or one that does not vote, only makes the result smaller.
    let missing = majorityOf(voters)
    for (const { length } of group.stored) if (length > committed) missing--
    for (const { length } of this.#reports) if (length > committed) missing--
    // rule: last-missing-report-wakes-replica
    return Math.max(0, missing - 1)
  }

  hear(replica: ReplicaId, { directoryId, length, fingerprint }: DirectStoredMessage): void {
    // This bounds the list: it has only current holders.
    const { stored } = this.#context.group
    if (!stored.some(each => sameReplica(each.replica, replica))) return
    const report = { replica, directoryId, length, fingerprint }
    const at = this.#reports.findIndex(each => sameReplica(each.replica, replica))
    if (at < 0) this.#reports.push(report)
    else if (/* rule: longest-direct-report-counts */ length > this.#reports[at]!.length) this.#reports[at] = report
  }

  /**
   * The length that a majority has stored, counting direct reports; 0 if none counts. Call this only at the delivery of
   * a report, which shows that the whole log is safe. A report that has overtaken its entry counts at a later one.
   */
  takeLength(): number {
    if (this.#reports.length === 0) return 0
    const { group, kernel } = this.#context
    const { committed, voters, directoryIds } = kernel.log
    this.#reports = this.#reports.filter(({ length }) => length > committed)
    // rule: direct-report-needs-steady-term
    if (!this.isSteady) return 0
    const stored = group.stored.map(ordered => this.#reports.find(report => this.#extends(ordered, report)) ?? ordered)
    return group.storedLength(voters, directoryIds, stored)
  }

  #extends(ordered: StoredLog, report: DirectReport): boolean {
    if (!sameReplica(ordered.replica, report.replica) || report.length <= ordered.length) return false
    // After a disk error, a replica withdraws its reports with an ordered one of length 0.
    // rule: withdrawal-voids-direct-reports
    if (ordered.length === 0) return false
    // rule: direct-report-must-match-log
    return this.#context.kernel.compare(report) === 'equal'
  }
}
