// Where the counters of a restored service continue. A backup does not show the fencing tokens and job ids that were
// issued after it, so they continue above a bound that grows with the time. In: a backup's state and times. Out: a
// floor in microseconds. ../../coordination/fencing/grant-gate.ts keeps tokens below that bound.
//
// Job ids, and tokens that were already over a day ahead in the backup, continue from the clock of the restoring node.
// That clock must not have gone back between two restores, and no other clock may have been 23 hours ahead of it.

import { traitsOf } from '../../base/service-traits.js'
import { RESTORE_LEAD_MICROS } from '../../coordination/fencing/grant-gate.js'
import type { ConnectedMachine } from '../../coordination/state-machine/connections.js'
import { JUMP_LIMIT_MICROS } from '../../coordination/time/clock.js'
import { hasRule } from '../../replication/consensus/feature-rules.js'

/** The ceiling of a restored cluster may exceed its last stamp by this much more than the usual lead. */
const TOLERANCE_MICROS = 60_000_000

export interface BackupOrigin {
  readonly takenAt: number
  /** The feature level of the service in the backup. The restored log has at least this level. */
  readonly featureLevel: number
}

export function counterFloor(
  service: string,
  { gate, time }: ConnectedMachine<unknown>,
  restoredAt: number,
  { takenAt, featureLevel }: BackupOrigin,
): number {
  const { counter } = traitsOf(service)
  // rule: restored-job-ids-lead
  if (counter === 'job ids') return restoredAt + RESTORE_LEAD_MICROS
  if (counter !== 'fencing tokens') return restoredAt
  const lead = gate!.bound - Math.max(takenAt, time.timeOfDay)
  const leading = Math.min(restoredAt + lead, Math.max(gate!.bound, JUMP_LIMIT_MICROS))
  // rule: restore-keeps-greater-lead
  if (lead > RESTORE_LEAD_MICROS + TOLERANCE_MICROS) return leading + RESTORE_LEAD_MICROS
  // From level 5 on, the cluster raises the tokens when it starts, and does not depend on the clock of this node.
  // rule: restored-tokens-lead
  return hasRule(featureLevel, 'clockedTokenCeiling') ? 0 : restoredAt + RESTORE_LEAD_MICROS
}
