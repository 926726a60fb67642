// Passive monitoring of component processes by polling /proc (spec: ais 9.8). In: process ids, and the kinds of exit
// that count as errors. Out: notifications of such exits. Must not know: the recovery policy.

import type { ErrorRecovery } from '../../../engine/config/amf/model.js'
import type { Host, HostTimer } from '../host/host.js'
import {
  endOf,
  type ListedProcess,
  lookUpProcess,
  ProcessEnd,
  type ProcessOutcome,
  readProcess,
  readProcesses,
} from '../processes/process-table.js'

export interface ProcessWatch {
  readonly component: string
  readonly pid: number
  /** The number of descendant generations to watch as well; -1 for all. */
  readonly depth: number
  /** A ProcessEnd bit mask of the kinds of exit that count as errors. */
  readonly ends: number
  readonly recovery: ErrorRecovery
}

interface WatchedProcess {
  readonly startTime: string
  /** A ProcessEnd bit mask of the kinds of exit that count as errors. */
  ends: number
}

interface WatchedProcesses extends ProcessWatch {
  /** The ProcessEnd bit mask for descendants that are discovered later. */
  ends: number
  /** The watched processes, keyed by process id. */
  readonly known: Map<number, WatchedProcess>
}

const LOOK_MS = 500
const ALL_ENDS = ProcessEnd.ZERO_EXIT | ProcessEnd.NON_ZERO_EXIT | ProcessEnd.ABNORMAL_END

export class ProcessWatches {
  readonly #host: Host
  readonly #failed: (watch: ProcessWatch) => void
  readonly #outcomeOf: (component: string, pid: number) => ProcessOutcome | undefined
  #watches: WatchedProcesses[] = []
  #timer: HostTimer | undefined

  /** `outcomeOf` returns the exit code, or the signal as text, of a process that the agent started itself. */
  constructor(
    host: Host,
    failed: (watch: ProcessWatch) => void,
    outcomeOf: (component: string, pid: number) => ProcessOutcome | undefined,
  ) {
    this.#host = host
    this.#failed = failed
    this.#outcomeOf = outcomeOf
  }

  /** Starts watching a process. Returns false if it does not exist. */
  start(watch: ProcessWatch): boolean {
    const process = readProcess(this.#host, watch.pid)
    if (process === undefined || process.ends !== undefined) return false
    const known = new Map([[watch.pid, { startTime: process.startTime, ends: watch.ends }]])
    this.#watches.push({ ...watch, known })
    this.#timer ??= this.#host.setInterval(() => this.look(), LOOK_MS).unref()
    return true
  }

  /**
   * Stops treating the exits in `ends` as errors, for one process or, if `pid` is undefined, for all processes of the
   * component. Returns false if no such process is watched.
   */
  stop(component: string, pid: number | undefined, isWithDescendants: boolean, ends: number): boolean {
    const own = this.#watches.filter(watch => watch.component === component)
    const meant = new Set(pid === undefined ? own.flatMap(({ known }) => [...known.keys()]) : [pid])
    if (pid !== undefined && isWithDescendants) {
      for (const [descendant] of descendantsOf(pid, -1, readProcesses(this.#host))) meant.add(descendant)
    }
    let hasStopped = false
    for (const watch of own) {
      for (const [id, process] of watch.known) {
        if (!meant.has(id)) continue
        process.ends &= ~ends
        hasStopped = true
      }
      if (pid === undefined || (pid === watch.pid && isWithDescendants)) watch.ends &= ~ends
    }
    this.#keep(watch => watch.ends !== 0 || [...watch.known.values()].some(process => process.ends !== 0))
    return hasStopped
  }

  forget(component: string): void {
    this.#keep(watch => watch.component !== component)
  }

  #keep(isKept: (watch: WatchedProcesses) => boolean): void {
    this.#watches = this.#watches.filter(isKept)
    if (this.#watches.length > 0) return
    this.#host.clearTimer(this.#timer)
    this.#timer = undefined
  }

  has(component: string): boolean {
    return this.#watches.some(watch => watch.component === component)
  }

  look(): void {
    const withDescendants = this.#watches.filter(({ depth }) => depth !== 0)
    if (withDescendants.length > 0) {
      const processes = readProcesses(this.#host)
      for (const { pid, depth, ends, known } of withDescendants) {
        for (const [id, { startTime }] of descendantsOf(pid, depth, processes)) {
          if (known.get(id)?.startTime !== startTime) known.set(id, { startTime, ends })
        }
      }
    }
    for (const watch of this.#watches) if (this.#hasFailed(watch)) this.#failed(watch)
    this.#keep(({ known }) => known.size > 0)
  }

  #hasFailed({ component, known }: WatchedProcesses): boolean {
    let hasFailed = false
    for (const [pid, { startTime, ends }] of known) {
      const process = lookUpProcess(this.#host, pid)
      if (process === 'unknown' || (process?.startTime === startTime && process.ends === undefined)) continue
      known.delete(pid)
      const outcome = this.#outcomeOf(component, pid)
      // Only the parent learns how a process exited. If the status is unknown, assume every kind of exit.
      const end = outcome === undefined ? (process?.ends ?? ALL_ENDS) : endOf(outcome)
      hasFailed ||= (end & ends) !== 0
    }
    return hasFailed
  }
}

/** Returns the live descendants of a process, up to `depth` generations; -1 means all. */
function descendantsOf(
  pid: number,
  depth: number,
  processes: ReadonlyMap<number, ListedProcess>,
): ReadonlyMap<number, ListedProcess> {
  const found = new Map<number, ListedProcess>()
  let parents = new Set([pid])
  for (let generation = 0; parents.size > 0 && generation !== depth; generation++) {
    const children = [...processes].filter(([, { parent, ends }]) => parents.has(parent) && ends === undefined)
    for (const [child, process] of children) found.set(child, process)
    parents = new Set(children.map(([child]) => child))
  }
  return found
}
