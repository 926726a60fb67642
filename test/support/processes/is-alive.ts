// Whether a process runs. One that has ended and that nobody waits for is still there, and dead.

import { readFileSync } from 'node:fs'

export function isAlive(pid: number | string): boolean {
  try {
    return !/^\d+ \(.*\) Z/.test(readFileSync(`/proc/${pid}/stat`, 'latin1'))
  } catch {
    return false
  }
}
