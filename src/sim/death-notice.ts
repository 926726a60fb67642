// The death notice of one incarnation of a simulated node: the datagram that its host sends to the peers after a crash.
// The simulation forges no notices, so the authenticating secret is a counter and serves as its own hash. Input: the
// recipients that the node lists. Output: the datagram.

import { writeU32 } from '../base/wire/cursor.js'
import {
  DEATH_HASH_LENGTH,
  DEATH_NOTICE_LENGTH,
  DEATH_SECRET_LENGTH,
  writeDeathNotice,
} from '../base/wire/death-notice.js'
import type { OwnDeathNotice } from '../engine/totem/types.js'

/** The delays after a crash at which copies of the notice are sent. The real sender takes about 60 ms to start. */
export const NOTICE_COPIES_MS: readonly number[] = [60, 80, 160]

export class SimDeathNotice implements OwnDeathNotice {
  readonly datagram: Uint8Array
  readonly hash: Uint8Array
  recipients: readonly number[] = []

  constructor(nodeId: number, incarnation: number) {
    const secret = new Uint8Array(DEATH_SECRET_LENGTH)
    writeU32(secret, 0, incarnation, false)
    this.datagram = writeDeathNotice(nodeId, secret)
    this.hash = toyHashOf(this.datagram)
  }

  setRecipients(nodeIds: readonly number[]): void {
    this.recipients = nodeIds
  }
}

export function toyHashOf(datagram: Uint8Array): Uint8Array {
  return datagram.slice(DEATH_NOTICE_LENGTH - DEATH_HASH_LENGTH, DEATH_NOTICE_LENGTH)
}
