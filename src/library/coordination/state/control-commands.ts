// The commands of feature level 3 that replicas send for themselves, and that no service's state machine gets.

import { type Decoded, listOf, recordOf, U53, variantOf } from '../../codecs/codecs.js'

export const CONTROL_COMMAND = variantOf({
  /** Asks the replicas that have a clock for a `tell`. */
  ask: [1, recordOf({ id: U53 })],
  /** A clock reading. Its stamp was made after the `ask` commands with these ids. */
  tell: [2, recordOf({ ids: listOf(U53) })],
  /** No replica has replied. If the service time is still `micros`, it continues by the time of day. */
  estimate: [3, recordOf({ micros: U53 })],
  /** Releases what the replica of that absence and its clients own, unless it has returned. */
  evict: [4, recordOf({ number: U53 })],
})
export type ControlCommand = Decoded<typeof CONTROL_COMMAND>
