// Watches processes of components from outside (spec: ais 9.8), by looking at /proc. In: process ids, which ends are
// errors. Out: word of such ends. Must not know: what follows from it.

import type { ErrorRecovery } from '../../../engine/config/amf/model.js'
import {
  endOf,
  type ListedProcess,
  ProcessEnd,
  type ProcessOutcome,
  readProcess,
  readProcesses,
} from './process-table.js'

export interface ProcessWatch {
  readonly component: string
  readonly pid: number
  /** Generations of descendants that are watched, too; -1 for all. */
  readonly depth: number
  /** Of ProcessEnd: which ones are errors. */
  readonly ends: number
  readonly recovery: ErrorRecovery
}

interface WatchedProcess {
  readonly startTime: string
  /** Of ProcessEnd: which ones are errors. */
  ends: number
}

interface WatchedProcesses extends ProcessWatch {
  /** Of processes that are found later. */
  ends: number
  /** By process id. */
  readonly known: Map<number, WatchedProcess>
}

const LOOK_MS = 500
const ALL_ENDS = ProcessEnd.ZERO_EXIT | ProcessEnd.NON_ZERO_EXIT | ProcessEnd.ABNORMAL_END

export class ProcessWatches {
  readonly #failed: (watch: ProcessWatch) => void
  readonly #outcomeOf: (component: string, pid: number) => ProcessOutcome | undefined
  #watches: WatchedProcesses[] = []
  #timer: NodeJS.Timeout | undefined

  /** `outcomeOf`: exit code, or the signal in words, of a process that this program has started itself. */
  constructor(
    failed: (watch: ProcessWatch) => void,
    outcomeOf: (component: string, pid: number) => ProcessOutcome | undefined,
  ) {
    this.#failed = failed
    this.#outcomeOf = outcomeOf
  }

  /** False if there is no such process. */
  start(watch: ProcessWatch): boolean {
    const process = readProcess(watch.pid)
    if (process === undefined || process.ends !== undefined) return false
    const known = new Map([[watch.pid, { startTime: process.startTime, ends: watch.ends }]])
    this.#watches.push({ ...watch, known })
    this.#timer ??= setInterval(() => this.look(), LOOK_MS).unref()
    return true
  }

  /**
   * Such ends of the process are no errors any more; `pid` undefined: of all processes of the component. False if no
   * such process is watched.
   */
  stop(component: string, pid: number | undefined, isWithDescendants: boolean, ends: number): boolean {
    const own = this.#watches.filter(watch => watch.component === component)
    const meant = new Set(pid === undefined ? own.flatMap(({ known }) => [...known.keys()]) : [pid])
    if (pid !== undefined && isWithDescendants) {
      for (const [descendant] of descendantsOf(pid, -1, readProcesses())) meant.add(descendant)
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
    clearInterval(this.#timer)
    this.#timer = undefined
  }

  has(component: string): boolean {
    return this.#watches.some(watch => watch.component === component)
  }

  look(): void {
    const withDescendants = this.#watches.filter(({ depth }) => depth !== 0)
    if (withDescendants.length > 0) {
      const processes = readProcesses()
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
      const process = readProcess(pid)
      if (process?.startTime === startTime && process.ends === undefined) continue
      known.delete(pid)
      const outcome = this.#outcomeOf(component, pid)
      // Its parent knows how a process has ended, and nobody else. Then it may be any of them.
      const end = outcome === undefined ? (process?.ends ?? ALL_ENDS) : endOf(outcome)
      hasFailed ||= (end & ends) !== 0
    }
    return hasFailed
  }
}

/** `depth`: how many generations; -1 for all. */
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
