// Starts commands so that all their descendants can be found. It serves the guard of the availability manager, and
// `corosync-services lock`, `elect` and `take`. In: spawns. Out: a process family for each; orphans are reaped.
// Must not know what the commands are for, or when they have to stop.

import type { ChildProcess } from 'node:child_process'
import type { Host, HostTimer } from '../host/host.js'
import { inNewCgroup, removeCgroup } from './process-cgroups.js'
import { type FamilyIdentity, ProcessFamily, type ProcessScan, scanProcesses } from './process-family.js'
import { type MarkVariables, withNewMarks } from './process-marks.js'
import { readProcess } from './process-table.js'

const REVIEW_MS = 1000
/** Orphans that exit within this time are reaped after one scan. */
const REAP_MS = 50

export interface SupervisedChild {
  readonly child: ChildProcess
  /** Undefined if the command could not be started. */
  readonly family: ProcessFamily | undefined
}

export class ProcessSupervisor {
  readonly #host: Host
  readonly #families = new Set<ProcessFamily>()
  readonly #checks = new WeakSet<ProcessFamily>()
  /** The children whose exit status another part of this process collects. */
  readonly #children = new Set<number | undefined>()
  readonly #session: number | undefined
  readonly #reapers: readonly number[]
  readonly #warn: (line: string) => void
  #cgroup: string | undefined
  #isSubreaper = false
  #reaping: HostTimer | undefined

  constructor(host: Host, warn: (line: string) => void) {
    this.#host = host
    this.#session = readProcess(host, host.pid)?.session
    this.#reapers = ownLineage(host)
    this.#warn = warn
  }

  /** Makes this process the parent of all its orphaned descendants. `cgroup`: the result of `delegatedCgroup`. */
  start(cgroup?: string): void {
    this.#cgroup = cgroup
    this.#host.setInterval(() => this.#poll(), REVIEW_MS).unref()
    try {
      this.#host.native.becomeSubreaper()
      this.#isSubreaper = true
      this.#host.onSignal('SIGCHLD', () => this.#reapSoon())
    } catch (error) {
      const [reason] = (error as Error).message.split('\n')
      if (cgroup === undefined)
        this.#warn(`without a subreaper, a daemon that clears its environment may be missed: ${reason}`)
    }
  }

  /**
   * `spawn` must start one detached child, with the variables in its environment. `isCheck`: the command runs often,
   * and is not meant to leave processes behind. It gets no cgroup, because entering one takes milliseconds.
   */
  spawn(spawn: (variables: MarkVariables) => ChildProcess, isCheck = false): SupervisedChild {
    const inUse = [...this.#families].map(({ marks }) => marks)
    const [[child, marks], cgroup] = inNewCgroup(this.#host, isCheck ? undefined : this.#cgroup, () =>
      withNewMarks(this.#host, inUse, spawn),
    )
    const { pid } = child
    if (pid === undefined) {
      removeCgroup(this.#host, cgroup)
      return { child, family: undefined }
    }
    this.exempt(child)
    const family = this.adopt({
      pid,
      startTime: readProcess(this.#host, pid)?.startTime,
      marks,
      reapers: this.#reapers,
      cgroup,
    })
    if (isCheck) this.#checks.add(family)
    child.once('exit', () => this.#review())
    return { child, family }
  }

  /** Declares that a detached child of this process is no orphan. */
  exempt(child: ChildProcess): void {
    this.#children.add(child.pid)
    child.once('exit', () => this.#children.delete(child.pid))
  }

  /** Tracks a family, which an earlier supervisor may have started. */
  adopt(identity: FamilyIdentity): ProcessFamily {
    const known = [...this.#families].find(({ pid, marks }) => pid === identity.pid && marks?.id === identity.marks?.id)
    if (known !== undefined) return known
    const family = new ProcessFamily(this.#host, identity, () => this.#review())
    this.#families.add(family)
    family.gone.then(() => {
      this.#families.delete(family)
      removeCgroup(this.#host, identity.cgroup)
    })
    return family
  }

  #poll(): void {
    // Without a subreaper, a descendant that has lost its marks must be seen before its parent exits.
    if (!this.#isSubreaper && this.#families.size > 0) this.#review()
    for (const family of this.#families) if (!family.isAlive) this.#families.delete(family)
  }

  #reapSoon(): void {
    this.#reaping ??= this.#host
      .setTimeout(() => {
        this.#reaping = undefined
        if (this.#host.native.hasZombieChild()) this.#review()
      }, REAP_MS)
      .unref()
  }

  #review(): void {
    const families = [...this.#families]
    const scan = scanProcesses(this.#host, families)
    if (scan === undefined) return
    const orphans = this.#orphansIn(scan)
    const claimed = orphans.length === 0 ? [] : families.map(family => family.find(scan))
    const unmarked = new Map<ProcessFamily, number[]>(families.map(family => [family, []]))
    for (const pid of orphans) {
      if (scan.get(pid)!.ends !== undefined) this.#host.native.reapOrphan(pid)
      else if (!claimed.some(members => members.has(pid))) {
        for (const family of this.#possibleOrigins(pid, scan)) unmarked.get(family)!.push(pid)
      }
    }
    for (const family of families) family.update(scan, unmarked.get(family))
  }

  #orphansIn(scan: ProcessScan): readonly number[] {
    const children = this.#isSubreaper ? [...scan].filter(([, { parent }]) => parent === this.#host.pid) : []
    // No descendant of a command can be in this process's session.
    return children.flatMap(([pid, { session }]) => (this.#children.has(pid) || session === this.#session ? [] : [pid]))
  }

  /** An orphan without marks belongs to every command that may have started it, so it outlives none of them. */
  #possibleOrigins(pid: number, scan: ProcessScan): readonly ProcessFamily[] {
    // rule: unmarked-orphan-is-a-member
    const possible = [...this.#families].filter(family => family.mayHaveOrphaned(scan.get(pid)!))
    const likely = possible.filter(family => !this.#checks.has(family))
    if (likely.length > 1) {
      this.#warn(`process ${pid} descends from one of ${likely.length} commands, and is stopped with the first of them`)
    }
    return likely.length > 0 ? likely : possible
  }
}

/** This process and its ancestors. */
function ownLineage(host: Host): readonly number[] {
  const lineage = new Set([1])
  for (let pid = host.pid; pid > 0 && !lineage.has(pid); pid = readProcess(host, pid)?.parent ?? 0) lineage.add(pid)
  return [...lineage]
}
