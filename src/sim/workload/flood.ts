// Bulk load for raw packets and group clients: some senders keep a backlog of large messages.

import type { SimHost } from '../host.js'
import type { WorkloadPlan } from '../scenario.js'

export interface FloodPlan {
  /** The number of hosts, from the first, that flood. */
  readonly senders: number
  readonly length: number
  /** Every `everyMs`, a sender refills its undelivered messages to this number. */
  readonly backlog: number
  readonly everyMs: number
  readonly untilMs: number
}

/** The flood that a host sends at this time, if any. */
export function floodOf({ flood }: WorkloadPlan, host: SimHost, now: number): FloodPlan | undefined {
  return flood !== undefined && host.index < flood.senders && now < flood.untilMs ? flood : undefined
}
