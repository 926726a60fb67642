// A process family: a command and all its descendants, whatever their session. In: its identity, which is plain data,
// so that another process can take over. Out: signals, and whether a member still runs.
//
// The members are the command's session, its cgroup, orphans with its marks (process-marks.ts), the members of earlier
// scans, and the children and sessions of all these.

import type { Host } from '../host/host.js'
import { cgroupProcesses } from './process-cgroups.js'
import { matchesMarks, type ProcessMarks, passOwnMarks, readMarks } from './process-marks.js'
import {
  GroupLife,
  type ListedProcess,
  listProcessIds,
  lookUpProcess,
  readProcess,
  signalGroup,
} from './process-table.js'

/** The start time distinguishes a process from a later one with the same id. */
export interface ProcessIdentity {
  readonly pid: number
  readonly startTime?: string | undefined
}

/** `pid` is the first process, which leads a session. The id may be reused while the family still runs. */
export interface FamilyIdentity extends ProcessIdentity {
  readonly marks?: ProcessMarks
  /** The processes that may inherit orphans: the supervisor and its ancestors. */
  readonly reapers?: readonly number[]
  readonly cgroup?: string | undefined
  /** The known members whose parent is not a member. */
  readonly roots?: readonly ProcessIdentity[]
  /** True once the first session is empty, so that its id proves nothing. */
  readonly hasLeftSession?: boolean
  readonly isTerminated?: true
}

/** All members, or only those in the first session. */
export type FamilyReach = 'all' | 'session'

export type ProcessScan = ReadonlyMap<number, ListedProcess & { readonly marks?: ProcessMarks }>

/** Bounds a scan on a host that starts processes all the time. */
const LISTINGS_MAX = 10
const POLL_MS = 5
/** SIGKILL is repeated, because a member may start a new group after a scan. */
const REPEAT_MS = 20
/** The longest interval for a process that cannot be killed, such as one that waits for a disk. */
const REPEAT_MAX_MS = 500

/** Reads all processes, and the marks of possible orphans of these families. Undefined if /proc cannot be listed. */
export function scanProcesses(host: Host, families: readonly ProcessFamily[]): ProcessScan | undefined {
  const scan = new Map<number, ListedProcess & { marks?: ProcessMarks }>()
  const seen = new Set<number>()
  const readsEnvironment = families.some(({ marks }) => marks?.isInEnvironment)
  let isComplete = true
  const lookUp = (pid: number): ListedProcess | undefined => {
    const found = lookUpProcess(host, pid)
    if (found !== 'unknown') return found
    isComplete = false
    return undefined
  }
  const read = (pid: number): void => {
    seen.add(pid)
    const first = lookUp(pid)
    const marks = first && families.some(each => each.mayHaveOrphaned(first)) && readMarks(host, pid, readsEnvironment)
    // A process that has exited meanwhile must not look like one without marks.
    const found = marks ? lookUp(pid) : first
    if (found === undefined) scan.delete(pid)
    else scan.set(pid, marks ? { ...found, marks } : found)
  }
  // A process may fork and exit during the scan. Its child then has a new parent, or is in the next listing.
  for (let listing = 0; listing < LISTINGS_MAX; listing++) {
    const added = listProcessIds(host)?.filter(pid => !seen.has(pid))
    if (added === undefined) return undefined
    if (added.length === 0) break
    for (const pid of added) read(pid)
    for (const [pid, { parent }] of scan) if (parent > 0 && !scan.has(parent)) read(pid)
  }
  return isComplete ? scan : undefined
}

export class ProcessFamily {
  readonly pid: number
  readonly marks: ProcessMarks | undefined
  /** Resolves when a scan has found no member. */
  readonly gone: Promise<void>
  readonly #host: Host
  readonly #given: FamilyIdentity
  readonly #rescan: () => void
  #members = new Map<number, Partial<Pick<ListedProcess, 'parent' | 'group' | 'session'>> & ProcessIdentity>()
  #hasLeftSession = false
  #isTerminated = false
  #isGone = false
  #resolveGone: () => void = () => {}

  /** `rescan` must call `update`. By default, it scans for this family alone. */
  constructor(host: Host, identity: FamilyIdentity, rescan?: () => void) {
    this.#host = host
    this.pid = identity.pid
    this.marks = identity.marks
    this.#given = identity
    this.#rescan = rescan ?? (() => this.update(scanProcesses(host, [this])))
    this.gone = new Promise(resolve => {
      this.#resolveGone = resolve
    })
    this.learn(identity)
  }

  get identity(): FamilyIdentity {
    const roots = [...this.#members.values()].filter(({ parent = 0 }) => !this.#members.has(parent))
    return {
      ...this.#given,
      roots: roots.map(({ pid, startTime }) => ({ pid, startTime })),
      hasLeftSession: this.#hasLeftSession,
      ...(this.#isTerminated && { isTerminated: true }),
    }
  }

  /** Adds what another process knows about this family. */
  learn({ pid, startTime, roots = [{ pid, startTime }], hasLeftSession = false, isTerminated }: FamilyIdentity): void {
    for (const root of roots) this.#members.set(root.pid, root)
    this.#hasLeftSession ||= hasLeftSession
    this.#isTerminated ||= isTerminated === true
    if (hasLeftSession && roots.length === 0) this.#end()
  }

  #end(): void {
    this.#members.clear()
    this.#isGone = true
    this.#resolveGone()
  }

  mayHaveOrphaned({ parent, startTime }: ListedProcess): boolean {
    return this.#given.reapers?.includes(parent) === true && Number(startTime) >= Number(this.#given.startTime)
  }

  /** The members in that scan, zombies included. `more`: processes that count as members anyway. */
  find(scan: ProcessScan, more: readonly number[] = []): ReadonlySet<number> {
    const found = new Set([...more, ...cgroupProcesses(this.#host, this.#given.cgroup)])
    for (const reaper of [0, ...(this.#given.reapers ?? [])]) found.delete(reaper)
    if (this.#ownsSession(scan)) found.add(this.pid)
    for (const [pid, each] of scan) {
      if (this.#members.get(pid)?.startTime === each.startTime) found.add(pid)
      // rule: marked-orphan-is-a-member
      if (this.mayHaveOrphaned(each) && matchesMarks(each.marks, this.marks)) found.add(pid)
    }
    for (let size = 0; size < found.size; ) {
      size = found.size
      for (const [pid, { parent, session }] of scan) if (found.has(parent) || found.has(session)) found.add(pid)
    }
    return found
  }

  #ownsSession(scan: ProcessScan): boolean {
    const { startTime } = this.#given
    const isReused = startTime !== undefined && (scan.get(this.pid)?.startTime ?? startTime) !== startTime
    return !this.#hasLeftSession && !isReused
  }

  /** Without a scan, the members stay as they are: unknown is not empty. */
  update(scan: ProcessScan | undefined, more: readonly number[] = []): void {
    if (scan === undefined || this.#isGone) return
    const members = [...this.find(scan, more)].flatMap(pid => {
      const found = scan.get(pid)
      return found === undefined || found.ends !== undefined ? [] : [{ ...found, pid }]
    })
    this.#members = new Map(members.map(member => [member.pid, member]))
    // The first group may have members that /proc does not show.
    const isUsed = (): boolean =>
      members.some(({ session }) => session === this.pid) || new GroupLife(this.#host, this.pid).isThere
    this.#hasLeftSession = !this.#ownsSession(scan) || !isUsed()
    if (this.#hasLeftSession && members.length === 0) this.#end()
  }

  /** Needs no scan while a known member runs, except to notice that the first session has become empty. */
  get isAlive(): boolean {
    if (this.#isGone) return false
    for (const { pid, startTime } of this.#members.values()) {
      const found = readProcess(this.#host, pid)
      if (found === undefined || found.startTime !== startTime || found.ends !== undefined) continue
      if (this.#hasLeftSession || found.session === this.pid) return true
    }
    this.#rescan()
    return !this.#isGone
  }

  /** True if the last scan has found a member outside the first session. */
  get hasDetached(): boolean {
    return [...this.#members.values()].some(({ session }) => session !== undefined && session !== this.pid)
  }

  /** Signals every member once, or only those in the first session. */
  signal(signal: NodeJS.Signals, reach: FamilyReach = 'all'): void {
    if (this.#isGone) return
    this.#rescan()
    const members = [...this.#members.values()].filter(({ session }) => reach === 'all' || session === this.pid)
    // A signal to a group also reaches the children that were forked since the scan.
    const groups = new Set(members.map(({ group = 0 }) => group))
    if (!this.#hasLeftSession) groups.add(this.pid)
    for (const group of groups) signalGroup(this.#host, group, signal)
  }

  /** Stops tracking the members. If this process is supervised itself, they then belong to its family. */
  disown(): void {
    this.#rescan()
    for (const pid of this.#members.keys()) passOwnMarks(this.#host, pid)
    this.#end()
  }

  /**
   * Sends SIGTERM once, because many servers take a second one as the order to exit without saving their data. With
   * `mayResume`, SIGCONT lets a stopped process handle it.
   */
  terminate(mayResume = true): void {
    // rule: sigterm-is-sent-once
    if (!this.#isTerminated) this.signal('SIGTERM')
    this.#isTerminated = true
    if (!mayResume) return
    for (const { pid, group = 0 } of this.#members.values())
      if (readProcess(this.#host, pid)?.isStopped) signalGroup(this.#host, group, 'SIGCONT')
  }

  /** Resolves with false if a member still runs after this time. */
  async exits(withinMs: number, reach: FamilyReach = 'all'): Promise<boolean> {
    const end = this.#host.monotonicMs() + withinMs
    while (this.isAlive && (reach === 'all' || !this.#hasLeftSession)) {
      if (this.#host.monotonicMs() >= end) return false
      await this.#host.pause(POLL_MS)
    }
    return true
  }

  /** Sends SIGKILL until no member is left. Resolves with false if one still runs after this time. */
  async kill(withinMs: number = Number.POSITIVE_INFINITY, reach: FamilyReach = 'all'): Promise<boolean> {
    for (let leftMs = withinMs, ms = REPEAT_MS; leftMs > 0; leftMs -= ms, ms = Math.min(2 * ms, REPEAT_MAX_MS)) {
      this.signal('SIGKILL', reach)
      if (await this.exits(Math.min(ms, leftMs), reach)) return true
    }
    return false
  }
}
