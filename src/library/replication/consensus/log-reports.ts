// What a follower reports about its log in an open term: how much of it is on disk, and its checksum. In: the log, and
// the reports of others. Out: STORED and CHECKSUM messages, and whether a report is about this log.

import type { ReplicaContext } from './context.js'
import { GroupMessage, type StoredMessage } from './messages.js'
import { type Fingerprint, NO_FINGERPRINT, type Term } from './term.js'

export class LogReports {
  readonly #context: ReplicaContext
  readonly #term: Term
  /** The stored log length that this replica last reported, with a checksum and without one. */
  #storedLength = 0
  #plainLength = 0
  /** The highest index whose checksum this replica has sent. */
  #comparedLength = 0

  constructor(context: ReplicaContext, term: Term) {
    this.#context = context
    this.#term = term
  }

  /** Sends the checksum of the committed entries, unless a report has covered them. */
  sendChecksum(): void {
    const { comparison, memory } = this.#context
    // rule: followers-send-checksums
    if (memory.log.committed <= this.#comparedLength) return
    this.#comparedLength = memory.log.committed
    comparison.report(this.#term, true)
  }

  /** Each report is repeated without its checksum while a member may run an older release. */
  takeStored(): StoredMessage | undefined {
    const { comparison, journal, memory, options, mayCommit } = this.#context
    const { directoryId, self } = options
    if (directoryId === undefined || !memory.log.isDurable) return undefined
    // The others may commit on this report and close, so this replica must be able to commit the same entries.
    // rule: stored-report-needs-quorum
    if (!mayCommit) return undefined
    const length = journal.storedLength < memory.log.openedAt ? 0 : journal.storedLength
    let fingerprint: Fingerprint | undefined
    if (length !== this.#storedLength) {
      this.#storedLength = length
      this.#comparedLength = Math.max(this.#comparedLength, length)
      fingerprint = memory.checksumAt(length) ?? NO_FINGERPRINT
    } else if (length !== this.#plainLength && !comparison.areAllComparing) this.#plainLength = length
    else return undefined
    return {
      type: GroupMessage.STORED,
      incarnation: self.incarnation,
      term: this.#term,
      directoryId,
      fingerprint,
      length,
    }
  }

  /** A report that cannot be compared counts only if it commits nothing, or comes from an older release. */
  check({ fingerprint, length }: StoredMessage): 'counts' | 'ignored' | 'different' {
    if (fingerprint === undefined) return 'counts'
    const { comparison, memory } = this.#context
    const result = comparison.compare({ length, fingerprint })
    if (result === 'different') return result
    return result === 'equal' || length <= memory.log.committed ? 'counts' : 'ignored'
  }
}
