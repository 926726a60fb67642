// A rolling upgrade from the previous feature level, with holds, a finalize, and downgrades afterwards. The promises
// (docs/how-to/upgrade.md): the level rises only when every voter has been upgraded and holds nothing back, and then it
// does; a replica that lacks the level of the state halts, and applies nothing under it.

import {
  FEATURE_LEVEL,
  LOWEST_RUNNING_LEVEL,
  V0_5_LEVEL,
} from '../../../../../src/replication/consensus/feature-rules.js'
import { waitFor } from '../availability.js'
import { Violation } from '../checker.js'
import type { Fact } from '../facts.js'
import { type Input, inputOf, type Launch } from '../inputs.js'
import { Ledger } from '../ledger.js'
import type { Move } from '../moves.js'
import { Scenario } from './scenario.js'

const OLD_LEVEL = V0_5_LEVEL

export class Upgrade extends Scenario {
  /** By slot: the level that its process supports. */
  readonly #supported: number[] = []
  /** The slots that have run the new release, and those that have done so without a hold. */
  readonly #upgraded = new Set<number>()
  readonly #released = new Set<number>()
  #isFinalized = false
  /** A server may be unable to write its marker. After a takeover, though, nothing else shows that it exists. */
  readonly #hasMarkers = this.prng.chance(0.5) || this.setup.mode.service!.followsQuorum === true

  override start(): void {
    for (const slot of this.setup.slots) {
      this.cluster.launches[slot] = { level: OLD_LEVEL }
      this.#installDaemon(slot, OLD_LEVEL)
    }
    super.start()
  }

  #installDaemon(slot: number, supportedLevel: number): void {
    const report = { version: '1', supportedLevel, hasStoredState: this.#hasMarkers }
    this.cluster.hosts.set(this.setup.mode.nodes[slot]!, report)
  }

  #restart(slot: number, launch: Launch): void {
    this.stop([slot])
    this.cluster.launches[slot] = launch
    this.cluster.start(slot)
  }

  override get moves(): readonly (readonly Move[])[] {
    const finalize = (slot: number) => {
      this.#isFinalized = true
      this.cluster.input(slot, inputOf({ kind: 'finalize' }))
    }
    const isOld = (slot: number) => !this.#upgraded.has(slot)
    return [
      this.each(
        'upgrade',
        'calls',
        slot => !this.#released.has(slot),
        slot => this.#restart(slot, {}),
      ),
      this.each('upgrade with a hold', 'calls', isOld, slot => this.#restart(slot, { hold: OLD_LEVEL })),
      this.each('upgrade the daemon of', 'calls', isOld, slot => this.#installDaemon(slot, FEATURE_LEVEL)),
      this.prng.chance(0.5) ? this.each('finalize on', 'calls', this.runs, finalize) : [],
    ]
  }

  protected override onInput(input: Input, slot: number): void {
    if (input.kind !== 'start') return
    const { level = FEATURE_LEVEL, hold } = input.launch!
    this.#supported[slot] = level
    if (level === FEATURE_LEVEL) this.#upgraded.add(slot)
    if (level === FEATURE_LEVEL && hold === undefined) this.#released.add(slot)
  }

  protected override onFact(fact: Fact, slot: number): void {
    const { names, slots } = this.setup
    if (fact.kind !== 'level' || fact.level <= OLD_LEVEL) return
    if (fact.level > this.#supported[slot]!)
      throw new Violation(`level: ${names[slot]} applies entries of a later level`)
    const behind = slots.find(each => !(this.#isFinalized ? this.#upgraded : this.#released).has(each))
    if (behind !== undefined) throw new Violation(`level: it rises on ${names[slot]}, without ${names[behind]}`)
  }

  override finish(): void {
    const { cluster, setup, prng } = this
    this.recover()
    setup.trace?.('the upgrade is completed')
    for (const slot of setup.slots) if (!this.#released.has(slot)) this.#restart(slot, {})
    awaitLevel(this, setup.slots, FEATURE_LEVEL)
    this.recover()
    const slot = prng.pick(setup.slots)
    setup.trace?.(`${setup.names[slot]} is downgraded`)
    if (prng.chance(0.5)) this.changeDisk(slot, 'replace')
    const ledger = new Ledger()
    cluster.checker = ledger
    this.#restart(slot, { level: OLD_LEVEL })
    waitFor(
      cluster,
      setup.slots.filter(each => each !== slot),
      () => ledger.halts.has(slot),
    )
    if (!ledger.halts.get(slot)?.includes('features of a later release'))
      throw new Violation(`no halt: ${setup.names[slot]} is ${cluster.summary(slot)?.reason ?? ledger.halts.get(slot)}`)
  }
}

function awaitLevel({ cluster, setup }: Scenario, slots: readonly number[], level: number): void {
  for (const slot of waitFor(cluster, slots, ({ featureLevel }) => featureLevel >= level))
    throw new Violation(`level: ${setup.names[slot]} stays at ${cluster.summary(slot)!.featureLevel}, below ${level}`)
}

/**
 * One voter runs only a daemon. The state starts at a released level, and rises once that daemon is known to be new.
 */
export class TieBreaker extends Scenario {
  readonly #slot = this.prng.pick(this.setup.slots)

  override start(): void {
    this.cluster.retired.add(this.#slot)
    super.start()
  }

  /** Without disks, and with two replicas, a restart may need an operator. */
  override get faults(): readonly Move[] {
    return super.faults.filter(({ name }) => name.startsWith('ring'))
  }

  override finish(): void {
    const { cluster, setup } = this
    this.recover()
    awaitLevel(this, cluster.running, LOWEST_RUNNING_LEVEL)
    setup.trace?.(`the daemon of ${setup.names[this.#slot]} is upgraded`)
    cluster.hosts.set(setup.mode.nodes[this.#slot]!, {
      version: '1',
      supportedLevel: FEATURE_LEVEL,
      hasStoredState: false,
    })
    cluster.reform(cluster.network.sides, 'safe')
    awaitLevel(this, cluster.running, FEATURE_LEVEL)
  }
}
