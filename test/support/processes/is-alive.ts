// Checks whether a process is running. A zombie counts as dead, except on a system without /proc.

import { existsSync, readFileSync } from 'node:fs'

const hasProcessTable = existsSync('/proc/self/stat')

export function isAlive(pid: number | string): boolean {
  try {
    if (!hasProcessTable) return process.kill(Number(pid), 0)
    return !/^\d+ \(.*\) Z/.test(readFileSync(`/proc/${pid}/stat`, 'latin1'))
  } catch {
    return false
  }
}
