// Clocks, memory and load of this host, for the services that watch it.

import { readFileSync } from 'node:fs'
import { loadavg } from 'node:os'
import { isShortage } from '../../base/sys/shortage.js'
import type { HostReadings } from '../../engine/services/host-readings.js'

export const HOST_READINGS: HostReadings = {
  timeOfDayMs: Date.now,
  monotonicNs: process.hrtime.bigint,
  memoryUsedPercent: () => readMemoryUsedPercent('/proc/meminfo'),
  load15: () => loadavg()[2] ?? 0,
}

/** The percentage of memory in use. Undefined if the file cannot be read for now, and 0 on a system without it. */
export function readMemoryUsedPercent(path: string): number | undefined {
  try {
    return memoryUsedPercent(readFileSync(path, 'utf8'))
  } catch (error) {
    return isShortage(error) ? undefined : 0
  }
}

/**
 * Used memory (excluding file caches) plus used swap, as a percentage of memory plus swap. Rounded down, as in the C
 * daemon.
 */
export function memoryUsedPercent(meminfo: string): number {
  const kilobytes = (name: string): number => Number(new RegExp(`^${name}: +(\\d+) kB`, 'm').exec(meminfo)?.[1] ?? 0)
  const swapTotal = kilobytes('SwapTotal')
  const total = kilobytes('MemTotal') + swapTotal
  if (total === 0) return 0
  const files = kilobytes('Buffers') + kilobytes('Cached') + kilobytes('SReclaimable')
  const used = kilobytes('MemTotal') - kilobytes('MemFree') - files + swapTotal - kilobytes('SwapFree')
  return Math.floor((100 * Math.max(0, used)) / total)
}
