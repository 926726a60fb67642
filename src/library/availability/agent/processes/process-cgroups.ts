// Gives commands a cgroup each, below the scope that systemd has delegated to the guard. No other cgroup is ever
// changed. In: the scope's name, and spawns. Out: cgroup directories, and the processes in them.

import { randomUUID } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { readProcessFile } from './process-table.js'

const PROCESSES = 'cgroup.procs'

/** The directory of that scope. Undefined unless this process is in it, on the unified hierarchy. */
export function delegatedCgroup(
  scope: string | undefined,
  membership: string = readProcessFile(process.pid, 'cgroup'),
  root = '/sys/fs/cgroup',
): string | undefined {
  const folder = join(root, /^0::(.*)$/m.exec(membership)?.[1] ?? '')
  // rule: only-own-scope-is-changed
  if (basename(folder) !== `${scope}.scope`) return undefined
  return existsSync(join(folder, PROCESSES)) ? folder : undefined
}

/**
 * Calls `spawn` while this process is in a new cgroup below `parent`, because a child that is moved later may already
 * have forked. Returns no cgroup if the kernel refuses a step.
 */
export function inNewCgroup<Result>(parent: string | undefined, spawn: () => Result): readonly [Result, string?] {
  if (parent === undefined) return [spawn()]
  const cgroup = join(parent, `command-${randomUUID()}`)
  const hasEntered = succeeds(() => mkdirSync(cgroup)) && enter(cgroup)
  let isUsed = false
  try {
    const result = spawn()
    isUsed = hasEntered && enter(parent)
    return isUsed ? [result, cgroup] : [result]
  } finally {
    if (!isUsed) {
      enter(parent)
      removeCgroup(cgroup)
    }
  }
}

export function cgroupProcesses(cgroup: string | undefined): readonly number[] {
  try {
    return cgroup === undefined ? [] : (readFileSync(join(cgroup, PROCESSES), 'latin1').match(/\d+/g) ?? []).map(Number)
  } catch {
    return []
  }
}

/** A cgroup that cannot be removed now is removed with the scope. */
export function removeCgroup(cgroup: string | undefined): void {
  if (cgroup !== undefined) succeeds(() => rmdirSync(cgroup))
}

function enter(cgroup: string): boolean {
  return succeeds(() => writeFileSync(join(cgroup, PROCESSES), `${process.pid}`))
}

function succeeds(act: () => void): boolean {
  try {
    act()
    return true
  } catch {
    return false
  }
}
