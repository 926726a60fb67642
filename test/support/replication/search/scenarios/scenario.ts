// The frame of one random schedule: how the cluster starts, the moves to draw from, and the verdict at the end. The
// plain modes use `Scenario` itself. The other files of this folder add faults, and the promises that the manual makes
// about them. A scenario chooses no order of events: random.ts does.

import type { Prng } from '../../../../../src/sim/prng.js'
import { Violation } from '../checker.js'
import { Cluster, type Setup } from '../cluster.js'
import type { Fact } from '../facts.js'
import { type DiskChange, type Input, inputOf, type Message } from '../inputs.js'
import { Ledger } from '../ledger.js'
import {
  CHECK_MAJORITY,
  callsOf,
  endFaults,
  fault,
  faultsOf,
  finish,
  type Move,
  move,
  partitionsOf,
  stallsOf,
  startCluster,
  startsOf,
  timersOf,
} from '../moves.js'

/** The same moves, of which none is possible unless the condition holds. */
export function onlyIf(condition: () => boolean, moves: readonly Move[]): readonly Move[] {
  return moves.map(move => ({ ...move, isPossible: cluster => condition() && move.isPossible(cluster) }))
}

export class Scenario {
  readonly setup: Setup
  readonly cluster: Cluster
  protected readonly prng: Prng
  /** Ends the schedule early, so that `finish` sees this very state. */
  isOver = false

  constructor(setup: Setup, prng: Prng) {
    this.setup = setup
    this.cluster = new Cluster(setup)
    this.prng = prng
    setup.onInput = (input, slot) => this.onInput(input, slot)
    setup.onSent = message => this.onSent(message)
    setup.onFact = (fact, slot) => this.onFact(fact, slot)
  }

  start(): void {
    const start = this.prng.pick(startsOf(this.setup.mode))
    this.setup.trace?.(`a ${start} cluster of ${this.setup.names.join(', ')}`)
    startCluster(this.setup, start, this.cluster)
  }

  /** A schedule draws a few kinds of these. */
  get faults(): readonly Move[] {
    return faultsOf(this.setup)
  }

  get calls(): readonly Move[] {
    return callsOf(this.setup)
  }

  get timers(): readonly Move[] {
    return timersOf(this.setup)
  }

  /** Further kinds of move, which most schedules have. */
  get moves(): readonly (readonly Move[])[] {
    return []
  }

  finish(): void {
    const { setup, cluster, prng } = this
    for (const move of [prng.pick(stallsOf(setup)), CHECK_MAJORITY]) {
      if (!prng.chance(0.6) || !move.isPossible(cluster)) continue
      setup.trace?.(move.name)
      move.apply(cluster)
    }
    this.recover()
  }

  protected onInput(_input: Input, _slot: number): void {}

  protected onSent(_message: Message): void {}

  protected onFact(_fact: Fact, _slot: number): void {}

  /** Ends all faults, checks that the replicas serve, and returns their state. */
  protected recover(): string {
    this.setup.trace?.('all faults end')
    finish(this.cluster)
    return this.cluster.running.map(slot => this.cluster.summary(slot)!.applied).find(applied => applied !== '')!
  }

  /** Ends all faults where the replicas may wait for an operator. If they continue, the checker sees from what. */
  protected tryToWrite(): void {
    const { cluster } = this
    this.setup.trace?.('all faults end')
    endFaults(cluster)
    cluster.run()
    for (const slot of cluster.running) cluster.write(slot)
    cluster.run()
  }

  /** A move for each slot, named `VERB NODE`. */
  protected each(
    verb: string,
    cost: Move['cost'],
    isPossible: (slot: number) => boolean,
    apply: (slot: number) => void,
  ): readonly Move[] {
    const { slots, names } = this.setup
    return slots.map(slot =>
      move(
        `${verb} ${names[slot]}`,
        cost,
        () => isPossible(slot),
        () => apply(slot),
      ),
    )
  }

  protected readonly runs = (slot: number) => this.cluster.summary(slot) !== undefined

  protected stop(slots: readonly number[]): void {
    for (const slot of slots.filter(this.runs)) this.cluster.exit(slot)
  }

  /** Kills the process first, if one runs. */
  protected changeDisk(slot: number, change: DiskChange): void {
    this.stop([slot])
    this.cluster.input(slot, inputOf({ kind: 'disk change', change }))
  }

  /** New rings of all nodes. */
  protected get wholeRings(): readonly Move[] {
    return faultsOf(this.setup).filter(({ name }) => /^ring \d+ /.test(name))
  }

  /** Partitions in which one side gets the last messages, and the other does not. */
  protected get unevenPartitions(): readonly Move[] {
    const ends = [
      ['lost', 'uncertain'],
      ['uncertain', 'lost'],
    ] as const
    return partitionsOf(this.setup)
      .slice(1)
      .flatMap(sides =>
        ends.map(end =>
          fault(
            `ring ${sides.map(side => side.join('')).join('|')} ${end.join('|')}`,
            cluster => cluster.running.length > 0,
            cluster => cluster.reform(sides, end),
          ),
        ),
      )
  }
}

/** The faults of a plain mode, and a few more. A replica reports a loss only after faults that can cause one. */
export class SingleHistory extends Scenario {
  override get faults(): readonly Move[] {
    return [...super.faults, ...this.unevenPartitions]
  }

  protected override onFact(fact: Fact, slot: number): void {
    if (fact.kind === 'lost' && this.cluster.checker.recoveries === 'none')
      throw new Violation(`false alarm: ${this.setup.names[slot]} reports a loss of writes`)
  }
}

/**
 * The base of the scenarios in which acknowledged writes may be lost. No replica halts, unless a subclass allows it.
 */
export class ForkingHistory extends Scenario {
  protected readonly ledger = new Ledger()

  constructor(setup: Setup, prng: Prng) {
    super(setup, prng)
    this.cluster.checker = this.ledger
    this.cluster.permitsRecoveries = false
  }

  protected override onFact(fact: Fact, slot: number): void {
    if (fact.kind === 'failed') throw new Violation(`halt: ${this.setup.names[slot]} stops with ${fact.reason}`)
  }

  /** Returns the histories whose acknowledged write the state lacks. A replica must have reported that. */
  protected reportedLosses(state: string): readonly string[] {
    const lost = this.ledger.lostIn(state)
    if (lost.length === 0 || this.ledger.hasReportedLoss) return lost
    throw new Violation(`silent loss: the state is '${state}', but '${lost[0]}' was acknowledged`)
  }
}
