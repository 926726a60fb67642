// The time of day as commands carry it: microseconds since 1970. State machines read no clock of their own.

import { SYSTEM_TIMERS } from '../../connection/core/timers.js'

const MICROSECONDS_PER_MS = 1000
/**
 * Differences of wall clocks never move a time or a counter beyond this. Such jumps add up, and the safe integers end
 * in 2255. The rest is room for deadlines, and for the time that really passes.
 */
export const JUMP_LIMIT_MICROS = Date.UTC(2220, 0) * MICROSECONDS_PER_MS

export function clock(timers = SYSTEM_TIMERS): number {
  return timers.timeOfDay() * MICROSECONDS_PER_MS
}

export function dateOf(microseconds: number): Date {
  return new Date(microseconds / MICROSECONDS_PER_MS)
}
