// The host's uptime in ms. It is the same in all processes, and keeps advancing while the host is suspended.

import { uptime } from 'node:os'

const MS_PER_SECOND = 1000

export function hostClock(): number {
  return uptime() * MS_PER_SECOND
}
