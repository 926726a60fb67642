// What clients are promised while an operator works on the cluster. The judge sees only what applications see: calls of
// the state machine, results, and reports of loss. In: those, and which loss the current operation excuses. Out: the
// first violation.

import { eventsMissingIn, type StateNode, StateTree, writeMissingIn } from './state-tree.js'

/** The events that a history may contain; a campaign without one of these says nothing about it. */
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
  'flushed',
  'locks recovered',
  'continued alone',
  'loss reported',
  'forced recovery',
] as const
export type OperatorSight = (typeof OPERATOR_SIGHTS)[number]

export const RECOVERED = 'recovered'

/**
 * Why acknowledged writes may be lost. `memory`: they were not on disk, and too many replicas were killed. `locks`: the
 * same, and the state machine must be notified. `merge`: two sides were quorate. `forced`: by a forced recovery. Only
 * the last two excuse the loss of what was on disk.
 */
export type Excuse = 'memory' | 'locks' | 'merge' | 'forced'

export interface JudgedProcess {
  readonly name: string
  /** It supports feature level 1 only, and reports no loss. */
  readonly isOld: boolean
  readonly state: StateNode
  /** The states that it had when it got another one. */
  readonly replaced: StateNode[]
  /** Reports of loss. */
  losses: number
}

export class OperatorJudge {
  readonly sights = new Set<OperatorSight>()
  readonly tree = new StateTree()
  answers = 0
  /** The first one. It is not thrown, because a replica takes an error of `apply` for the command's result. */
  violation: string | undefined
  readonly #tell: (line: string) => void
  readonly #excuses = new Set<Excuse>()
  /** The last acknowledged write of each branch, since the replicas last agreed. */
  #acknowledged: readonly StateNode[] = []
  /** The same for what was reported to be on disk. */
  #stored: readonly StateNode[] = []
  #losses = 0

  constructor(tell: (line: string) => void) {
    this.#tell = tell
  }

  /** Holds until the replicas agree again. */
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
  applied({ name, state }: JudgedProcess, write: string): StateNode {
    const { size } = this.tree
    const next = this.tree.after(state, write)
    // A replica that is behind, or reads its directory, repeats what others did.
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

  /** A replica says that this state is on a majority of disks. */
  stored(state: StateNode): void {
    this.#stored = withTip(this.#stored, state)
  }

  /** A read after `sync`. */
  read({ name, state }: JudgedProcess, mark: readonly StateNode[]): void {
    if (this.#excuses.size === 0) this.#requireWrites(state, mark, `${name} reads`)
  }

  lossReported(process: JudgedProcess, message: string): void {
    this.#tell(`  ${process.name} reports: ${message}`)
    if (this.#excuses.size === 0) this.violated(`${process.name} reports a loss without cause: ${message}`)
    this.sights.add('loss reported')
    process.losses++
    this.#losses++
  }

  /** The cluster starts again from a backup of this state. */
  restoredFrom(state: StateNode): void {
    this.#acknowledged = [state]
    this.#stored = [state]
  }

  /** All replicas have this state. `isOnDisks`: the state was durable, and no directory was lost. */
  agreed(state: StateNode, processes: readonly JudgedProcess[], isOnDisks: boolean): void {
    const excuses = this.#excuses
    if (excuses.size === 0) this.#requireWrites(state, this.#acknowledged, 'the replicas agree')
    if (!excuses.has('merge') && !excuses.has('forced'))
      this.#requireWrites(state, this.#stored, 'after a flush, all agree')
    for (const tip of this.#acknowledged) {
      const lost = writeMissingIn(state, tip)
      if (lost === undefined) continue
      if (excuses.has('locks') && !excuses.has('forced') && !excuses.has('merge')) {
        if (eventsMissingIn(tip, state).some(({ event }) => event === RECOVERED)) {
          this.sights.add('locks recovered')
        } else this.violated(`'${lost.event}' is lost, and the state machine is not notified`)
      } else if (isOnDisks && !excuses.has('locks') && this.#losses === 0)
        this.violated(`'${lost.event}' is lost, and no node reports it`)
    }
    for (const process of processes) {
      const lost = process.replaced.map(old => writeMissingIn(state, old)).find(write => write !== undefined)
      if (lost !== undefined && process.losses === 0 && !process.isOld && !excuses.has('locks')) {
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

/** Keeps one state for each branch. */
function withTip(tips: readonly StateNode[], state: StateNode): readonly StateNode[] {
  const others = tips.filter(tip => eventsMissingIn(state, tip).length > 0)
  return others.some(tip => eventsMissingIn(tip, state).length === 0) ? others : [...others, state]
}
