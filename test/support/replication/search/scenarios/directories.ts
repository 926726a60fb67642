// Directories that lag, are damaged, or that a replica starts without. The promises
// (docs/internals/replication/recovery.md): no acknowledged write is lost, and no empty state starts while a voter is
// known to have a stored one.

import { FEATURE_LEVEL } from '../../../../../src/replication/consensus/feature-rules.js'
import { Violation } from '../checker.js'
import type { Commit, Fact } from '../facts.js'
import { type Input, inputOf } from '../inputs.js'
import { isAgreed } from '../modes.js'
import { endFaults, type Move, move } from '../moves.js'
import { ForkingHistory, SingleHistory } from './scenario.js'

function checkNotEmpty(fact: Fact, name: string): void {
  if (fact.kind === 'elected' && fact.base.length === 0) throw new Violation(`empty state: ${name} creates one`)
}

/** The last batch of one node becomes unreadable, or any nodes lose files that they need. */
export class Damage extends SingleHistory {
  readonly #damaged = new Set<number>()
  readonly #change = this.prng.pick(['damage batch', 'damage batch', 'damage files'] as const)

  override get moves(): readonly (readonly Move[])[] {
    const isPossible = (slot: number) =>
      this.#change === 'damage files' || this.#damaged.size === 0 || this.#damaged.has(slot)
    const damage = (slot: number) => {
      this.#damaged.add(slot)
      this.changeDisk(slot, this.#change)
    }
    return [this.each(this.#change, 'faults', isPossible, damage)]
  }

  protected override onFact(fact: Fact, slot: number): void {
    super.onFact(fact, slot)
    if (this.cluster.past.isFounded) checkNotEmpty(fact, this.setup.names[slot]!)
  }

  /** Without a majority of the directories, the replicas may wait for an operator. */
  override finish(): void {
    if (this.#damaged.size <= 1) this.recover()
    else this.tryToWrite()
  }
}

/** The locks commit in memory. A flush succeeds only when their commits so far are on a majority of the disks. */
export class Flushes extends SingleHistory {
  /** By slot: its last commit, and the one that its flush waits for. */
  readonly #last = new Map<number, Commit>()
  readonly #awaited = new Map<number, Commit>()

  override get moves(): readonly (readonly Move[])[] {
    const flush = (slot: number) => {
      this.#awaited.set(slot, this.#last.get(slot)!)
      this.cluster.input(slot, inputOf({ kind: 'await flush' }))
    }
    return [this.each('flush', 'calls', slot => this.#last.has(slot), flush)]
  }

  protected override onInput({ kind }: Input, slot: number): void {
    if (kind === 'kill') this.#last.delete(slot)
  }

  protected override onFact(fact: Fact, slot: number): void {
    super.onFact(fact, slot)
    if (fact.kind === 'advanced') this.#last.set(slot, fact)
    if (fact.kind === 'restored') this.#last.delete(slot)
    if (fact.kind === 'flushed') this.cluster.checker.checkStored('flush', this.#awaited.get(slot)!)
  }
}

/** A state begins in memory, and switches to disks when the last voter gets a directory. */
export class SwitchToDisks extends SingleHistory {
  override start(): void {
    const { cluster, setup, prng } = this
    const slot = prng.pick(setup.slots)
    cluster.launches[slot] = { directory: 'none' }
    super.start()
    cluster.launches[slot] = {}
    cluster.exit(slot)
    // Until the switch is committed, a recovery may lose writes. It must then be in the log.
    cluster.checker = cluster.checker.withRecoveries('lossy')
  }

  override finish(): void {
    this.cluster.needsOperator = true
    this.recover()
  }
}

/** The state is on all disks, or in a backup on one. Replicas start without their directory, or with a wrong one. */
export class UnreadDirectories extends ForkingHistory {
  /** The slots whose host has a marker. */
  #marked: readonly number[] = []
  /** The slots that have ever had a wrong directory, and those that have one now. */
  readonly #misled = new Set<number>()
  readonly #swapped = new Set<number>()
  #wasDurable = false

  override start(): void {
    const { cluster, setup, prng } = this
    const { mode, slots } = setup
    const isRestored = !mode.service!.followsQuorum && prng.chance(0.6)
    this.#marked = isRestored ? [prng.pick(slots)] : slots
    if (isRestored) this.changeDisk(this.#marked[0]!, 'restore')
    else super.start()
    cluster.past = { ...cluster.past, isFounded: true }
    // The assumption behind C daemons, which report nothing: the other voters have seen a durable state.
    this.#wasDurable = (isRestored && mode.agreed !== undefined) || prng.chance(0.5)
    for (const slot of slots) {
      const report = { version: '1', supportedLevel: FEATURE_LEVEL, hasStoredState: this.#marked.includes(slot) }
      if (!isAgreed(mode, slot)) cluster.hosts.set(mode.nodes[slot]!, report)
      this.#launch(slot, true)
    }
  }

  #launch(slot: number, hasDirectory: boolean): void {
    const marker = { hasUnreadState: !hasDirectory || this.#misled.has(slot), wasDurable: this.#wasDurable }
    this.cluster.launches[slot] = { marker, directory: hasDirectory ? undefined : 'none' }
  }

  #swap(slot: number): void {
    this.#misled.add(slot)
    if (!this.#swapped.delete(slot)) this.#swapped.add(slot)
    this.changeDisk(slot, 'swap')
    this.#launch(slot, true)
  }

  override get faults(): readonly Move[] {
    return [...super.faults, ...this.each('kill', 'faults', this.runs, slot => this.cluster.exit(slot))]
  }

  override get moves(): readonly (readonly Move[])[] {
    const { cluster, setup } = this
    const startClient = (slot: number) => {
      this.#launch(slot, false)
      cluster.start(slot)
      this.#launch(slot, true)
    }
    const { followsQuorum } = setup.mode.service!
    const mayStart = (slot: number) => !this.runs(slot) && this.#marked.includes(slot)
    const killAll = move(
      'kill all',
      'faults',
      () => cluster.running.length > 0,
      () => this.stop(setup.slots),
    )
    const clients = this.each('start a client on', undefined, mayStart, startClient)
    if (followsQuorum) return [clients, clients, [killAll]]
    const maySwap = this.#marked.length > 1
    const swap = (slot: number) => this.#swap(slot)
    return [clients, clients, maySwap ? this.each('change the directory of', 'faults', () => true, swap) : []]
  }

  protected override onFact(fact: Fact, slot: number): void {
    super.onFact(fact, slot)
    if (this.cluster.past.isFounded) checkNotEmpty(fact, this.setup.names[slot]!)
  }

  override finish(): void {
    const { cluster, setup } = this
    endFaults(cluster)
    cluster.run()
    // The log may have recorded the wrong directories of a majority.
    if (this.#misled.size > 1) return
    this.stop(setup.slots)
    for (const slot of this.#swapped) this.#swap(slot)
    const state = this.recover()
    for (const lost of this.ledger.lostIn(state))
      throw new Violation(`lost write: the state is '${state}', but '${lost}' was acknowledged`)
  }
}
