// The time of day as commands carry it: microseconds since 1970. State machines read no clock of their own.

const MICROSECONDS_PER_MS = 1000

export function clock(): number {
  return Date.now() * MICROSECONDS_PER_MS
}

export function dateOf(microseconds: number): Date {
  return new Date(microseconds / MICROSECONDS_PER_MS)
}
