// The replicated time of a service, in microseconds. Deadlines in this time are the same on every replica, so restarts
// and state transfers do not move them. In: the stamps of commands. Out: a time that never decreases.
// ./time-keeper.ts makes the stamps.

import { type Decoded, FLAG, recordOf, U53 } from '../../connection/codecs/codecs.js'

/**
 * The time stamp of a command. `reading`: the sender's estimate of the service time, or 0. `timeOfDay`: the median
 * of the nodes' wall clocks as the sender knows it; older releases send their own.
 */
export const TIME_STAMP = recordOf({ reading: U53, timeOfDay: U53 })
export type TimeStamp = Decoded<typeof TIME_STAMP>

/**
 * The replicated service time. `timeOfDay` is the wall clock in the last stamp that took effect. `isRunning` is false
 * while no replica has a clock.
 */
export const TIME_STATE = recordOf({ micros: U53, timeOfDay: U53, isRunning: FLAG })
export type TimeState = Decoded<typeof TIME_STATE>
export const NO_TIME: TimeState = { micros: 0, timeOfDay: 0, isRunning: false }

/** Applies a stamp to the time. Returns the same object if the stamp has no effect. */
export function stampedTime(state: TimeState, { reading, timeOfDay }: TimeStamp): TimeState {
  // rule: service-time-never-decreases
  if (reading > 0) return { micros: Math.max(state.micros, reading), timeOfDay, isRunning: true }
  // Otherwise all entries would expire when 3 joins with a wall clock that is an hour ahead.
  // rule: running-time-ignores-wall-clock
  if (state.isRunning) return state
  // The time always advances here, so that a second estimate has no effect.
  // rule: service-time-counts-downtime
  return { micros: state.micros + Math.max(1, timeOfDay - state.timeOfDay), timeOfDay, isRunning: true }
}
