// Measures the time since the last stamp when no replica has a running clock. Each node measures it on its own wall
// clock, and no single node decides unless it is the only voter. In: the state, wall clocks. Out: microseconds.

import type { ConnectedMachine } from '../state-machine/connections.js'
import { lowerMedian } from './clock-offsets.js'

type TimedState = Pick<ConnectedMachine<unknown>, 'time' | 'offsets'>

/** The offset of a node's wall clock from the service time. Undefined if it would rest on one other node's clock. */
export function clockOffsetOf({ time, offsets }: TimedState, nodeId: number): number | undefined {
  // Otherwise, if 3 is two hours behind and writes last, 1 would add two hours when it returns.
  // rule: downtime-on-own-clock
  const offset = offsets.of(nodeId) ?? offsets.median
  if (offset !== undefined) return offset
  // rule: single-report-is-no-reference
  if (offsets.reports.length === 1) return undefined
  // Backups and older snapshots have no reports. The last stamp has the median clock, but that of an older release has
  // its sender's. The service time itself started from another reading of a wall clock, so take the later of the two.
  // rule: last-writer-is-no-reference
  return Math.max(time.timeOfDay - time.micros, 0)
}

/** Combines the downtimes that nodes have measured. Undefined if they are fewer than `needed`. */
export function agreedDowntime(measured: readonly number[], needed: number): number | undefined {
  // rule: downtime-needs-two-clocks
  if (measured.length < needed) return undefined
  // Otherwise all entries would expire when 3 boots with a clock that is two hours ahead.
  // rule: downtime-is-the-median
  return Math.max(0, lowerMedian(measured))
}
