// Keys of the configuration map in which the host of shared services tells its daemon how much programs share.

/** u32 each. */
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

/** When they were told: seconds since 1970, u32. */
export const SHARED_TIME_KEY = 'services.shared.time'
/** After this time without news, the host has died. */
export const SHARED_COUNTS_LAST_S = 30

export function sharedCountKey(name: keyof SharedCounts): string {
  return `services.shared.${name}`
}
