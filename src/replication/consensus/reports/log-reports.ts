// What a follower reports about its log in an open term: how much of it is on disk, and its checksum. In: the log, and
// the reports of others. Out: reports, requests for them, checksums, and whether a report is about this log. In a
// steady term (direct-reports.ts), the ordered reports are put off, so that the ring stays idle.

import type { ReplicaContext } from '../context.js'
import { type DirectStoredMessage, GroupMessage, type StoredMessage } from '../messages.js'
import { NO_FINGERPRINT, type Term } from '../term.js'
import type { DirectReports } from './direct-reports.js'

export class LogReports {
  readonly #context: ReplicaContext
  readonly #term: Term
  readonly #direct: DirectReports
  /** The stored log length that this replica last reported: in any way, and in order. */
  #sentLength = 0
  #orderedLength = 0
  /** The length that the ordered reports of this replica must reach, and that it has asked of the others. */
  #dueLength = 0
  #requestedLength = 0
  /** The highest index whose checksum this replica has sent. */
  #comparedLength = 0

  constructor(context: ReplicaContext, term: Term, direct: DirectReports) {
    this.#direct = direct
    this.#context = context
    this.#term = term
  }

  /** Once a second: orders the report that was put off, or else sends a checksum that no report has covered. */
  tick(): void {
    const { comparison, journal, kernel } = this.#context
    if (journal.storedLength > this.#orderedLength && this.#mayPutOff(journal.storedLength)) {
      // Without this rule, the others would take an idle replica for stalled, and never compare its checksum.
      // rule: tick-orders-reports
      this.orderUpTo(journal.storedLength)
      return
    }
    // rule: followers-send-checksums
    if (kernel.log.committed <= this.#comparedLength) return
    this.#comparedLength = kernel.log.committed
    comparison.report(this.#term, true)
  }

  /** This replica orders its reports until they cover that length. */
  orderUpTo(length: number): void {
    this.#dueLength = Math.max(this.#dueLength, Math.min(length, this.#context.kernel.log.point.length))
  }

  /**
   * Asks all followers to do so, because a lost direct report would otherwise delay a commit by up to a second. Returns
   * true if that needs a message.
   */
  request(length: number): boolean {
    const { isCertain, options, send } = this.#context
    // The term may be steady for the others, though not for this replica.
    // rule: unsteady-replica-requests-reports
    if (length <= this.#requestedLength || !isCertain) return false
    this.#requestedLength = length
    this.orderUpTo(length)
    send({ type: GroupMessage.STORED_REQUEST, incarnation: options.self.incarnation, term: this.#term, length })
    return true
  }

  /** A report of this replica was delivered in order. The engine may have ordered a direct one. */
  returned(length: number): void {
    // rule: ordered-direct-report-is-not-repeated
    if (length !== this.#sentLength) return
    this.#orderedLength = length
    this.#comparedLength = Math.max(this.#comparedLength, length)
  }

  /** The last direct report as an ordered one, for a replica that is about to leave. */
  takeLast(): StoredMessage | DirectStoredMessage | undefined {
    return this.#sentLength === this.#orderedLength ? undefined : this.takeStored(true)
  }

  takeStored(mustOrder = false): StoredMessage | DirectStoredMessage | undefined {
    const { journal, kernel, options, rules, mayCommit } = this.#context
    const { directoryId, self } = options
    if (directoryId === undefined || !kernel.log.isDurable) return undefined
    // The others may commit on this report and close, so this replica must be able to commit the same entries.
    // Otherwise 1 could commit the vote of 2 and close before 2 has a quorum decision. 2 would never learn of that
    // commit, and could not record a new disk of 1.
    // rule: stored-report-needs-quorum
    if (!mayCommit) return undefined
    const { incarnation } = self
    const term = this.#term
    const length = journal.storedLength < kernel.log.openedAt ? 0 : journal.storedLength
    if (length === this.#orderedLength) return undefined
    const mayPutOff = !mustOrder && this.#mayPutOff(length)
    // Even when an ordered report is due, the direct one comes first: it shows the others that none was lost.
    // rule: memory-commits-need-no-direct-report
    const isDirect = mayPutOff && length > this.#sentLength && rules.waitsForDisks
    if (mayPutOff && !isDirect && this.#orderedLength >= this.#dueLength) return undefined
    const fingerprint = kernel.checksumAt(length) ?? NO_FINGERPRINT
    this.#sentLength = length
    if (isDirect) return { type: GroupMessage.DIRECT_STORED, incarnation, term, directoryId, fingerprint, length }
    this.#orderedLength = length
    this.#comparedLength = Math.max(this.#comparedLength, length)
    return { type: GroupMessage.STORED, incarnation, term, directoryId, fingerprint, length }
  }

  /** True if the ordered report of this length may wait. */
  #mayPutOff(length: number): boolean {
    const { mayHaveGaps, usesDirectReports } = this.#context
    if (!usesDirectReports) return false
    // rule: direct-reports-need-safe-delivery
    if (mayHaveGaps) return false
    // After a disk error the length is 0. That report must not wait, or the others would count entries that the disk
    // may have lost.
    // rule: withdrawal-is-ordered
    if (length < this.#orderedLength) return false
    // A majority may have secured a change without this replica, whose readiness and vote depend on its own report. If
    // the disk of 3 is the last to store a new term, 3 would otherwise not be ready until a second later.
    // rule: changes-are-reported-in-order
    if (this.#orderedLength < this.#direct.changedAt) return false
    // Without this rule, if 1 commits a change of voters and closes while 2 has lost a direct report, 2 would never
    // learn of that commit.
    // rule: unsteady-term-orders-reports
    return this.#direct.isSteady
  }

  /** A report that cannot be compared counts only if it commits nothing. */
  check({ fingerprint, length }: StoredMessage): 'counts' | 'ignored' | 'different' {
    const { kernel } = this.#context
    const result = kernel.compare({ length, fingerprint })
    if (result === 'different') return result
    return result === 'equal' || length <= kernel.log.committed ? 'counts' : 'ignored'
  }
}
