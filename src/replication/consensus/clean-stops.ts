// Proves that a recovery of the locks has lost no command, because all voters had stopped cleanly. In: this replica's
// departure, the record in its directory, and the CLOSED messages of the members. Out: the record at a close, CLOSED,
// and the term of such a recovery. It changes no election. docs/internals/safety.md has the argument.

import type { ReplicaContext } from './context.js'
import { hasRecordedDirectory } from './election/new-directories.js'
import { hasRule } from './feature-rules.js'
import type { SavedReplica } from './journal.js'
import { EntryKind } from './log.js'
import { type ClosedLog, type ClosedMessage, GroupMessage, type OpenMessage } from './messages.js'
import { sameReplica } from './replica-id.js'
import { reportedLog } from './status/codec.js'
import type { ReportedLog } from './status/report.js'
import { compareLogs, sameFingerprint, sameLog, type Term } from './term.js'

/**
 * True if `log` has every command that its state has committed, given the logs that have closed cleanly, by node id.
 *
 * A majority of them is not enough, because a commit in memory counts nodes, and not directories. Suppose that 2 and 3
 * close, and a replica without the directory starts on 2. It grants a lock with 1, and both crash. The directories of 2
 * and 3 know nothing of that.
 */
export function hasEveryCommand(log: ReportedLog, closedLogs: ReadonlyMap<number, ClosedLog>): boolean {
  const vouches = (voter: number): boolean => {
    const closed = closedLogs.get(voter)
    return (
      closed !== undefined &&
      /* rule: clean-stop-of-recorded-directory */ log.directoryIds.some(id => sameReplica(id, closed.directoryId)) &&
      /* rule: clean-stop-of-same-state */ sameFingerprint(closed.stateId, log.stateId) &&
      /* rule: clean-stop-has-no-later-command */ compareLogs(closed.lastCommand, log.point) <= 0
    )
  }
  // A restored backup has no voters.
  // rule: clean-stop-needs-settled-voters
  if (log.voters.length === 0 || log.votersMayChange) return false
  // rule: clean-stop-of-every-voter
  return log.voters.every(vouches)
}

interface Recovery {
  readonly term: Term
  /** The log that has continued. */
  readonly log: ReportedLog
  readonly closedLogs: Map<number, ClosedLog>
}

export class CleanStops {
  readonly #context: ReplicaContext
  /** The log in this replica's directory, from a start after a clean stop until it may have taken part again. */
  #own: ClosedLog | undefined
  /** The logs that members have reported in this round. */
  #heard = new Map<number, ClosedLog>()
  /** The last recovery that has continued the log of this replica. */
  #recovery: Recovery | undefined

  constructor(context: ReplicaContext) {
    this.#context = context
  }

  /** The term of that recovery, once it is known to have lost no command. */
  get completeRecovery(): Term | undefined {
    const recovery = this.#recovery
    return recovery !== undefined && hasEveryCommand(recovery.log, recovery.closedLogs) ? recovery.term : undefined
  }

  /** True if the directory gets the record of a clean stop when this replica reads its own LEAVE now. */
  get mayRecord(): boolean {
    const context = this.#context
    const { group, kernel, options, rules } = context
    const { log } = kernel
    if (rules.commitsOnDisk || options.directoryId === undefined || !log.isDurable || !kernel.remembers) return false
    // A node that takes over commits without the voters of this log.
    // rule: clean-stop-needs-majorities
    if (rules.allowsMerges) return false
    // Release 0.5.0 would take part without withdrawing the record. It refuses a directory of this level.
    // rule: clean-stop-needs-level
    if (!hasRule(log.features.level, 'cleanStops')) return false
    // Suppose that 1 and 2 grant a lock, crash, start again, and close at once. Their logs may lack the grant.
    // rule: clean-stop-needs-term
    if (kernel.hasRestarted) return false
    // The others count a replica until it has left the group. So if 1, 2 and 3 close, non-voter 4 may still get a lock.
    // rule: clean-stop-leaves-only-voters
    return group.staying.every(member => hasRecordedDirectory(context, member))
  }

  /** This replica has read its own LEAVE, so its log has every command that it has sent. */
  departed(): void {
    if (this.#context.isCertain && this.mayRecord) this.#context.journal.markCleanStop()
  }

  /** Call it after the kernel has loaded the log. */
  resume({ hasStoppedCleanly }: SavedReplica): void {
    const { kernel, options } = this.#context
    const { stateId, tail, point, written, writtenAt } = kernel.log
    // rule: clean-stop-needs-record
    if (!hasStoppedCleanly) return
    if (options.directoryId === undefined || !kernel.remembers) return
    const length = tail.some(({ kind }) => kind === EntryKind.COMMAND) ? point.length : writtenAt
    this.#own = { stateId, directoryId: options.directoryId, lastCommand: { term: written, length } }
  }

  /** This replica follows a term, so its report of the last stop would be outdated. */
  withdraw(): void {
    // rule: clean-stop-ends-with-term
    this.#own = undefined
  }

  /** Call it after each status, which starts the round on the other members. */
  report(round: Term): void {
    const { options, send } = this.#context
    if (this.#own === undefined) return
    send({ type: GroupMessage.CLOSED, incarnation: options.self.incarnation, term: round, ...this.#own })
  }

  /** The sender of an earlier report may have taken part since. */
  roundBegan(): void {
    // rule: clean-stop-is-reported-again
    this.#heard = new Map()
  }

  /** A voter that starts after the recovery still completes the evidence. */
  hear(nodeId: number, message: ClosedMessage, round: Term): void {
    if (message.term.round < round.round) return
    this.#heard.set(nodeId, message)
    // rule: late-voter-ends-pause
    this.#recovery?.closedLogs.set(nodeId, message)
  }

  /** Call it before the kernel reads the first OPEN of a round. */
  opening({ term, point, mayHaveLost }: OpenMessage, isForced: boolean): void {
    const { log } = this.#context.kernel
    if (!mayHaveLost || /* rule: forced-recovery-is-no-clean-stop */ isForced || !sameLog(log.point, point)) return
    this.#recovery = { term, log: reportedLog(log), closedLogs: new Map(this.#heard) }
  }
}
