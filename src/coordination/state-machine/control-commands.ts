// The commands of feature level 4 that replicas send for themselves, and that no service's state machine gets.
//
// Three forms carry the sender's wall clock as their id. Releases before feature level 5 read them and ignore the
// clock: an `ask` without a stamp polls the wall clocks, a `tell` without a stamp replies to it, and an `ask` whose
// stamp has a reading reports the sender's offset (../time/clock-offsets.ts).

import { type Decoded, listOf, recordOf, U53, variantOf } from '../../connection/codecs/codecs.js'
import { CREDENTIAL_COPY } from './credential-copy.js'

export const CONTROL_COMMAND = variantOf({
  /** Requests a clock reading (`tell`) from the replicas that know the service time. */
  ask: [1, recordOf({ id: U53 })],
  /** A clock reading. Its stamp was made after the `ask` commands with these ids. */
  tell: [2, recordOf({ ids: listOf(U53) })],
  /**
   * Sent when no replica has a clock. If the service time is still `micros`, it advances by the difference between this
   * stamp's time of day and that of the last one.
   */
  estimate: [3, recordOf({ micros: U53 })],
  /**
   * Releases the resources of an absent replica and its clients, unless it has returned. `number` identifies the
   * absence.
   */
  evict: [4, recordOf({ number: U53 })],
  /** From feature level 6 on: replaces the copy of the credentials if it still has the stamp `replaces`. */
  credentials: [5, recordOf({ replaces: U53, copy: CREDENTIAL_COPY })],
})
export type ControlCommand = Decoded<typeof CONTROL_COMMAND>
