// The time of day as commands carry it: microseconds since 1970. State machines read no clock of their own.

import { SYSTEM_TIMERS } from '../../core/timers.js'

const MICROSECONDS_PER_MS = 1000

export function clock(timers = SYSTEM_TIMERS): number {
  return timers.timeOfDay() * MICROSECONDS_PER_MS
}

export function dateOf(microseconds: number): Date {
  return new Date(microseconds / MICROSECONDS_PER_MS)
}
