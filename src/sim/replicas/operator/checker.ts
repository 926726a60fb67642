// Checks the guarantees to clients during administrative operations. It sees only what applications see: state machine
// calls, results and data loss reports. Input: those events, and the kinds of loss that the current operation permits.
// Output: the first violation.

import type { DiskFault } from './node-disk.js'
import { eventsMissingIn, type StateNode, StateTree, writeMissingIn } from './state-tree.js'

/** The events that a history can cover. A campaign that never hits one of them has not tested it. */
export const OPERATOR_SIGHTS = [
  'clean rolling restart',
  'killed rolling restart',
  'stop of all',
  'power cut',
  'start with a majority',
  'upgrade',
  'old replica refused',
  'restore',
  'old cluster refused',
  'voters changed',
  'directory damaged',
  'last batch dropped',
  'waited for an unread directory',
  'flushed',
  'committed by direct reports',
  'locks recovered',
  'continued alone',
  'ring paused',
  'roll onto new disks',
  'loss reported',
  'forced recovery',
] as const
export type OperatorSight = (typeof OPERATOR_SIGHTS)[number] | `disk ${DiskFault}` | `${string} while ${string}`

export const RECOVERED = 'recovered'

/**
 * Why acknowledged writes may be lost. `memory`: they were not on disk, and too many replicas were killed. `locks`: the
 * same, but the state machine must be notified. `merge`: two sides were quorate. `forced`: a forced recovery. Only the
 * last two permit the loss of writes that were on disk.
 */
export type Excuse = 'memory' | 'locks' | 'merge' | 'forced'

export interface CheckedProcess {
  readonly name: string
  readonly state: StateNode
  /** The process's earlier states that were replaced by a snapshot. */
  readonly replaced: StateNode[]
  /** The number of data loss reports from this process. */
  losses: number
}

export class OperatorChecker {
  readonly sights = new Set<OperatorSight>()
  readonly tree = new StateTree()
  answers = 0
  /** The first violation. It is not thrown, because a replica treats an error from `apply` as the command's result. */
  violation: string | undefined
  readonly #tell: (line: string) => void
  readonly #excuses = new Set<Excuse>()
  /** The last acknowledged write on each diverging branch of the history, since the replicas last converged. */
  #acknowledged: readonly StateNode[] = []
  /** For each diverging branch of the history, the last state that was reported to be on disk. */
  #stored: readonly StateNode[] = []
  #losses = 0

  constructor(tell: (line: string) => void) {
    this.#tell = tell
  }

  /** Permits one kind of data loss until the replicas agree again. */
  excuse(excuse: Excuse): void {
    if (!this.#excuses.has(excuse)) this.#tell(`(writes may be lost: ${excuse})`)
    this.#excuses.add(excuse)
  }

  isExcused(excuse: Excuse): boolean {
    return this.#excuses.has(excuse)
  }

  /** The writes that a read must see if it starts now. */
  get mark(): readonly StateNode[] {
    return this.#acknowledged
  }

  /** Returns the state after a write. */
  applied({ name, state }: CheckedProcess, write: string): StateNode {
    const { size } = this.tree
    const next = this.tree.after(state, write)
    // The state is already known if the replica is catching up or replaying its log.
    if (next.id < size) return next
    this.#tell(`  ${name} commits ${write} at ${next.depth}`)
    for (let node = state; node.parent !== undefined; node = node.parent) {
      if (node.event === write) this.violated(`${name} applies '${write}' a second time`)
    }
    if (this.#excuses.size === 0) this.#requireWrites(state, this.#acknowledged, `${name} continues`)
    return next
  }

  acknowledged(write: StateNode, isOnDisk: boolean): void {
    this.answers++
    write.isAcknowledged = true
    this.#acknowledged = withTip(this.#acknowledged, write)
    if (isOnDisk) this.stored(write)
  }

  /** Records a replica's report that this state is on a majority of disks. */
  stored(state: StateNode): void {
    this.#stored = withTip(this.#stored, state)
  }

  /** Checks a read after `sync`. */
  read({ name, state }: CheckedProcess, mark: readonly StateNode[]): void {
    if (this.#excuses.size === 0) this.#requireWrites(state, mark, `${name} reads`)
  }

  lossReported(process: CheckedProcess, message: string): void {
    this.#tell(`  ${process.name} reports: ${message}`)
    if (this.#excuses.size === 0) this.violated(`${process.name} reports a loss without cause: ${message}`)
    this.sights.add('loss reported')
    process.losses++
    this.#losses++
  }

  /** Records that the cluster was restored from a backup of this state. */
  restoredFrom(state: StateNode): void {
    this.#acknowledged = [state]
    this.#stored = [state]
  }

  /**
   * Checks the state on which all replicas have converged. `isOnDisks` means that it was durable and no directory was
   * lost.
   */
  agreed(state: StateNode, processes: readonly CheckedProcess[], isOnDisks: boolean): void {
    const excuses = this.#excuses
    if (excuses.size === 0) this.#requireWrites(state, this.#acknowledged, 'the replicas agree')
    if (!excuses.has('merge') && !excuses.has('forced'))
      this.#requireWrites(state, this.#stored, 'after a flush, all agree')
    for (const tip of this.#acknowledged) {
      const lost = writeMissingIn(state, tip)
      if (lost === undefined) continue
      if (excuses.has('locks') && !excuses.has('forced') && !excuses.has('merge')) {
        if (eventsMissingIn(tip, state).some(({ event }) => event.startsWith(RECOVERED))) {
          this.sights.add('locks recovered')
        } else this.violated(`'${lost.event}' is lost, and the state machine is not notified`)
      } else if (isOnDisks && !excuses.has('locks') && this.#losses === 0)
        this.violated(`'${lost.event}' is lost, and no node reports it`)
    }
    for (const process of processes) {
      const lost = process.replaced.map(old => writeMissingIn(state, old)).find(write => write !== undefined)
      if (lost !== undefined && process.losses === 0 && !excuses.has('locks')) {
        this.violated(`${process.name} had '${lost.event}', and does not report its loss`)
      }
      process.replaced.length = 0
      process.losses = 0
    }
    this.#acknowledged = [state]
    this.#stored = this.#stored.filter(tip => writeMissingIn(state, tip) === undefined)
    this.#losses = 0
    excuses.clear()
  }

  #requireWrites(state: StateNode, tips: readonly StateNode[], what: string): void {
    for (const tip of tips) {
      const lost = writeMissingIn(state, tip)
      if (lost !== undefined) this.violated(`${what} without '${lost.event}', which was acknowledged`)
    }
  }

  violated(message: string): void {
    this.violation ??= message
  }
}

/** Adds a state to a list that keeps only the latest state of each branch of the history. */
function withTip(tips: readonly StateNode[], state: StateNode): readonly StateNode[] {
  const others = tips.filter(tip => eventsMissingIn(state, tip).length > 0)
  return others.some(tip => eventsMissingIn(tip, state).length === 0) ? others : [...others, state]
}
