// The locks stop cleanly and start again, among crashes, rollbacks, other directories, restores and forced recoveries.
// The promise (docs/internals/safety.md): a recovery that counts as complete has every command that any replica has
// applied. The history may fork, and replicas may halt or wait for an operator.

import { LOWEST_RUNNING_LEVEL } from '../../../../../src/replication/consensus/feature-rules.js'
import type { Prng } from '../../../../../src/sim/prng.js'
import { type Checker, checkCleanStop } from '../checker.js'
import type { Setup } from '../cluster.js'
import type { Fact } from '../facts.js'
import { type DiskChange, inputOf, type Launch, RECOVER } from '../inputs.js'
import { Ledger } from '../ledger.js'
import { endFaults, faultsOf, type Move, move, recoveriesOf } from '../moves.js'
import { Scenario } from './scenario.js'

const CLOSE_SECONDS = 3

/** Rejects nothing but a recovery that wrongly counts as complete. */
export class CleanStopChecker extends Ledger {
  readonly #histories = new Set<string>()

  override withApplied(_name = '', applied = ''): Checker {
    this.#histories.add(applied)
    return this
  }

  override withFact(name: string, slot: number, fact: Fact): Checker {
    if (fact.kind === 'complete') checkCleanStop(name, fact, this.#histories)
    return super.withFact(name, slot, fact)
  }
}

export class CleanStops extends Scenario {
  /** The settings of most processes. With a hold, some run the previous release. */
  readonly #launch: Launch

  constructor(setup: Setup, prng: Prng) {
    super(setup, prng)
    this.cluster.checker = new CleanStopChecker()
    this.#launch = prng.chance(0.2) ? { hold: LOWEST_RUNNING_LEVEL } : {}
    for (const slot of setup.slots) this.cluster.launches[slot] = this.#launch
  }

  override get faults(): readonly Move[] {
    return [...super.faults, ...this.unevenPartitions]
  }

  override get moves(): readonly (readonly Move[])[] {
    const { cluster, prng, setup } = this
    const isStopped = (slot: number) => !this.runs(slot)
    const change = (kind: DiskChange, isPossible = isStopped) =>
      this.each(kind, 'faults', isPossible, slot => cluster.input(slot, inputOf({ kind: 'disk change', change: kind })))
    const startWith = (verb: string, launch: Launch) =>
      this.each(verb, 'faults', isStopped, slot => {
        cluster.launches[slot] = { ...this.#launch, ...launch }
        cluster.start(slot)
        cluster.launches[slot] = this.#launch
      })
    // The assumption: one disk at most goes back in time, and its node is no majority.
    const old = setup.mode.changesVoters ? undefined : prng.pick(setup.slots)
    const mayGoBack = (slot: number) => slot === old && isStopped(slot)
    const restore = () => {
      this.stop(setup.slots)
      for (const slot of setup.slots) this.changeDisk(slot, slot === 0 ? 'restore' : 'replace')
    }
    const closing = faultsOf(setup).filter(({ name }) => name.startsWith('close'))
    const startAll = recoveriesOf(setup).filter(({ name }) => name === 'start all')
    const crashAll = move(
      'kill all',
      'faults',
      () => cluster.running.length > 1,
      () => this.stop(setup.slots),
    )
    // Each schedule has few of these, or hardly any stop would be clean.
    const mishaps = [
      [crashAll],
      [...change('copy', mayGoBack), ...change('put back', mayGoBack)],
      change('swap'),
      startWith('start without its directory', { directory: 'none' }),
      startWith('roll back', { level: LOWEST_RUNNING_LEVEL }),
      [move('restore', 'faults', () => cluster.running.length === 0, restore)],
      this.each('force', 'faults', this.runs, slot => cluster.input(slot, RECOVER)),
    ]
    return [closing, closing.slice(0, 1), startAll, ...prng.shuffled(mishaps).slice(0, prng.int(4))]
  }

  /** Whatever has happened, the running replicas close, and all start again. */
  override finish(): void {
    const { cluster, prng, setup } = this
    const closeAll = faultsOf(setup).find(({ name }) => name === 'close all')!
    if (prng.chance(0.5)) this.tryToWrite()
    setup.trace?.('all close')
    for (let seconds = 0; seconds < CLOSE_SECONDS && cluster.running.length > 0; seconds++) {
      if (closeAll.isPossible(cluster)) closeAll.apply(cluster)
      cluster.run()
      cluster.passSecond()
    }
    this.stop(setup.slots)
    for (const slot of prng.shuffled(setup.slots)) {
      setup.trace?.(`start ${setup.names[slot]}`)
      cluster.start(slot)
      if (prng.chance(0.5)) cluster.run()
    }
    endFaults(cluster)
    for (let seconds = 0; seconds < CLOSE_SECONDS; seconds++) cluster.passSecond()
  }
}
