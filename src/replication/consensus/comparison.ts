// Compares this replica's log with those of the other members, so that divergence is never silent. In: the checksums
// in their messages. Out: conflicts for the election (election/conflicts.ts), and whether a transfer would overwrite
// committed entries. A difference within an open term only starts an election, which then decides.

import type { ReplicaContext } from './context.js'
import type { Conflict } from './election/conflicts.js'
import type { SavedReplica } from './journal.js'
import { type ChecksumMessage, type ConflictMessage, GroupMessage, type LogChecksum } from './messages.js'
import { addressKey, type ReplicaAddress, type ReplicaId, sameReplica } from './replica-id.js'
import { remembers, type StatusReport } from './status/report.js'
import { compareLogs, compareTerms, NO_FINGERPRINT, NO_TERM, sameFingerprint, type Term } from './term.js'
import { countVoters, majorityOf } from './voters.js'

const includes = (list: readonly ReplicaId[], replica: ReplicaId): boolean =>
  list.some(each => sameReplica(each, replica))

export class LogComparison {
  /** The nodes of a term whose log this replica has refused, although their holders are no majority. */
  refusedNodes: readonly number[] | undefined
  /** True once this replica's report of this round is delivered. Any conflict then precedes a later snapshot. */
  isReported = false
  readonly #context: ReplicaContext
  /** The last checksum of each member's committed entries in this view. */
  readonly #committed = new Map<string, LogChecksum>()
  #conflicts: readonly Conflict[] = []
  /** The members whose log lacks an entry that this replica has committed. Undefined after a forced recovery. */
  #contradicting: readonly ReplicaId[] | undefined = []
  #hasDiverged = false
  #isCompared = true

  constructor(context: ReplicaContext) {
    this.#context = context
  }

  resume({ hasDiverged = false, isUncompared }: SavedReplica): void {
    this.#hasDiverged = hasDiverged
    this.#isCompared = !isUncompared
  }

  /** True from when this replica has stopped because its log differs from a majority's, until it commits again. */
  get hasDiverged(): boolean {
    return this.#hasDiverged
  }

  set hasDiverged(hasDiverged: boolean) {
    // rule: divergence-outlasts-restart
    if (hasDiverged !== this.#hasDiverged) this.#context.journal.markDiverged(hasDiverged)
    this.#hasDiverged = hasDiverged
  }

  /** False if this log may have committed writes that a majority lacks. It decides only whether files are kept. */
  get isCompared(): boolean {
    return this.#isCompared
  }

  set isCompared(isCompared: boolean) {
    if (isCompared !== this.#isCompared) this.#context.journal.markCompared(isCompared)
    this.#isCompared = isCompared
  }

  /** The conflicts that members have found in this round. */
  get conflicts(): readonly Conflict[] {
    return this.#conflicts
  }

  /** The committed length in the member's last checksum. */
  committedBy(replica: ReplicaId): number {
    return this.#committed.get(addressKey(replica))?.length ?? 0
  }

  membersLeft(left: readonly ReplicaAddress[]): void {
    for (const member of left) this.#committed.delete(addressKey(member))
  }

  viewChanged(): void {
    this.#committed.clear()
  }

  /** Call this when a round begins, in which all members report again, and when this replica has the term's log. */
  reset(): void {
    this.#conflicts = []
    this.#contradicting = []
    this.refusedNodes = undefined
    this.isReported = false
  }

  /** An administrator has chosen one of the logs, so the others may be replaced. */
  overrule(): void {
    this.#contradicting = undefined
  }

  /** Call this after a durable commit. A report counts only if its checksum matches. */
  noteCommit(): void {
    if (this.isCompared) return
    const { group, kernel } = this.#context
    const { voters, openedAt } = kernel.log
    const matching = group.stored.filter(({ length }) => length >= openedAt)
    const nodes = new Set(matching.map(({ replica }) => replica.nodeId))
    this.isCompared = countVoters(voters, nodes) >= majorityOf(voters)
  }

  /** Sends the checksum of the committed entries. */
  report(term: Term, follows: boolean): void {
    const { kernel, options, send } = this.#context
    const { stateId, committed: length } = kernel.log
    const committed = { length, fingerprint: kernel.checksumAt(length) ?? NO_FINGERPRINT }
    send({ type: GroupMessage.CHECKSUM, incarnation: options.self.incarnation, term, follows, stateId, committed })
  }

  hearChecksum(sender: ReplicaId, { committed }: ChecksumMessage): void {
    this.#committed.set(addressKey(sender), committed)
  }

  /** Returns true, and tells the group, if this replica's log lacks an entry that the sender has committed. */
  hearStatus(report: StatusReport, term: Term): boolean {
    const { kernel, options, send } = this.#context
    const { log } = kernel
    const { replica: sender, log: other } = report
    const isOwn = sameReplica(sender, options.self)
    this.isReported ||= isOwn
    if (other.isCommitted) this.#committed.set(addressKey(sender), other.point)
    const committed = this.#committed.get(addressKey(sender))
    if (committed === undefined || committed.length === 0 || isOwn) return false
    if (!kernel.remembers || !remembers(report) || !sameFingerprint(other.stateId, log.stateId)) return false
    const isOwnCommitted = committed.length <= log.committed
    // It is normal for a worse log to lack entries, or to have others that were never committed.
    // rule: better-log-has-committed-entries
    const mustHaveEntry = isOwnCommitted || compareLogs(log.point, other.point) >= 0
    const isOfLaterTerm = compareTerms(log.terms.termAt(committed.length) ?? NO_TERM, other.point.term) > 0
    // rule: elections-compare-checksums
    const lacksEntry = kernel.compare(committed) === 'different' || isOfLaterTerm
    if (!mustHaveEntry || !lacksEntry) return false
    this.#add([options.self, sender])
    if (isOwnCommitted) this.contradictedBy(sender)
    send({ type: GroupMessage.CONFLICT, incarnation: options.self.incarnation, term, other: sender })
    return true
  }

  hearConflict(sender: ReplicaId, { other }: ConflictMessage): void {
    this.#add([sender, other])
    if (sameReplica(other, this.#context.options.self)) this.contradictedBy(sender)
  }

  #add(conflict: Conflict): void {
    if (this.#conflicts.some(known => conflict.every(replica => includes(known, replica)))) return
    this.#conflicts = [...this.#conflicts, conflict]
    const { options } = this.#context
    const others = conflict.filter(replica => !sameReplica(replica, options.self))
    if (others.length !== 1) return
    // A forced recovery may choose the other log, even after this replica has stopped.
    this.isCompared = false
    options.output.conflicted?.(others[0]!)
  }

  /** Records that the log of a member lacks an entry that this replica has committed. */
  contradictedBy(replica: ReplicaId): void {
    const known = this.#contradicting
    if (known !== undefined && !includes(known, replica)) this.#contradicting = [...known, replica]
  }

  /** A member has replaced its log with that of the term. */
  logReplaced(replica: ReplicaId): void {
    this.#contradicting = this.#contradicting?.filter(each => !sameReplica(each, replica))
  }

  isContradictedBy(holders: readonly ReplicaId[]): boolean {
    return this.#contradicting?.some(replica => includes(holders, replica)) ?? false
  }
}
