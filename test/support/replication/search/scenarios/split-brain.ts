// Two ways in which an operator accepts that the history forks: both sides of a partition have quorum, or a recovery is
// forced on one. Each promises which side wins the merge, and that the other one reports its lost writes.

import { checkService } from '../availability.js'
import { Violation } from '../checker.js'
import type { Fact } from '../facts.js'
import { type Input, inputOf, RECOVER } from '../inputs.js'
import { commandsOf } from '../ledger.js'
import type { Move } from '../moves.js'
import { BOOKKEEPING } from '../process.js'
import { ForkingHistory, onlyIf } from './scenario.js'

/** Long enough to miss an election. */
const BUSY_SECONDS = 3

/** docs/how-to/two-nodes.md: a side that has stored data wins over one that has not, and the state stays on disk. */
export class SplitBrain extends ForkingHistory {
  /** The slot that has submitted each write. */
  readonly #writers = new Map<string, number>()
  /** The slots that have reported a loss, and are about to load the state of the other side. */
  readonly #discarding = new Set<number>()

  /**
   * The assumption: a write in flight reaches both sides or none. It has the term of the common writes, so it would not
   * make its side win.
   */
  override get faults(): readonly Move[] {
    return super.faults.filter(({ name }) => !/\|.* lost/.test(name))
  }

  override get calls(): readonly Move[] {
    const { cluster } = this
    const open = (slot: number) => cluster.input(slot, inputOf({ kind: 'write', command: BOOKKEEPING }))
    const writes = super.calls.filter(({ name }) => name.startsWith('write'))
    return [...writes, ...this.each('open a handle on', 'calls', this.runs, open)]
  }

  override get moves(): readonly (readonly Move[])[] {
    const { cluster } = this
    const beBusy = (slot: number) => {
      cluster.paused = 0
      cluster.setStalled(slot, true)
      for (let i = 0; i < BUSY_SECONDS; i++) cluster.passSecond()
      cluster.setStalled(slot, false)
    }
    const busy = this.each('keep busy', 'stalls', this.runs, beBusy)
    return [this.faults.filter(({ name }) => name.includes('|')), this.calls, busy]
  }

  protected override onInput(input: Input, slot: number): void {
    if (input.kind === 'write' && input.command !== BOOKKEEPING) this.#writers.set(input.command, slot)
  }

  #checkMerge(slot: number, before: string, after: string): void {
    const own = commandsOf(before)
    const isLost = this.ledger.lostIn(after).some(applied => own.includes(commandsOf(applied).at(-1)!))
    if (!isLost || [...this.#writers].some(([command, writer]) => writer !== slot && !own.includes(command))) return
    throw new Violation(`needless loss: ${this.setup.names[slot]} gives up '${before}' for the idle side '${after}'`)
  }

  protected override onFact(fact: Fact, slot: number): void {
    super.onFact(fact, slot)
    if (fact.kind === 'lost') this.#discarding.add(slot)
    if (fact.kind === 'restored' && this.#discarding.delete(slot)) this.#checkMerge(slot, fact.before, fact.applied)
    if (fact.kind === 'elected' && !fact.needsDisks)
      throw new Violation(`durability: ${this.setup.names[slot]} continues the state in memory only`)
  }

  override finish(): void {
    const state = this.recover()
    // The last command is that of the check.
    const kept = commandsOf(state).slice(0, -1)
    for (const lost of this.reportedLosses(state)) {
      if (kept.every(command => commandsOf(lost).includes(command)))
        throw new Violation(`needless loss: '${lost}' was acknowledged, and has lost against the idle side '${state}'`)
    }
  }
}

/**
 * docs/reference/voters.md#forced-recovery: the replicas that are present continue, and the absent ones follow them.
 */
export class ForcedRecovery extends ForkingHistory {
  /** The state after the recovery and one write. */
  #recovered: string | undefined

  #sideOf(slot: number): readonly number[] {
    const { nodes } = this.setup.mode
    return this.cluster.running.filter(each => this.cluster.network.sideOf(nodes[slot]!).includes(nodes[each]!))
  }

  #recover(slot: number): void {
    const { cluster } = this
    cluster.paused = 0
    cluster.run()
    const side = this.#sideOf(slot)
    if (!side.includes(slot) || !side.every(each => cluster.isHealthy(each) && cluster.summary(each)!.keepsState))
      return
    if (!cluster.summary(slot)!.reason.endsWith('waits for voters')) return
    cluster.input(slot, RECOVER)
    checkService(cluster, side, 'no recovery')
    this.#recovered = cluster.summary(slot)!.applied
    if (this.prng.chance(0.5)) return
    this.stop(side)
    cluster.reform(cluster.network.sides, 'safe')
  }

  /**
   * The assumption for an application's state, which records no histories: the absent replicas open no term in the era
   * of the recovery. They may after a restart within one ring, or if they hear a recovered replica and lose it again.
   */
  readonly #mayDisturb = () => this.#recovered === undefined || this.setup.mode.service !== undefined

  override get faults(): readonly Move[] {
    return onlyIf(
      this.#mayDisturb,
      super.faults.filter(({ name }) => /^(ring|cut)/.test(name)),
    )
  }

  override get timers(): readonly Move[] {
    return onlyIf(this.#mayDisturb, super.timers)
  }

  override get moves(): readonly (readonly Move[])[] {
    const mayRecover = (slot: number) =>
      this.#recovered === undefined && this.runs(slot) && 2 * this.#sideOf(slot).length <= this.setup.slots.length
    const recover = this.each('force a recovery on', 'calls', mayRecover, slot => this.#recover(slot))
    return [recover, recover, this.faults.filter(({ name }) => name.startsWith('cut'))]
  }

  override finish(): void {
    const state = this.recover()
    const lost = this.reportedLosses(state)
    if (this.#recovered === undefined ? lost.length > 0 : !state.startsWith(this.#recovered))
      throw new Violation(`lost write: the state is '${state}', but '${this.#recovered ?? lost[0]}' was acknowledged`)
  }
}
