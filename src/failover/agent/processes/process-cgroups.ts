// Gives commands a cgroup each, below the scope that systemd has delegated to the guard. No other cgroup is ever
// changed. In: the scope's name, and spawns. Out: cgroup directories, and the processes in them.

import { basename, join } from 'node:path'
import type { Host } from '../host/host.js'
import { readProcessFile } from './process-table.js'

const PROCESSES = 'cgroup.procs'

/** The directory of that scope. Undefined unless this process is in it, on the unified hierarchy. */
export function delegatedCgroup(
  host: Host,
  scope: string | undefined,
  membership: string = readProcessFile(host, host.pid, 'cgroup'),
  root = '/sys/fs/cgroup',
): string | undefined {
  const folder = join(root, /^0::(.*)$/m.exec(membership)?.[1] ?? '')
  // rule: only-own-scope-is-changed
  if (basename(folder) !== `${scope}.scope`) return undefined
  return host.files.existsSync(join(folder, PROCESSES)) ? folder : undefined
}

/**
 * Calls `spawn` while this process is in a new cgroup below `parent`, because a child that is moved later may already
 * have forked. Returns no cgroup if the kernel refuses a step.
 */
export function inNewCgroup<Result>(
  host: Host,
  parent: string | undefined,
  spawn: () => Result,
): readonly [Result, string?] {
  if (parent === undefined) return [spawn()]
  const cgroup = join(parent, `command-${host.randomUUID()}`)
  const hasEntered = succeeds(() => host.files.mkdirSync(cgroup)) && enter(host, cgroup)
  let isUsed = false
  try {
    const result = spawn()
    isUsed = hasEntered && enter(host, parent)
    return isUsed ? [result, cgroup] : [result]
  } finally {
    if (!isUsed) {
      enter(host, parent)
      removeCgroup(host, cgroup)
    }
  }
}

export function cgroupProcesses(host: Host, cgroup: string | undefined): readonly number[] {
  try {
    return cgroup === undefined
      ? []
      : (host.files.readFileSync(join(cgroup, PROCESSES), 'latin1').match(/\d+/g) ?? []).map(Number)
  } catch {
    return []
  }
}

/** A cgroup that cannot be removed now is removed with the scope. */
export function removeCgroup(host: Host, cgroup: string | undefined): void {
  if (cgroup !== undefined) succeeds(() => host.files.rmdirSync(cgroup))
}

function enter(host: Host, cgroup: string): boolean {
  return succeeds(() => host.files.writeFileSync(join(cgroup, PROCESSES), `${host.pid}`))
}

function succeeds(act: () => void): boolean {
  try {
    act()
    return true
  } catch {
    return false
  }
}
