// Replicas with states that must not be mixed meet in one ring: those of two clusters, of a backup and its old cluster,
// or of disks that have lost synced data. The promises (docs/internals/replication/recovery.md): no directory with
// writes is overwritten, the side that the manual names keeps working, and the replicas of the other one halt.

import { ERROR_SENTENCES } from '../../../../../src/base/wire/released-sentences.js'
import { majorityOf } from '../../../../../src/replication/consensus/voters.js'
import { checkService, waitFor } from '../availability.js'
import { Violation } from '../checker.js'
import type { Fact } from '../facts.js'
import { DEPART, RECOVER } from '../inputs.js'
import { commandsOf } from '../ledger.js'
import { endFaults, type Move } from '../moves.js'
import { ForkingHistory } from './scenario.js'

/** A node that is configured, but never runs. */
const ABSENT_NODE = 9

/** Subclasses create the two sides. */
abstract class Meeting extends ForkingHistory {
  /** The replicas that must serve in the end, and those that must halt. */
  protected winners: readonly number[] = []
  protected losers: readonly number[] = []
  /** The replicas that may halt, and those that may give up their writes. */
  protected mayHalt: readonly number[] = []
  protected mayYield: readonly number[] = []

  protected serve(slots: readonly number[]): void {
    checkService(this.cluster, slots, 'outage')
  }

  /** Opens later terms, or starts an era by a loss of the ring numbers, so that either side may have the later term. */
  protected age(slots: readonly number[]): void {
    const { cluster, prng } = this
    for (let rings = prng.int(3); rings > 0; rings--) {
      if (cluster.running.length === slots.length && prng.chance(0.5)) this.#resetRings()
      cluster.reform(cluster.network.sides, 'safe')
      waitFor(cluster, slots, ({ isServing }) => isServing)
    }
  }

  #resetRings(): void {
    this.stop(this.cluster.running)
    this.cluster.network.resetRingNumbers()
  }

  /** A write would change the ranks of the sides. */
  override get calls(): readonly Move[] {
    return []
  }

  protected override onFact(fact: Fact, slot: number): void {
    if (fact.kind === 'failed' && this.mayHalt.includes(slot) && fact.reason.includes(ERROR_SENTENCES.halted))
      this.cluster.retired.add(slot)
    else super.onFact(fact, slot)
    if (fact.kind !== 'restored' || this.mayYield.includes(slot)) return
    if (commandsOf(fact.before).some(command => !commandsOf(fact.applied).includes(command)))
      throw new Violation(`overwritten: ${this.setup.names[slot]} goes from '${fact.before}' to '${fact.applied}'`)
  }

  override finish(): void {
    const { cluster, setup, winners, losers } = this
    setup.trace?.('all faults end')
    endFaults(cluster)
    cluster.run()
    if (winners.length === 0) return
    this.serve(winners)
    // A process that was closing has exited only now.
    endFaults(cluster)
    const running = () => losers.filter(slot => !cluster.retired.has(slot))
    waitFor(cluster, winners, () => running().length === 0)
    for (const slot of running())
      throw new Violation(`no halt: ${setup.names[slot]} is ${cluster.summary(slot)?.reason}`)
  }
}

interface Side {
  readonly present: readonly number[]
  readonly hasMajority: boolean
  readonly isUsed: boolean
}

/** Two clusters with their own node lists. Some of their nodes may be down, and one cluster may have no disks. */
export class TwoClusters extends Meeting {
  #found(slots: readonly number[], hasDisks: boolean): Side {
    const { cluster, prng } = this
    const { nodes, service } = this.setup.mode
    // Without disks, only a forced recovery starts an era. Beside a takeover, the later era would win.
    const isForced = !hasDisks && !service!.followsQuorum
    const listed = [...slots.map(slot => nodes[slot]!).sort(), ...(isForced ? [ABSENT_NODE] : [])]
    for (const slot of slots) {
      cluster.launches[slot] = { nodes: listed, directory: hasDisks ? undefined : 'none' }
      cluster.start(slot)
    }
    cluster.run()
    if (isForced) cluster.input(slots[0]!, RECOVER)
    waitFor(cluster, slots, ({ isServing }) => isServing)
    const writes = prng.int(4)
    for (let i = 0; i < writes; i++) this.serve(slots)
    if (hasDisks) this.age(slots)
    const down = slots.slice(
      hasDisks && !service!.followsQuorum && prng.chance(0.4) ? 1 + prng.int(slots.length) : slots.length,
    )
    this.stop(down)
    for (const slot of down) cluster.retired.add(slot)
    const present = slots.filter(slot => !down.includes(slot))
    return { present, hasMajority: present.length >= majorityOf(slots), isUsed: writes > 0 }
  }

  override start(): void {
    const { cluster, prng } = this
    const { mode, slots } = this.setup
    const { followsQuorum } = mode.service!
    // After a takeover, the voters return by the node list of the lowest node.
    const shuffled = followsQuorum ? [...slots] : prng.shuffled(slots)
    const first = shuffled.splice(0, 1 + prng.int(slots.length - 1))
    const second = shuffled.splice(0, followsQuorum ? 1 : 1 + prng.int(shuffled.length))
    for (const slot of shuffled) cluster.retired.add(slot)
    const groups = [first, second, shuffled].filter(group => group.length > 0)
    cluster.reform(
      groups.map(group => group.map(slot => mode.nodes[slot]!).sort()),
      'safe',
    )
    const isDiskless = followsQuorum || prng.chance(0.2)
    const sides = [this.#found(first, true), this.#found(second, !isDiskless)]
    const rankOf = ({ present, hasMajority, isUsed }: Side) =>
      1000 * Number(hasMajority) + 100 * present.length + 10 * Number(isUsed) - Math.min(...present)
    const [winner, loser] = (isDiskless ? sides : sides.sort((a, b) => rankOf(b) - rankOf(a))) as [Side, Side]
    const isDecided = winner.hasMajority && winner.isUsed
    this.winners = isDecided ? winner.present : []
    this.losers = isDecided && loser.isUsed && !isDiskless ? loser.present : []
    this.mayHalt = isDecided ? this.losers : slots
    this.mayYield = isDiskless ? second : []
    this.setup.trace?.(`the clusters ${JSON.stringify([winner, loser])} meet`)
    cluster.reform([mode.nodes], 'safe')
  }

  /** The ranks depend on the nodes that are present, so those stay the same. */
  override get faults(): readonly Move[] {
    return this.wholeRings
  }
}

/** One node returns to a working cluster with a directory that does not belong there. */
export class OddDirectory extends Meeting {
  override start(): void {
    const { setup, prng } = this
    const [odd, ...others] = prng.shuffled(setup.slots) as [number, ...number[]]
    this.serve(setup.slots)
    this.age(setup.slots)
    prng.pick([this.#restoreCluster, this.#restoreNode, this.#loseSyncedData]).call(this, odd, others)
    this.winners = others
    this.losers = [odd]
    this.mayHalt = [odd]
  }

  /** The odd node has kept the directory of the old cluster. */
  #restoreCluster(odd: number, others: readonly number[]): void {
    this.setup.trace?.('the cluster is restored, and one old directory returns')
    this.changeDisk(odd, 'swap')
    for (const slot of others)
      this.changeDisk(slot, slot === others[0] || this.prng.chance(0.5) ? 'restore' : 'replace')
    this.cluster.network.resetRingNumbers()
    this.cluster.reform(this.cluster.network.sides, 'safe')
    checkService(this.cluster, this.setup.slots, 'outage', ({ isReady }) => isReady)
    this.changeDisk(odd, 'swap')
  }

  #restoreNode(odd: number): void {
    this.setup.trace?.('a backup is restored on one node')
    this.changeDisk(odd, 'restore')
  }

  /** The other nodes go back to earlier copies of their directories, and continue from there. */
  #loseSyncedData(odd: number, others: readonly number[]): void {
    const { cluster, setup } = this
    setup.trace?.('all disks but one lose synced data')
    for (const slot of others) this.changeDisk(slot, 'copy')
    this.serve(setup.slots)
    cluster.input(odd, DEPART)
    cluster.run()
    for (const slot of others) this.changeDisk(slot, 'put back')
    cluster.reform(cluster.network.sides, 'safe')
    this.serve(others)
  }
}

/** All voters have started again with new disks. A non-voter gives up its copy of the old state, and follows them. */
export class NewVoterDisks extends Meeting {
  override start(): void {
    const { mode, slots } = this.setup
    const voters = slots.filter(slot => mode.nodes[slot] !== mode.nonVoter)
    this.serve(slots)
    this.age(slots)
    this.stop(slots)
    for (const slot of voters) this.changeDisk(slot, 'replace')
    this.cluster.reform(this.cluster.network.sides, 'safe')
    this.serve(voters)
    this.winners = slots
    this.mayYield = slots.filter(slot => !voters.includes(slot))
  }

  override get faults(): readonly Move[] {
    return this.wholeRings
  }
}
