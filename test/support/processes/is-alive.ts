// Checks whether a process is running. A zombie counts as dead.

import { readFileSync } from 'node:fs'

export function isAlive(pid: number | string): boolean {
  try {
    return !/^\d+ \(.*\) Z/.test(readFileSync(`/proc/${pid}/stat`, 'latin1'))
  } catch {
    return false
  }
}
