// Tells the members from which histories a log has recovered (../features.ts). Older releases would drop a STATUS with
// more fields, so a RECOVERIES message precedes it. In: those messages. Out: the histories of each reported log.

import type { ReadonlyLog } from '../log.js'
import { GroupMessage, type RecoveriesMessage, type WireStatus } from '../messages.js'
import { addressKey, type ReplicaAddress } from '../replica-id.js'
import { type Fingerprint, sameFingerprint } from '../term.js'

/** The message that must precede this status, if its log has ever been recovered. */
export function announcedRecoveriesOf(
  { incarnation, term }: WireStatus,
  log: ReadonlyLog,
): RecoveriesMessage | undefined {
  const { histories } = log.features
  if (histories.length <= 1) return undefined
  return { type: GroupMessage.RECOVERIES, incarnation, term, stateId: log.stateId, histories }
}

export class AnnouncedRecoveries {
  readonly #announced = new Map<string, RecoveriesMessage>()

  hear(sender: ReplicaAddress, message: RecoveriesMessage): void {
    this.#announced.set(addressKey(sender), message)
  }

  membersLeft(left: readonly ReplicaAddress[]): void {
    for (const member of left) this.#announced.delete(addressKey(member))
  }

  /** Undefined if the member has announced none for that state. */
  historiesOf(member: ReplicaAddress, stateId: Fingerprint): readonly Fingerprint[] | undefined {
    const message = this.#announced.get(addressKey(member))
    return message !== undefined && sameFingerprint(message.stateId, stateId) ? message.histories : undefined
  }
}
