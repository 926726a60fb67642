// Notices that a state which was in use has been replaced by an empty one, so that the loss is reported. In: what this
// replica hears of other logs while it follows none. Out: whether the log that it then follows has lost all that.

import type { ReadonlyLog } from './log.js'
import { compareTerms, type Fingerprint, NO_FINGERPRINT, NO_TERM, sameFingerprint } from './term.js'

export class UsedState {
  /** NO_FINGERPRINT if the id is unknown. */
  #stateId: Fingerprint | undefined

  /** True if this replica has heard of a used state since it last started to follow a log. */
  get isKnown(): boolean {
    return this.#stateId !== undefined
  }

  /** A member has reported this state as used. */
  reported(stateId: Fingerprint): void {
    this.#stateId = stateId
  }

  /** A marker has announced the transfer of a used state. */
  announced(): void {
    this.#stateId ??= NO_FINGERPRINT
  }

  /** This replica drops its log for a new state. */
  givenUp(log: ReadonlyLog): void {
    if (!log.isUnused) this.#stateId ??= log.stateId
  }

  /** Call this when the replica starts to follow a log. Returns true if that log is empty, and a used state is gone. */
  isEmptiedBy(log: ReadonlyLog): boolean {
    const wasOtherInUse = this.#stateId !== undefined && !sameFingerprint(this.#stateId, log.stateId)
    this.#stateId = undefined
    return wasOtherInUse && log.isUnused && compareTerms(log.written, NO_TERM) === 0
  }
}
