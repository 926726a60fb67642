// The time since this host has started, in ms: the same in all its processes, and it goes on while the host is asleep.

import { uptime } from 'node:os'

const MS_PER_SECOND = 1000

export function hostClock(): number {
  return uptime() * MS_PER_SECOND
}
