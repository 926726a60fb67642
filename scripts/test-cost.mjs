// Measures the CPU time of tests. Linux adds a process's time to its parent's when the parent collects it, so the time
// of a process that outlives its parent is missing.
import { existsSync, readFileSync } from 'node:fs'

const STAT_FILE = '/proc/self/stat'
const TICKS_PER_SECOND = 100

/** @returns {number} */
function childCpuSeconds() {
  const [user, system] = readFileSync(STAT_FILE, 'utf8').split(') ').at(-1).split(' ').slice(13, 15).map(Number)
  return (user + system) / TICKS_PER_SECOND
}

/**
 * Returns a function that describes the time since `startMs`, and the CPU time of the children that have exited since
 * its last call.
 * @returns {(startMs: number) => string}
 */
export function createCostMeter() {
  let counted = existsSync(STAT_FILE) ? childCpuSeconds() : undefined
  return startMs => {
    const seconds = (performance.now() - startMs) / 1000
    if (counted === undefined) return `${Math.round(seconds)} s`
    const used = childCpuSeconds() - counted
    counted += used
    return `${Math.round(seconds)} s, ${Math.round(used)} CPU s, ${(used / seconds).toFixed(2)} cores`
  }
}
