// The configuration map keys in which the coordination server reports its counts of locks, jobs and other objects to
// its daemon.

/** The names of the counts. Each value is a u32. */
export const SHARED_COUNTS = [
  'locks',
  'lock_waiters',
  'orphaned_locks',
  'leaders',
  'jobs',
  'dead_letters',
  'map_entries',
  'retained_events',
  'checkpoints',
  'messages',
] as const

export type SharedCounts = Readonly<Record<(typeof SHARED_COUNTS)[number], number>>

/** The key for the time of the last report, in seconds since 1970 (u32, which wraps in 2106). */
export const SHARED_TIME_KEY = 'services.shared.time'
/** After this many seconds without a report, the coordination server is considered dead. */
export const SHARED_COUNTS_LAST_S = 30

export function sharedCountKey(name: keyof SharedCounts): string {
  return `services.shared.${name}`
}
