// Sets realtime scheduling for the executive's thread, as the C engine does (spec: config 14.3): round robin at the
// highest priority, or the highest ordinary priority if that fails. Runs on that thread. In: the configuration and the
// system calls. Out: warnings for requests that failed. Memory is not locked here: see docs/reference/daemon.md.

import { existsSync, writeFileSync } from 'node:fs'
import { setPriority } from 'node:os'
import type { LogSink } from '../../base/log-types.js'
import { errorText } from '../../engine/config/errors.js'
import type { SchedulingConfiguration } from '../../engine/config/types.js'

/** The lowest nice number, the highest ordinary priority. */
const NICE_HIGHEST = -20
const NICE_LOWEST = 19
/** The priority that the engine asks for: the top of SCHED_RR. */
const ROUND_ROBIN_PRIORITY = 99

/** The scheduling system calls. Each applies to the calling thread, and returns its failure or undefined on success. */
export interface SchedulingCalls {
  setRoundRobin(): SystemCallFailure | undefined
  setNice(nice: number): SystemCallFailure | undefined
  /** Moves the process to the root cgroup. Returns false if that does not exist or is not writable. */
  moveToRootCgroup(): boolean
}

interface SystemCallFailure {
  readonly code: string
  readonly errno: number
}

/** Applies the scheduling configuration. Returns true if the thread now uses round-robin scheduling. */
export function applyScheduling(wish: SchedulingConfiguration, calls: SchedulingCalls, log: LogSink): boolean {
  if (!wish.roundRobin) {
    const nice = niceOf(wish.priority)
    if (nice !== 0) setNice(nice, calls, log)
    return false
  }
  if (wish.moveToRootCgroup === 'yes') move(calls, log)
  let failure = calls.setRoundRobin()
  if (failure !== undefined && wish.moveToRootCgroup === 'auto') {
    move(calls, log)
    failure = calls.setRoundRobin()
  }
  if (failure === undefined) return true
  log('warning', 'MAIN', `Could not set SCHED_RR at priority ${ROUND_ROBIN_PRIORITY}: ${describe(failure)}`)
  setNice(NICE_HIGHEST, calls, log)
  return false
}

/** Without native code, only the nice value can be set. Outside Linux, it applies to the whole process. */
export function applyPortableScheduling(wish: SchedulingConfiguration, log: LogSink): void {
  const nice = wish.roundRobin ? NICE_HIGHEST : Math.max(NICE_HIGHEST, Math.min(niceOf(wish.priority), NICE_LOWEST))
  try {
    if (nice !== 0) setPriority(nice)
  } catch (error) {
    log('warning', 'MAIN', `Could not set priority ${nice}: ${errorText((error as { info?: unknown }).info)}`)
  }
}

function niceOf(priority: SchedulingConfiguration['priority']): number {
  return priority === 'max' ? NICE_HIGHEST : priority === 'min' ? NICE_LOWEST : priority
}

function move(calls: SchedulingCalls, log: LogSink): void {
  if (!calls.moveToRootCgroup()) log('warning', 'MAIN', "Can't open cgroups tasks file for writing")
}

function setNice(nice: number, calls: SchedulingCalls, log: LogSink): void {
  const failure = calls.setNice(nice)
  if (failure !== undefined) log('warning', 'MAIN', `Could not set priority ${nice}: ${describe(failure)}`)
}

function describe(failure: SystemCallFailure): string {
  return `${errorText(failure)} (${failure.errno})`
}

/**
 * Moves the process to the root cgroup, because cgroup v1 limits realtime CPU time per group. With cgroup v2, the root
 * group is the mount point itself. Writes `cgroup.procs`: the v1 file `tasks` would move only one thread, and the
 * executive is not the main thread.
 */
export function moveToRootCgroup(pid: number, mount = '/sys/fs/cgroup'): boolean {
  const group = existsSync(`${mount}/cpu/cpu.rt_runtime_us`) ? `${mount}/cpu` : mount
  try {
    writeFileSync(`${group}/cgroup.procs`, `${pid}\n`, { flag: 'r+' })
    return true
  } catch {
    return false
  }
}
